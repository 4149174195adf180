/** Each rename in Node is on the disk before its caller goes on, on every system. */
// @vitest-environment-options { "isolated": "storage/renames" }
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { announceControl } from '../../../platform/node/control/address-file.ts'
import { deleteDatabase, openDatabase } from '../../../platform/node/entry.ts'
import { FolderBucket } from '../../../platform/node/hosting/buckets/folder-bucket.ts'
import { hostDiskIn } from '../../../platform/node/hosting/host-disk.ts'
import { replace } from '../../../platform/node/storage/notes.ts'
import { Reserve } from '../../../platform/node/witness/reserve.ts'
import { writeFile } from '../../../tools/cli/backup-command.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const ownPlatform = process.platform
const runOn = (value: string) => Object.defineProperty(process, 'platform', { value })
const failure = (code: string) => Object.assign(new Error(code), { code, syscall: 'fsync' })

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => {
  runOn(ownPlatform)
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  folder.remove()
})

/**
 * Notes the renames, and which of them a power failure would undo. Windows needs a flush of the
 * file, and others one of its folder.
 * @param folderError The code with which the sync of a folder fails.
 */
async function watchRenames(folderError?: string) {
  const renamed: string[] = []
  let unsafe: { readonly name: string; readonly inode: number }[] = []
  const onRenamed = (to: fs.PathLike): void => {
    const name = basename(`${to}`)
    renamed.push(name)
    unsafe.push({ name, inode: fs.statSync(process.platform === 'win32' ? to : dirname(`${to}`)).ino })
  }
  const onSync = (file: number): void => {
    const stats = fs.fstatSync(file)
    if (stats.isDirectory() && folderError !== undefined) throw failure(folderError)
    unsafe = unsafe.filter(({ inode }) => inode !== stats.ino)
  }
  const [{ renameSync }, { rename }] = [fs, fs.promises]
  vi.spyOn(fs, 'renameSync').mockImplementation((from, to) => {
    renameSync(from, to)
    onRenamed(to)
  })
  vi.spyOn(fs.promises, 'rename').mockImplementation((from, to) => rename(from, to).then(() => onRenamed(to)))
  vi.spyOn(fs, 'fsyncSync').mockImplementation(onSync)
  await using handle = await fs.promises.open(process.execPath)
  vi.spyOn(Object.getPrototypeOf(handle), 'sync').mockImplementation(async function (this: { fd: number }) {
    onSync(this.fd)
  })
  syncBuiltinESMExports()
  return { renamed, unsafe: () => unsafe.map(({ name }) => name) }
}

const bytes = new Uint8Array(8)

const works: Record<string, (dir: string) => unknown> = {
  async 'a database with several log files, and its deletion'(dir) {
    const options = { name: 'app', storage: { dir } }
    const db = await openDatabase(options)
    for (let i = 0; i < 8; i++) await db.put(i, crypto.getRandomValues(new Uint8Array(65_536)))
    await db.close()
    await deleteDatabase(options)
  },
  'a note': dir => replace(join(dir, 'visitor'), 'ada'),
  'the file of a backup': dir => writeFile(join(dir, 'monday'), async to => void (await to(bytes))),
  "an object in a host's backup folder": dir => new FolderBucket(dir).put('rooms/a/1', bytes),
  'the address of a server': dir => announceControl(dir, '.serve.json', { port: 1, token: 't' } as never),
  "a witness's reserve": dir => new Reserve(dir).onStored(2 ** 30),
}

describe.skipIf(ownPlatform === 'win32').each(Object.entries(works))('%s', (_, work) => {
  test.each([ownPlatform, 'win32'])('has durable names on %s', async platform => {
    // Loads the native lock of the real system.
    await (await openDatabase({ name: 'first', storage: { dir: folder.in('first') } })).close()
    fs.mkdirSync(folder.in('work'))
    const { renamed, unsafe } = await watchRenames()
    runOn(platform)
    await work(folder.in('work'))
    expect(renamed).not.toEqual([])
    expect(unsafe()).toEqual([])
  })

  test('needs no file system that can sync folders', async () => {
    const { renamed } = await watchRenames('EINVAL')
    await work(folder.path)
    expect(renamed).not.toEqual([])
  })
})

test.skipIf(ownPlatform === 'win32').each(['the file of a backup', "an object in a host's backup folder"])(
  '%s fails if its folder reports a failure of the disk',
  async name => {
    await watchRenames('EIO')
    await expect(works[name]!(folder.path)).rejects.toThrow('EIO')
  },
)

test('a directory is renamed on Windows, also if it cannot be flushed', async () => {
  fs.mkdirSync(folder.in('register'))
  runOn('win32')
  expect(await hostDiskIn(folder.path).setAside('register')).toBe(folder.in('register.damaged'))
})

test("on Windows, a host's backup waits for a scanner that holds its file", async () => {
  vi.spyOn(fs.promises, 'rename').mockRejectedValueOnce(failure('EBUSY'))
  syncBuiltinESMExports()
  runOn('win32')
  const bucket = new FolderBucket(folder.path)
  await bucket.put('a', bytes)
  expect(await bucket.get('a')).toEqual(bytes)
})
