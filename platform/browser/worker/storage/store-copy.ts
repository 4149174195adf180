/** Copies and compares the files of closed stores. It decodes nothing, and so needs no key. */
import { assert } from '../../../../src/base/assert.ts'
import { equalBytes } from '../../../../src/base/bytes.ts'
import { crc32c } from '../../../../src/base/checksum.ts'
import type { Completion, Directory, Done, LogFile, PageFile } from '../../../../src/platform.ts'
import type { StoreFiles } from './site.ts'

/** Maps a file's name to its kind; undefined if the store does not need it. */
export type FileKinds = (name: string) => 'pages' | 'log' | undefined

const copyBytes = 256 * 1024
const syncEveryBytes = 8 * 1024 * 1024
/** The start of a page file has both superblocks, with the id of the peer. */
const superblocksBytes = 8192

export const asked = <T>(ask: (done: Completion<T>) => void): Promise<T> =>
  new Promise((resolve, reject) => ask(result => (result.ok ? resolve(result.value) : reject(result.error))))

const settled = (ask: (done: Done) => void): Promise<void> =>
  new Promise((resolve, reject) => ask(error => (error === undefined ? resolve() : reject(error))))

/** Closes the directory after `use`, with the files that are open in it. */
export const closing = <T>(files: StoreFiles, use: (files: StoreFiles) => Promise<T>): Promise<T> =>
  use(files).finally(() => settled(done => files.close(done)))

const namesIn = (files: Directory) => asked<readonly string[]>(done => files.list(done))
const logIn = (files: Directory, name: string) => asked<LogFile>(done => files.openLog(name, done))
const pagesIn = (files: Directory, name: string) => asked<PageFile>(done => files.openPages(name, done))
const chunkOf = (file: LogFile | PageFile, at: number, end: number) =>
  asked<Uint8Array>(done => file.read(at, Math.min(copyBytes, end - at), done))

/** When it resolves, the copy is durable. */
export async function copyStore(from: Directory, to: StoreFiles, kindOf: FileKinds): Promise<void> {
  for (const name of await namesIn(from)) {
    if (kindOf(name) === 'pages') {
      const [source, target] = [await pagesIn(from, name), await pagesIn(to, name)]
      assert(source.sectorBytes === target.sectorBytes, 'both places have the same sector size')
      await copyFile(source, target, [0, source.bytes], (bytes, at) => target.write(at, bytes))
    } else if (kindOf(name) === 'log') {
      const source = await logIn(from, name)
      const target = await asked<LogFile>(done => to.openLog(name, done, source.start))
      assert(target.start === source.start && target.end === source.start, 'a log is copied into an empty one')
      await copyFile(source, target, [source.start, source.end], bytes => target.append(bytes))
    }
  }
}

async function copyFile(
  source: LogFile | PageFile,
  target: LogFile | PageFile,
  [start, end]: readonly [number, number],
  write: (bytes: Uint8Array, at: number) => void,
): Promise<void> {
  for (let at = start; at < end; at += copyBytes) {
    write(await chunkOf(source, at, end), at)
    if ((at + copyBytes - start) % syncEveryBytes === 0) await settled(done => target.sync(done))
  }
  await settled(done => target.sync(done))
}

export interface Summary {
  /** It differs between stores, and changes with each write. */
  readonly fingerprint: string
  /** All that its logs have ever had. */
  readonly loggedBytes: number
}

export async function summaryOf(files: Directory, kindOf: FileKinds): Promise<Summary> {
  const parts: (string | number)[] = []
  let loggedBytes = 0
  for (const name of await namesIn(files)) {
    if (kindOf(name) === 'pages')
      parts.push(name, crc32c(await chunkOf(await pagesIn(files, name), 0, superblocksBytes)))
    else if (kindOf(name) === 'log') {
      const log = await logIn(files, name)
      parts.push(name, log.end, crc32c(await chunkOf(log, Math.max(log.start, log.end - copyBytes), log.end)))
      loggedBytes += log.end
    }
  }
  return { fingerprint: parts.join(' '), loggedBytes }
}

/** Each log of `part` is a prefix of that in `whole`. Then `part` has no write of its own. */
export async function isPrefix(part: Directory, whole: Directory, kindOf: FileKinds): Promise<boolean> {
  const names = await namesIn(whole)
  for (const name of await namesIn(part)) {
    if (kindOf(name) !== 'log') continue
    if (!names.includes(name)) return false
    const [short, long] = [await logIn(part, name), await logIn(whole, name)]
    // Two logs may have differed in the bytes that one of them has dropped.
    if (short.start !== long.start || short.end > long.end) return false
    for (let at = short.start; at < short.end; at += copyBytes)
      if (!equalBytes(await chunkOf(short, at, short.end), await chunkOf(long, at, short.end))) return false
  }
  return true
}
