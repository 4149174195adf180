/**
 * Keeps a copy of each merge file whose name is young (`name-age.ts`), because the store drops its
 * data as soon as that file is synced. The copy lies in the store's marker, the one spare file that
 * is as old as the store in every release. The copy goes once the names are old.
 *
 * After a new log comes the empty file `kept-<id>`. Names reach the disk in order, so if that one
 * is missing, a power failure may have taken the log, and it is written anew. If only the log is
 * missing, it was removed on purpose, perhaps by 0.11.
 *
 * Format: 128 bytes for the marker's text and the age, then records. A damaged one is skipped.
 *   u32 length | u32 CRC-32C | text name of the log | u32 id | u64 offset | the log from there on
 */
import { ByteReader, ByteWriter } from '../../../../../src/base/byte-codec.ts'
import { crc32c } from '../../../../../src/base/checksum.ts'
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import type { LogFile } from '../../../../../src/platform.ts'
import { completeName, completeText } from '../site.ts'
import { namesIn, openHandle, opfsError, readFully, unlessMissing, whenFree, writeFully } from './handles.ts'
import { NameAge } from './name-age.ts'

const ageBytes = 128
const headBytes = 8
const partBytesMax = 1024 * 1024
const witnessPrefix = 'kept-'
const witnessOf = (id: number): string => `${witnessPrefix}${id}`

/** The last `bytes` of the record from `from` to `to` belong at the offset `at` of the log. */
interface Part {
  readonly from: number
  readonly to: number
  readonly at: number
  readonly bytes: number
}

interface Copy {
  readonly name: string
  readonly id: number
  readonly parts: Part[]
  /** It equals the log up to here. */
  end: number
}

export class ShelteredLogs {
  private readonly directory: FileSystemDirectoryHandle
  /** The oldest first. A name may have been used more than once. */
  private copies: Copy[] = []
  private marker: { readonly file: FileSystemSyncAccessHandle; age: NameAge } | undefined
  private end = ageBytes
  private cleared: Promise<unknown> = Promise.resolve()

  constructor(directory: FileSystemDirectoryHandle) {
    this.directory = directory
  }

  /**
   * Writes the lost logs anew, and returns whether there were any.
   * @param names Those in the directory.
   * @param create Returns an empty log in place of the one with this name.
   * @throws DOMException, HarmonyError
   */
  async restore(names: readonly string[], create: (name: string) => Promise<LogFile>): Promise<boolean> {
    const marker = names.includes(completeName) ? await this.directory.getFileHandle(completeName) : undefined
    if (marker === undefined || (await marker.getFile()).size <= completeText.length) return false
    const file = await openHandle(this.directory, completeName)
    this.marker = { file, age: this.ageIn(file) }
    this.load(file)
    const lost = this.copies.filter(copy => copy === this.copyOf(copy.name) && !names.includes(witnessOf(copy.id)))
    if (lost.length === 0) return false
    this.marker.age.stop()
    for (const { name, id, parts } of lost) {
      const log = await create(name)
      for (const { to, at, bytes } of parts) {
        log.truncate(at)
        log.append(read(file, to - bytes, bytes))
      }
      const failure = await new Promise<HarmonyError | undefined>(done =>
        log.sync(error => log.close(() => done(error))),
      )
      if (failure !== undefined) throw failure
      resetAge(file)
      await this.directory.getFileHandle(witnessOf(id), { create: true })
    }
    this.marker.age = this.ageIn(file)
    return true
  }

  /** Call this when the log's file has just got its name. @throws DOMException, HarmonyError */
  async add(name: string): Promise<void> {
    const { directory } = this
    this.marker?.age.stop()
    await this.cleared
    // Without a marker this is a copy of another store, which stays (PLACE6).
    if ((await directory.getFileHandle(completeName).catch(unlessMissing)) === undefined) return
    const file = this.marker?.file ?? (await openHandle(directory, completeName))
    try {
      const id = crypto.getRandomValues(new Uint32Array(1))[0]!
      resetAge(file)
      await directory.getFileHandle(witnessOf(id), { create: true })
      this.copies.push({ name, id, parts: [], end: 0 })
    } finally {
      this.marker = { file, age: this.ageIn(file) }
    }
  }

  /** Makes each sync of the log cover its copy too, for as long as it has one. */
  follow(name: string, log: LogFile): LogFile {
    const copy = this.copyOf(name)
    if (copy === undefined) return log
    const [sync, truncate] = [log.sync.bind(log), log.truncate.bind(log)]
    copy.end = Math.min(copy.end, log.end)
    log.truncate = end => {
      copy.end = Math.min(copy.end, end)
      truncate(end)
    }
    log.sync = done => {
      const failure = this.copies.includes(copy) ? this.catchUp(copy, log) : undefined
      sync(error => done(error ?? failure))
    }
    return log
  }

  /** Destroys the copies of these logs. @throws DOMException */
  async erase(isMeant: (name: string) => boolean): Promise<void> {
    const erased = this.copies.filter(({ name }) => isMeant(name))
    if (erased.length === 0) return
    if (erased.length === this.copies.length) return this.clear()
    const { file } = this.marker!
    // Without its first part, the rest of a copy does not count.
    for (const { from, to } of erased.flatMap(({ parts }) => parts)) {
      writeFully(file, new Uint8Array(to - from - headBytes), from + headBytes)
      file.flush()
    }
    this.copies = this.copies.filter(copy => !erased.includes(copy))
    await this.removeWitnesses()
  }

  async close(): Promise<void> {
    this.closeMarker()
    await this.cleared
  }

  private copyOf(name: string): Copy | undefined {
    return this.copies.findLast(copy => copy.name === name)
  }

  /** If the marker cannot be emptied, the next opening tries again. */
  private ageIn(file: FileSystemSyncAccessHandle): NameAge {
    return new NameAge(file, () => {
      this.cleared = this.clear().catch(() => {})
    })
  }

  private load(file: FileSystemSyncAccessHandle): void {
    const size = file.getSize()
    while (this.end + headBytes <= size) {
      const from = this.end
      const head = new ByteReader(read(file, from, headBytes))
      const [length, checksum] = [head.u32(), head.u32()]
      if (length === 0 || from + headBytes + length > size) break
      this.end += headBytes + length
      const content = read(file, from + headBytes, length)
      if (crc32c(content) !== checksum) continue
      const reader = new ByteReader(content)
      const [name, id, at] = [reader.text(), reader.u32(), reader.u64()]
      if (at === 0 && this.copyOf(name)?.id !== id) this.copies.push({ name, id, parts: [], end: 0 })
      const copy = this.copyOf(name)
      if (copy?.id !== id || at > copy.end) continue
      copy.parts.push({ from, to: this.end, at, bytes: reader.remaining })
      copy.end = at + reader.remaining
    }
    if (size > this.end) file.truncate(this.end)
    file.flush()
  }

  private catchUp(copy: Copy, log: LogFile): HarmonyError | undefined {
    const { file } = this.marker!
    try {
      while (copy.end < log.end) {
        const [at, from] = [copy.end, this.end]
        const bytes = Math.min(partBytesMax, log.end - at)
        const writer = new ByteWriter().text(copy.name).u32(copy.id).u64(at)
        // A log in OPFS answers before the call returns.
        log.read(at, bytes, found => {
          if (!found.ok) throw found.error
          writer.raw(found.value)
        })
        const content = writer.finish()
        const record = new ByteWriter().u32(content.length).u32(crc32c(content)).raw(content).finish()
        writeFully(file, record, from)
        this.end += record.length
        copy.parts.push({ from, to: this.end, at, bytes })
        copy.end += bytes
      }
      file.flush()
      return undefined
    } catch (cause) {
      return opfsError(cause, 'keeping a second copy of the data for a merge')
    }
  }

  private async clear(): Promise<void> {
    this.marker!.file.truncate(completeText.length)
    this.marker!.file.flush()
    this.closeMarker()
    this.copies = []
    this.end = ageBytes
    await this.removeWitnesses()
  }

  /** Those without a copy. */
  private async removeWitnesses(): Promise<void> {
    for (const name of await namesIn(this.directory)) {
      if (name.startsWith(witnessPrefix) && !this.copies.some(({ id }) => witnessOf(id) === name))
        await whenFree(() => this.directory.removeEntry(name)).catch(unlessMissing)
    }
  }

  private closeMarker(): void {
    this.marker?.age.stop()
    this.marker?.file.close()
    this.marker = undefined
  }
}

function resetAge(file: FileSystemSyncAccessHandle): void {
  writeFully(file, new Uint8Array(ageBytes - completeText.length), completeText.length)
  file.flush()
}

function read(file: FileSystemSyncAccessHandle, at: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  readFully(file, bytes, at)
  return bytes
}
