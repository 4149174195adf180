/** `openDatabase`, `deleteDatabase` and `listDatabases` in Node. */
import { randomBytes, webcrypto } from 'node:crypto'
import fs from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  type DatabaseEvent,
  defineRules,
  deleteDatabase,
  listDatabases,
  openDatabase,
  startSignalingServer,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { isOwnFile } from '../../../platform/node/storage/directory.ts'
import { type Files, systemFiles } from '../../../platform/node/storage/files.ts'
import { takeLock } from '../../../platform/node/storage/lock.ts'
import { deleteStored } from '../../../platform/node/storage/stored-database.ts'
import { groupId } from '../../../src/base/ids.ts'
import { incomingFile } from '../../../src/engine/raft-group/snapshot/incoming-file.ts'
import { probeFile } from '../../../src/engine/recovery/disk-space-probe.ts'
import { linkFile, mergeFile, pairOf } from '../../../src/engine/recovery/files.ts'
import { spoolFile } from '../../../src/kv/peer/witness/spool.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, runText, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'
import { startHost } from '../guests/guest-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => {
  vi.restoreAllMocks()
  folder.remove()
})

const at = (path: string) => ({ name: 'db', storage: { dir: folder.in(path) } })
const filesIn = (path: string): string[] => fs.readdirSync(folder.in(path), { recursive: true }).map(String).sort()
const exists = (path: string): boolean => fs.existsSync(folder.in(path))
const mutators = { say: async (tx: Transaction, word: string) => void tx.put('said', word) }

async function store(path: string): Promise<void> {
  await using db = await openDatabase({ ...at(path), history: {}, mutators })
  await db.put('early', 1)
  // One key is in the page file and one in the log, so that half a database would show.
  await db.compact()
  await db.put('late', 2)
}

async function valuesIn(path: string): Promise<unknown[]> {
  await using db = await openDatabase(at(path))
  return await db.getMany(['early', 'late'])
}

test('a name alone means the same directory for all three', async () => {
  const { index } = await bundle()
  await store('elsewhere')
  const script = `
    const { openDatabase, deleteDatabase, listDatabases } = await import(${JSON.stringify(index)})
    const names = ['notes', 'ä b.harmony', '-x']
    for (const [i, name] of names.entries())
      await (await openDatabase({ name, tabs: i % 2 ? 'shared' : 'separate' })).put('key', 1)
    const listed = async () => (await listDatabases()).map(({ name }) => name)
    console.log(JSON.stringify(await listed()))
    await Promise.all(names.slice(1).map(deleteDatabase))
    console.log(JSON.stringify(await listed()))`
  const ended = await runText(script, { cwd: folder.in('.') })
  expect(ended).toMatchObject({ status: 0, out: '["-x","notes","ä b.harmony"]\n["notes"]\n' })
  expect(fs.readdirSync(folder.in('.')).sort()).toEqual(['elsewhere', 'notes.harmony'])
})

describe('deleteDatabase', () => {
  test('removes an encrypted database with spaces, past versions and drafts, without its key', async () => {
    const encryptionKey = await webcrypto.subtle.importKey('raw', randomBytes(32), 'HKDF', false, ['deriveBits'])
    const db = await openDatabase({ ...at('db'), encryptionKey, history: {}, mutators })
    await db.space('room').put('seats', 2)
    await db.mutate.say('hello').committed
    await db.close()
    await deleteDatabase(at('db'))
    expect(exists('db')).toBe(false)
  })

  test('takes the values of live results and drafts, which a plain close leaves', async () => {
    const follow = async (path: string) => {
      const db = await openDatabase({ ...at(path), mutators: { wait: () => new Promise<void>(() => {}) } })
      const lives = () => [db, db.space('room')].map(one => one.live(['note'], state => state.get('note')))
      for (const one of [db, db.space('room')]) await one.put('note', 'private')
      const results = lives()
      await Promise.all(results.map(({ ready }) => ready))
      const seen: unknown[] = []
      for (const result of results) result.subscribe(value => seen.push(value))
      return { db, lives, results, seen }
    }
    const [closed, deleted] = [await follow('closed'), await follow('deleted')]
    await closed.db.close()
    const draft = deleted.db.mutate.wait()
    await draft.kept
    const draftCounts: unknown[] = []
    deleted.db.drafts.subscribe(drafts => draftCounts.push(drafts?.length))
    await deleteDatabase(at('deleted'))

    expect(deleted.seen).toEqual(['private', 'private', undefined, undefined])
    expect(draftCounts).toEqual([1, 0])
    const error = { code: 'CLOSED', message: expect.stringContaining('was deleted') }
    await expect(draft.committed).rejects.toMatchObject(error)
    for (const result of [...deleted.results, ...deleted.lives(), deleted.db.live(['new'], () => 1)]) {
      expect([result.current, result.error]).toMatchObject([undefined, error])
      await expect(result.ready).rejects.toMatchObject(error)
    }
    expect(closed.seen).toEqual(['private', 'private'])
    expect(closed.results.map(({ current }) => current)).toEqual(['private', 'private'])
    expect(closed.lives).toThrow('was closed')
  })

  test('knows the name of every file that a store can have', () => {
    const pages = [pairOf(1).pages, pairOf(12).pages, probeFile].map(name => `${name}.pages`)
    const logs = [
      pairOf(1).log,
      pairOf(12).log,
      incomingFile(groupId(0)),
      incomingFile(groupId(7)),
      linkFile,
      mergeFile(3),
      spoolFile,
    ]
    const segments = logs.flatMap(name => ['log', 'log.new', 'ahead.new'].map(end => `${name}.00000003.${end}`))
    expect([...pages, ...segments, '.serve.json'].filter(name => !isOwnFile(name))).toEqual([])
  })

  test('does nothing where there is no database', async () => {
    fs.mkdirSync(folder.in('empty'))
    fs.mkdirSync(folder.in('other'))
    for (const name of ['file', 'other/lock', 'other/visitor', 'other/a.pages']) fs.writeFileSync(folder.in(name), 'x')
    const before = filesIn('.')
    for (const path of ['missing/db', 'empty', 'other', 'file', 'file/db']) await deleteDatabase(at(path))
    await deleteDatabase({ name: 'db', storage: 'memory' })
    expect(filesIn('.')).toEqual(before)
  })

  test('leaves files of other programs, and other databases, in its directory', async () => {
    await store('db')
    await store('db/guest')
    const foreign = ['.env', 'app.20240101.log', 'notes.new', 'report.pages']
    for (const name of foreign) fs.writeFileSync(folder.in(`db/${name}`), 'x')
    await deleteDatabase(at('db'))
    expect(fs.readdirSync(folder.in('db')).sort()).toEqual([...foreign, 'guest'].sort())
    expect(await valuesIn('db/guest')).toEqual([1, 2])
  })

  test.each([
    ['HarmonyDB storage 2\n', 'VERSION_MISMATCH'],
    ['#!/bin/sh\n', 'CORRUPT'],
    [undefined, 'CORRUPT'],
  ])('deletes nothing if the mark of the directory is %j', async (mark, code) => {
    await store('db')
    if (mark === undefined) fs.rmSync(folder.in('db/harmonydb'))
    else fs.writeFileSync(folder.in('db/harmonydb'), mark)
    const before = filesIn('db')
    await expect(deleteDatabase(at('db'))).rejects.toMatchObject({ code })
    expect(filesIn('db')).toEqual(before)
  })

  test('refuses arguments that could mean another database', async () => {
    const loosely = deleteDatabase as (...args: unknown[]) => Promise<void>
    const dir = folder.in('db')
    const calls = [[], [''], ['..'], ['../db'], [{ name: 'db', dir }], ['db', { storage: { dir } }]]
    for (const args of [...calls, [{ name: 'db', storage: dir }], [{ name: 'db', storage: 'opfs' }]])
      await expect(loosely(...args)).rejects.toMatchObject({ code: 'VALIDATION' })
  })

  test('is LOCKED beside another process, until that one is killed', async () => {
    await store('db')
    const serve = new Watched((await bundle()).cli, ['serve', '--dir', folder.in('db'), '--port', '0'])
    try {
      await expect.poll(() => exists('db/.serve.json')).toBe(true)
      await expect(deleteDatabase(at('db'))).rejects.toMatchObject({ code: 'LOCKED' })
      expect(await listDatabases({ storage: at('db').storage })).toHaveLength(1)
    } finally {
      serve.process.kill('SIGKILL')
      await new Promise(resolve => serve.process.once('close', resolve))
    }
    await deleteDatabase(at('db'))
    expect(exists('db')).toBe(false)
  })

  test('ends a database that this process has open, also under another path', async () => {
    const events: DatabaseEvent[] = []
    const db = await openDatabase({ ...at('db'), onEvent: event => events.push(event) })
    await db.put('early', 1)
    fs.symlinkSync(folder.in('db'), folder.in('link'))
    await deleteDatabase(at('link'))
    expect(events.filter(({ type }) => type === 'deleted')).toHaveLength(1)
    await expect(db.get('early')).rejects.toMatchObject({ code: 'CLOSED' })
    await db.close()
    expect(await valuesIn('db')).toEqual([undefined, undefined])
  })

  test('and open take effect in the order of their calls', async () => {
    await store('db')
    const [first, , , second] = await Promise.all([
      openDatabase(at('db')),
      deleteDatabase(at('db')),
      deleteDatabase(at('db')),
      openDatabase(at('db')),
    ])
    await using _ = second
    await expect(first.get('early')).rejects.toMatchObject({ code: 'CLOSED' })
    expect(await second.get('early')).toBeUndefined()
  })

  test('lets a member leave its room, and ends an open that still looks for one', async () => {
    const server = await startSignalingServer({ port: 0 })
    try {
      const cluster = { room: 'hall', secret, signaling: server.url }
      await using stays = await openDatabase({ ...at('a'), cluster: { ...cluster, bootstrap: true } })
      await using goes = await openDatabase(at('b'))
      await goes.cluster.join(cluster)
      await goes.put('key', 1)
      expect(stays.cluster.members()).toHaveLength(2)
      await deleteDatabase(at('b'))
      await expect.poll(() => stays.cluster.members().length).toBe(1)
      await stays.put('other', 2)
      expect(await stays.get('key')).toBe(1)

      const looking = openDatabase({ ...at('c'), cluster: { ...cluster, room: 'nowhere', bootstrap: false } })
      const outcome = looking.catch(error => error)
      await deleteDatabase(at('c'))
      expect(await outcome).toMatchObject({ code: 'CLOSED' })
      expect(exists('b') || exists('c')).toBe(false)
    } finally {
      await server.close()
    }
  })

  test('removes the visitor and the drafts of a guest', async () => {
    const host = await startHost(
      defineRules({ ...strict, version: 1, read: () => [['said']], calls: withAnyArgs(mutators) }),
    )
    try {
      const db = await openDatabase({ ...at('db'), cluster: { guest: host.address }, mutators })
      await db.mutate.say('hello').committed
      expect(await listDatabases({ storage: at('db').storage })).toMatchObject([{ dir: folder.in('db') }])
      await deleteDatabase(at('db'))
      await expect(db.get('said')).rejects.toMatchObject({ code: 'CLOSED' })
      expect(exists('db')).toBe(false)
    } finally {
      await host.close()
    }
  })

  test('leaves all of the database or nothing, at whichever call it is cut short', async () => {
    await store('whole')
    const found = new Set<string>()
    for (let calls = 0, isCut = true; isCut; calls++) {
      fs.cpSync(folder.in('whole'), folder.in('db'), { recursive: true })
      try {
        deleteStored(folder.in('db'), failingAfter(calls))
        isCut = false
      } catch (error) {
        expect(error).toMatchObject({ code: 'STORAGE_LOST' })
        fs.cpSync(folder.in('db'), folder.in('again'), { recursive: true })
        await deleteDatabase(at('again'))
        expect((exists('again') ? filesIn('again') : []).filter(name => name !== 'lock')).toEqual([])
      }
      const listed = await listDatabases({ storage: at('db').storage })
      found.add(JSON.stringify([listed.length, await valuesIn('db')]))
      // The old deletion must not reach what is written after it.
      await store('db')
      expect(await valuesIn('db')).toEqual([1, 2])
      await deleteDatabase(at('db'))
    }
    expect([...found]).toEqual(['[1,[1,2]]', '[0,[null,null]]'])
  })

  test('succeeds if another process deletes the database at the same time', async () => {
    await store('db')
    const { readFileSync } = fs
    vi.spyOn(fs, 'readFileSync').mockImplementationOnce((...args) => {
      fs.renameSync(folder.in('db/harmonydb'), folder.in('db/harmonydb.deleted'))
      return readFileSync(...args)
    })
    deleteStored(folder.in('db'))
    expect(exists('db')).toBe(false)
  })

  test('cannot leave two holders of the lock behind', () => {
    const { openSync } = fs
    // Another process removes the lock file after this one has opened it.
    vi.spyOn(fs, 'openSync').mockImplementationOnce((path, ...rest) => {
      const file = openSync(path, ...rest)
      fs.unlinkSync(path)
      return file
    })
    const lock = takeLock(folder.in('.'))
    expect(() => takeLock(folder.in('.'))).toThrow('is in use')
    lock.release()
  })
})

function failingAfter(calls: number): Files {
  let left = calls
  const counted =
    <A extends unknown[]>(call: (...args: A) => void) =>
    (...args: A): void => {
      if (left-- <= 0) throw new Error('the process is gone')
      call(...args)
    }
  const { rename, remove, syncDirectory } = systemFiles
  return { ...systemFiles, rename: counted(rename), remove: counted(remove), syncDirectory: counted(syncDirectory) }
}

describe('listDatabases', () => {
  test('gives the databases in a directory with the sizes of their own files', async () => {
    await store('all/b.harmony')
    await store('all/a')
    fs.mkdirSync(folder.in('all/empty.harmony'))
    fs.writeFileSync(folder.in('all/file.harmony'), 'x')
    const bytesIn = (dir: string): number =>
      fs.readdirSync(dir).reduce((sum, name) => sum + (name === 'lock' ? 0 : fs.statSync(join(dir, name)).size), 0)
    const infoOf = (name: string, dir: string) => ({ name, dir, bytes: bytesIn(dir) })
    const expected = [infoOf('a', folder.in('all/a')), infoOf('b', folder.in('all/b.harmony'))]
    fs.writeFileSync(folder.in('all/a/notes.txt'), 'not of the database')
    expect(await listDatabases({ storage: { dir: folder.in('all') } })).toEqual(expected)
    expect(await listDatabases({ storage: { dir: folder.in('all/a') } })).toEqual(expected.slice(0, 1))
  })

  test('finds none in memory or in a missing directory, and refuses other arguments', async () => {
    expect(await listDatabases({ storage: 'memory' })).toEqual([])
    expect(await listDatabases({ storage: { dir: folder.in('missing') } })).toEqual([])
    for (const wrong of ['data', { dir: 'data' }, { storage: 'data' }, { storage: 'opfs' }])
      await expect(listDatabases(wrong as object)).rejects.toMatchObject({ code: 'VALIDATION' })
  })
})
