/**
 * The file `link`: the link of a peer's room, and its options there. Each record is an encoded
 * value, and the last one counts. Releases before 0.3 ignore the file.
 *
 * `compress` is a record of its own before the last one, because 0.4 refuses an unknown option.
 */

import type { LinkJoinOptions } from '../api/types.ts'
import { equalBytes } from '../base/bytes.ts'
import { decodeValue } from '../core-ports/encoding/value-decode.ts'
import { encodeValue } from '../core-ports/encoding/value-encode.ts'
import { linkFile } from '../peer-files/files.ts'
import type { Directory } from '../platform.ts'
import { RecordFile, removeFile, TaskQueue } from './record-file.ts'

export interface Remembered extends Pick<LinkJoinOptions, 'link' | 'rtc' | 'tcp' | 'role' | 'onConflict'> {
  /** See `move/moves.ts`. `moved`: another device has sealed the room. */
  readonly move?:
    | { readonly stage: 'sealing'; readonly to: string; readonly force: boolean }
    | { readonly stage: 'founding' | 'moved' }
}

export class LinkFile {
  /** As of the last call, which may not be durable yet. */
  remembered: Remembered | undefined
  /**
   * See `JoinOptions.compress`. It holds until the application changes it, and `save` stores it.
   */
  compress: boolean | undefined
  private storedCompress: boolean | undefined
  private readonly directory: Directory
  private readonly queue = new TaskQueue()
  /** The last record on disk. Empty: there may be a file, with any content. */
  private stored: Uint8Array | undefined

  constructor(directory: Directory) {
    this.directory = directory
  }

  /** Only for a file that exists. */
  async load(): Promise<void> {
    let last: Uint8Array = new Uint8Array()
    const file = await RecordFile.open(this.directory, linkFile, ({ content }) => {
      const decoded = decodeValue(content, 0, content.length)
      if (decoded.ok && typeof decoded.value === 'boolean') this.compress = this.storedCompress = decoded.value
      else last = content
    })
    await file.close()
    this.stored = last
    const decoded = decodeValue(last, 0, last.length)
    this.remembered = decoded.ok ? (decoded.value as Remembered) : undefined
  }

  /** @param remembered Undefined removes the file. */
  save(remembered: Remembered | undefined): Promise<void> {
    this.remembered = remembered
    return this.queue.run(async () => {
      const { directory, stored, compress } = this
      const record = remembered && encodeValue(remembered).slice()
      const isSame = record && stored && equalBytes(record, stored) && compress === this.storedCompress
      if (record === undefined ? stored === undefined : isSame) return
      this.stored = new Uint8Array()
      if (record === undefined) await removeFile(directory, linkFile)
      else {
        const file = await RecordFile.open(directory, linkFile)
        if (compress !== undefined) file.append(encodeValue(compress))
        file.append(record)
        await file.sync().finally(() => file.close())
      }
      this.stored = record
      this.storedCompress = compress
    })
  }

  /** Whether the directory may have the file. */
  get mayExist(): boolean {
    return this.remembered !== undefined || this.stored !== undefined
  }
}
