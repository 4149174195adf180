/** Devices of the last release and of this build go through a move and a large import together. */
// @vitest-environment-options { "isolated": "releases/beside-last-moves" }
import { expect, onTestFinished, test } from 'vitest'
import * as operators from '../../../platform/node/entry.ts'
import { type Album, draftsOfEditing, editedNotes, leaveEditing } from '../../released/album.ts'
import { AlbumSite } from '../../released/album-site.ts'
import { untilWitnessIs } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { backupOf, importedNotes, importedRows } from '../../released/make-imports.ts'
import { load, thisBuild } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { expectCommitted, expectShown } from './stored-album.ts'

test.each([
  [lastRelease, thisBuild],
  [thisBuild, lastRelease],
])('on a witness of %s, a device of %s moves the room, and the other one imports', async (first, second) => {
  const folder = temporaryFolder()
  const siteOf = async (name: string) => new AlbumSite((await load(name)) as AlbumSite['build'], folder.path, 'moves')
  const [site, other] = [await siteOf(first), await siteOf(second)]
  onTestFinished(async () => {
    await other.close()
    await site.close().finally(() => folder.remove())
  })
  await site.startWitness()
  const { db: laptop, link } = await other.found('laptop')
  const followers: readonly Album[] = [await site.joined('phone', link), await other.joined('tablet', link)]
  const [phone] = followers as [Album]

  const next = await laptop.cluster.move()
  await untilWitnessIs(phone, 'moved')
  await leaveEditing(phone, first === thisBuild ? operators : site.build)
  await expectShown(phone, editedNotes, draftsOfEditing)
  for (const db of followers) await db.cluster.join(next)
  for (const db of [...followers, laptop]) await expectCommitted(db, editedNotes)

  await phone.import(new Blob([await backupOf(await site.openPeer('source'))]), { replace: true })
  for (const db of [...followers, laptop]) {
    await expectCommitted(db, importedNotes)
    expect(await db.get(['row', importedRows - 1])).toBe(importedRows - 1)
  }
  expect(site.errors).toEqual([])
})
