/** An import that a release has left unfinished is still all or nothing. */
// @vitest-environment-options { "isolated": "releases/stored-imports" }
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openNodeCore } from '../../../platform/node/open.ts'
import { parseVersion } from '../../../src/engine/raft-group/versioned.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { decodeHead, type Head, headRow } from '../../../src/kv/replacement/rows.ts'
import { onlyOf } from '../../../src/kv/rows/own-row.ts'
import { type Album, firstNotes } from '../../released/album.ts'
import type { AlbumSite } from '../../released/album-site.ts'
import { type Files, releasesWith } from '../../released/fixture.ts'
import { importedNotes, importedRows, type StoredImports } from '../../released/make-imports.ts'
import type { StoredRestores } from '../../released/make-restores.ts'
import { expectCommitted, putBack } from './stored-album.ts'

/** How far the import has come. The copy does not enter its room, so it cannot go on. */
async function headOf(site: AlbumSite, name: string): Promise<Head | undefined> {
  site.copy(name, 'inspected')
  const core = await openNodeCore({ name, storage: { dir: join(site.folder, 'inspected') } })
  try {
    const row = onlyOf(await core.getMany([headRow], { ...readDefaults, consistency: 'local' }))
    return row && decodeHead(row.bytes.subarray(row.valueFrom, row.valueTo))
  } finally {
    await core.close()
  }
}

/**
 * Counts the file's keys in the bytes of a store: once when staged, and once more when written.
 * A database that is alone ends its import while it opens, so its head cannot be read.
 */
function keysIn(files: Files, name: string): number {
  const own = Object.entries(files).flatMap(([path, bytes]) => (path.startsWith(`${name}/`) ? [bytes] : []))
  return Buffer.concat(own).toString('latin1').split('row').length - 1
}

async function rowsOf(db: Album): Promise<unknown[]> {
  const values = []
  for await (const { value } of db.scan({ prefix: ['row'] })) values.push(value)
  return values
}

async function expectFormerData(db: Album): Promise<void> {
  await expectCommitted(db, firstNotes)
  expect(await rowsOf(db)).toEqual([])
}

async function expectWholeFile(db: Album): Promise<void> {
  await expectCommitted(db, importedNotes)
  expect(await rowsOf(db)).toEqual(Array.from({ length: importedRows }, (_, n) => n))
}

describe.each(releasesWith('imports'))('an import of release %s', release => {
  test('a database that is alone discards a staged file', async () => {
    const { site, files } = putBack<StoredImports>(release, 'imports')
    expect(keysIn(files, 'staged/alone')).toBeGreaterThan(importedRows / 2)
    await expectFormerData(await site.openPeer('staged/alone'))
  })

  test('a database that is alone finishes a committed import', async () => {
    const { site, files } = putBack<StoredImports>(release, 'imports')
    const written = keysIn(files, 'replacing/alone') - importedRows
    expect(written).toBeGreaterThan(0)
    expect(written).toBeLessThan(importedRows)
    await expectWholeFile(await site.openPeer('replacing/alone'))
  })

  test('a room keeps its data beside a staged file, and takes the import again', async () => {
    const { site, file } = putBack<StoredImports>(release, 'imports')
    const head = await headOf(site, 'staged/laptop')
    expect(head?.phase).toBe('staging')
    expect(head?.parts).toBeGreaterThan(0)
    await site.startWitness('staged/witness')
    const laptop = await site.openPeer('staged/laptop')
    await expectFormerData(laptop)
    await laptop.import(new Blob([file]), { replace: true })
    await expectWholeFile(laptop)
  })

  test.each(['replacing/laptop', 'phone'])('in a room, %s finishes a committed import', async name => {
    const { site } = putBack<StoredImports>(release, 'imports')
    expect((await headOf(site, 'replacing/laptop'))?.phase).toBe('writing')
    await site.startWitness('replacing/witness')
    await expectWholeFile(await site.openPeer(name))
  })
})

describe.each(releasesWith('restores'))('an import without replace of release %s', release => {
  test('a staged file is discarded, and the empty database takes the import again', async () => {
    const { site, files, file } = putBack<StoredRestores>(release, 'restores')
    expect(keysIn(files, 'staged/restored')).toBeGreaterThan(importedRows / 2)
    const db = await site.openPeer('staged/restored')
    expect(await rowsOf(db)).toEqual([])
    await db.import(new Blob([file]))
    await expectWholeFile(db)
  })

  test('a committed import is finished', async () => {
    const { site, files } = putBack<StoredRestores>(release, 'restores')
    const written = keysIn(files, 'writing/restored') - importedRows
    expect(written).toBeGreaterThan(0)
    expect(written).toBeLessThan(importedRows)
    await expectWholeFile(await site.openPeer('writing/restored'))
  })

  test('versions that have leapt go on from there', async () => {
    const { site, version } = putBack<StoredRestores>(release, 'restores')
    expect(parseVersion(version)).toBeGreaterThan(2 ** 32)
    const db = await site.openPeer('restored')
    const next = await db.put('last', false, { ifVersion: version })
    expect(parseVersion(next.version)).toBeGreaterThan(parseVersion(version)!)
  })

  test('a text backup is imported only with its last line', async () => {
    const { site, text } = putBack<StoredRestores>(release, 'restores')
    const db = await site.openPeer('copy')
    const cut = text.replace(/.*\n$/, '')
    await expect(db.import(new Blob([cut]))).rejects.toMatchObject({ code: 'CORRUPT' })
    await db.import(new Blob([text]))
    await expectCommitted(db, firstNotes)
  })
})
