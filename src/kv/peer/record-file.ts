/**
 * A log file of records beside a peer's store, for what outlasts the store's data: the link of its
 * room (`room/link-file.ts`), and data that wait for a merge (`merge/staging-file.ts`).
 *
 *   record   u32 length | u32 CRC-32C of the content, continued from the record's offset | content
 *   first    u8 format | salt, if the store is encrypted
 *
 * With a salt, the content of all later records is encrypted, and bound to its offset.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { crc32c } from '../../base/checksum.ts'
import { type Cipher, placeBytes, sealed } from '../../base/encryption.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { Completion, Directory, Done, LogFile } from '../../platform.ts'

const format = 1
const headBytes = 8

export interface StoredRecord {
  readonly at: number
  /** The offset of the following record. */
  readonly next: number
  readonly content: Uint8Array
}

export class RecordFile {
  private readonly file: LogFile
  private cipher: Cipher | undefined
  /** The offset of the first record that its user has appended. */
  first = 0

  private constructor(file: LogFile) {
    this.file = file
  }

  /**
   * Opens or creates the file, visits its records, and cuts off what a crash has left unfinished.
   * @throws VERSION_MISMATCH, and the errors of the storage.
   */
  static async open(directory: Directory, name: string, visit?: (record: StoredRecord) => void): Promise<RecordFile> {
    const records = new RecordFile(await asked<LogFile>(done => directory.openLog(name, done)))
    try {
      await records.load(directory, name, visit)
      return records
    } catch (error) {
      await records.close()
      throw error
    }
  }

  private async load({ encryption }: Directory, name: string, visit?: (record: StoredRecord) => void): Promise<void> {
    const { file } = this
    const head = await this.read(0)
    if (head !== undefined && head.content[0] !== format) {
      const message = `a newer version of HarmonyDB has written the file "${name}" of this database; upgrade HarmonyDB`
      throw new HarmonyError('VERSION_MISMATCH', message)
    }
    const keys = encryption?.keys(head?.content.slice(1))
    if (head === undefined) {
      file.truncate(0)
      this.append(Uint8Array.of(format, ...(keys?.salt ?? [])))
    }
    this.cipher = keys?.cipher('records')
    this.first = head?.next ?? file.end
    if (head === undefined) return
    let end = this.first
    for (let record = await this.read(end); record !== undefined; record = await this.read(end)) {
      visit?.(record)
      end = record.next
    }
    if (file.end > end) file.truncate(end)
    // Sync again what was read: the previous process may have ended before a sync, or after a
    // failed one.
    file.rewrite(0)
    await this.sync()
  }

  get end(): number {
    return this.file.end
  }

  /** Empties the file, which keeps its name. It must be opened again for further use. */
  clear(): Promise<void> {
    this.file.truncate(0)
    return this.sync().finally(() => this.close())
  }

  /** The record is durable after the next `sync`. */
  append(content: Uint8Array): void {
    const { file, cipher } = this
    const bytes = cipher === undefined ? content : sealed(cipher, content, placeBytes(file.end))
    const checksum = crc32c(bytes, file.end >>> 0)
    file.append(new ByteWriter(headBytes + bytes.length).u32(bytes.length).u32(checksum).raw(bytes).finish())
  }

  /** Undefined if no whole record begins there. */
  async read(at: number): Promise<StoredRecord | undefined> {
    const { file, cipher } = this
    if (at + headBytes > file.end) return undefined
    const head = new ByteReader(await asked<Uint8Array>(done => file.read(at, headBytes, done)))
    const [length, checksum] = [head.u32(), head.u32()]
    const next = at + headBytes + length
    if (length === 0 || next > file.end) return undefined
    const bytes = await asked<Uint8Array>(done => file.read(at + headBytes, length, done))
    if (crc32c(bytes, at >>> 0) !== checksum) return undefined
    const content = cipher === undefined ? bytes : cipher.decrypt(bytes, 0, length, placeBytes(at))?.slice()
    return content && { at, next, content }
  }

  /** After a failure, the file has to be closed and opened again. */
  sync(): Promise<void> {
    return settled(done => this.file.sync(done))
  }

  /** Ignores errors: a file that has failed only reports the same failure again. */
  close(): Promise<void> {
    return settled(done => this.file.close(done)).catch(() => {})
  }
}

/** @param isReplaced See DIR5. */
export const removeFile = (directory: Directory, name: string, isReplaced = false): Promise<void> =>
  settled(done => directory.remove(name, done, isReplaced))

/** Runs its tasks one after the other. */
export class TaskQueue {
  private last: Promise<unknown> = Promise.resolve()

  run<T>(task: () => Promise<T>): Promise<T> {
    const running = this.last.then(task)
    this.last = running.catch(() => {})
    return running
  }
}

const asked = <T>(ask: (done: Completion<T>) => void): Promise<T> =>
  new Promise((resolve, reject) => ask(result => (result.ok ? resolve(result.value) : reject(result.error))))

const settled = (run: (done: Done) => void): Promise<void> =>
  new Promise((resolve, reject) => run(error => (error === undefined ? resolve() : reject(error))))
