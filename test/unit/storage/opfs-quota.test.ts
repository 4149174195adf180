/** A store in OPFS at the end of its quota: what the error asks for, and what the probe accepts. */
import { expect, it } from 'vitest'
import { opfsDirectory } from '../../../platform/browser/worker/storage/opfs/directory.ts'
import { asked, closing } from '../../../platform/browser/worker/storage/store-copy.ts'
import type { HarmonyError } from '../../../src/base/errors.ts'
import type { Directory, LogFile, PageFile } from '../../../src/platform.ts'
import { ModelOpfs } from './model-opfs.ts'

const mib = 1024 * 1024
const piece = new Uint8Array(mib / 4).fill(1)

const synced = (file: LogFile | PageFile) => new Promise<HarmonyError | undefined>(done => file.sync(done))
const closed = (file: LogFile | PageFile) => new Promise(done => file.close(done))
const logIn = (files: Directory, name: string) => asked<LogFile>(done => files.openLog(name, done))

async function storeIn(files: Directory) {
  return { pages: await asked<PageFile>(done => files.openPages('pages', done)), log: await logIn(files, 'log') }
}

const grow = (file: LogFile | PageFile) => ('append' in file ? file.append(piece) : file.write(file.bytes, piece))

it.each(['pages', 'log', 'incoming'] as const)('PAGE10 %s: the named amount ends the pause, and 8 MiB do not', name => {
  const disk = new ModelOpfs()
  disk.quota = 31 * mib
  return closing(opfsDirectory(disk.find(), ['store']), async files => {
    const before = { ...(await storeIn(files)), incoming: await logIn(files, 'incoming') }
    // As an import does, to try the space for the log.
    await closed(await asked<PageFile>(done => files.openPages('probe', done)))
    let error: HarmonyError | undefined
    while (error === undefined) {
      grow(before[name])
      error = await synced(before[name])
    }
    expect(error.code).toBe('QUOTA')
    const named = Number(/Free (\d+) MiB/.exec(error.message)![1])
    // As a peer that pauses.
    for (const file of Object.values(before)) await closed(file)
    await new Promise(done => files.remove('incoming', done))
    const { pages, log } = await storeIn(files)
    const [used, sizes] = [disk.usage, disk.sizes]
    disk.quota = used + 9 * mib
    expect(pages.probe!(0)).toBe(false)
    disk.quota = used + named * mib
    expect(pages.probe!(Infinity)).toBe(true)
    expect(disk.sizes).toEqual(sizes)
    expect(used + named * mib - disk.usage, 'the amount is not much too high').toBeLessThanOrEqual(8 * mib)
    // Other data of the site cannot take the space before the peer uses it.
    disk.quota = disk.usage
    for (const file of [pages, log]) {
      grow(file)
      expect(await synced(file)).toBeUndefined()
    }
  })
})

it.each([
  ['Failed to write to file', 'QUOTA'],
  ['AccessHandle is closed', 'STORAGE_LOST'],
  ['Failed to write the content', 'STORAGE_LOST'],
])('the InvalidStateError "%s" is %s', (message, code) => {
  const disk = new ModelOpfs()
  return closing(opfsDirectory(disk.find(), ['store']), async files => {
    const before = Object.values(await storeIn(files))
    disk.failure = new DOMException(message, 'InvalidStateError')
    for (const file of before) {
      grow(file)
      expect((await synced(file))?.code).toBe(code)
      await closed(file)
    }
    const { pages } = await storeIn(files)
    expect(pages.probe!(0), 'the device is still full').toBe(false)
    disk.failure = undefined
    expect(pages.probe!(0)).toBe(true)
  })
})
