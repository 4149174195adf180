/**
 * The file `link`, in which a device remembers its room across restarts: the link (an invitation
 * with the room's name, secret and servers), and the options of the join. Releases before 0.3
 * ignore the file.
 *
 * The file is a log of encoded values. A save appends up to three records, and the last save
 * counts:
 *
 *   boolean     `compress`.
 *   [object]    the other `Links`, and `passages`, `discards`, `merges`, `sought` and `needsRoom`
 *   object      the link and its options. Without a link, a byte that encodes no value
 *
 * The list applies only to the link record that follows it.
 *
 * Its names are stored, and cannot change. `passages` are the changes of room that the device has
 * begun, and `discards` its joins with `discard-local`. `sought` is the room that `serve` has yet
 * to join. A program's join by name leaves no such record, because its next start may not ask for
 * the room. `needsRoom` marks a database of `openRoom`. It outlasts the link, and the peer enforces
 * it, so it holds for every tab, draft and job.
 */

import type { LinkJoinOptions } from '../../../api/types.ts'
import { concatBytes, equalBytes } from '../../../base/bytes.ts'
import type { RoomHash } from '../../../engine/cluster/lifecycle/home.ts'
import { linkFile } from '../../../engine/recovery/files.ts'
import type { Directory } from '../../../platform.ts'
import { decodeLink } from '../../encoding/link.ts'
import { decodeValue } from '../../encoding/value-decode.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import type { PastMerge } from '../../merge/verdicts.ts'
import { RecordFile, removeFile, TaskQueue } from '../record-file.ts'

export interface Remembered extends Pick<LinkJoinOptions, 'link' | 'rtc' | 'tcp' | 'role' | 'onConflict'> {
  /**
   * How far a move has come. `sealing`: this device is closing the room for writes. `founding`: it
   * is creating the room of this link. `moved`: another device has sealed the room.
   */
  readonly move?:
    | { readonly stage: 'sealing'; readonly to: string; readonly force: boolean }
    /** `isSplit`: this device has only left the old room, which goes on without it. */
    | { readonly stage: 'founding'; readonly isSplit?: true }
    | { readonly stage: 'moved' }
}

export interface Links {
  readonly remembered?: Remembered | undefined
  /** The link from before the last switch, to return to if that fails (SWITCH2). */
  readonly before?: Remembered | undefined
  /** The links of the last rooms that this device has sealed on a witness, the latest first. */
  readonly sealed?: readonly string[]
  /** The cluster in which the device has last confirmed that those rooms are sealed (SEAL9). */
  readonly resealedIn?: string
}

/** A change of room that the device has begun (`passages.ts`). */
export interface Passage {
  /** The cluster of the data when the join began. */
  readonly cluster: string
  readonly from: RoomHash
  readonly to: RoomHash
  /**
   * Which drafts follow the device. Undefined: none, unless its whole cluster has changed rooms.
   */
  readonly takes: 'all' | 'inserts' | undefined
}

/** Data that a join with `discard-local` throws away (`discards.ts`). */
export interface Discard {
  readonly cluster: string
  /** The room of the data. Undefined for a lone database. */
  readonly from: RoomHash | undefined
  /** The generation of the store when the join began. Each new store has a higher one. */
  readonly generation: number
}

type Stored = Links & Partial<Pick<LinkFile, 'passages' | 'discards' | 'merges' | 'sought' | 'needsRoom'>>

/** Durably records the id of a room, where it can be read without opening the database. */
export type NoteRoom = (room: string) => Promise<void>

const noLink = Uint8Array.of(0xff)

export class LinkFile {
  /**
   * See `JoinOptions.compress`. It holds until the application changes it, and `save` stores it.
   */
  compress: boolean | undefined
  /** `save` stores these, too. */
  passages: readonly Passage[] = []
  discards: readonly Discard[] = []
  merges: readonly PastMerge[] = []
  /** The room that `serve` has yet to join, and is not allowed to found. */
  sought: string | undefined
  /** `openRoom` has made this database. */
  needsRoom = false
  /** The links as of the last call, which may not be durable yet. */
  private links: Links = {}
  private readonly directory: Directory
  private readonly noteRoom: NoteRoom | undefined
  private readonly queue = new TaskQueue()
  /** The bytes of the last save. Undefined: there is no file. Empty: its content is unknown. */
  private stored: Uint8Array | undefined

  constructor(directory: Directory, noteRoom?: NoteRoom) {
    this.directory = directory
    this.noteRoom = noteRoom
  }

  /** Call this only if the file exists. */
  async load(): Promise<Links> {
    let others: Stored = {}
    const file = await RecordFile.open(this.directory, linkFile, ({ content }) => {
      const decoded = decodeValue(content, 0, content.length)
      const value = decoded.ok ? decoded.value : undefined
      if (typeof value === 'boolean') this.compress = value
      else if (Array.isArray(value)) others = value[0]
      else {
        const { passages = [], discards = [], merges = [], sought, needsRoom = false, ...links } = others
        this.links = { ...links, remembered: value as Remembered | undefined }
        this.passages = passages
        this.discards = discards
        this.merges = merges
        this.sought = sought
        this.needsRoom = needsRoom
        others = {}
      }
    })
    await file.close()
    this.stored = concatBytes(...this.recordsOf(this.links))
    return this.links
  }

  save(links = this.links): Promise<void> {
    this.links = links
    return this.queue.run(async () => {
      const { directory, stored } = this
      const records = this.recordsOf(links)
      const bytes = records.length === 0 ? undefined : concatBytes(...records)
      if (bytes === undefined ? stored === undefined : stored !== undefined && equalBytes(bytes, stored)) return
      // The note comes first. If a crash follows, the new link opens this database, and the switch
      // to its room starts again (LINKED4).
      if (this.needsRoom && links.remembered) await this.noteRoom?.(decodeLink(links.remembered.link).room)
      this.stored = new Uint8Array()
      // Earlier records contain the room's secret, and go when the link is forgotten. Notes that
      // stay keep their file, because new names are slow to reach the disk in OPFS.
      if (bytes === undefined) await removeFile(directory, linkFile)
      else {
        if (links.remembered === undefined && stored !== undefined)
          await (await RecordFile.open(directory, linkFile)).clear()
        const file = await RecordFile.open(directory, linkFile)
        for (const record of records) file.append(record)
        await file.sync().finally(() => file.close())
      }
      this.stored = bytes
    })
  }

  private recordsOf(links: Links): readonly Uint8Array[] {
    const { passages, discards, merges, sought, needsRoom, compress } = this
    const notes = {
      ...(passages.length > 0 && { passages }),
      ...(discards.length > 0 && { discards }),
      ...(merges.length > 0 && { merges }),
      ...(sought && { sought }),
      ...(needsRoom && { needsRoom }),
    }
    return recordsOf({ ...links, ...notes }, compress)
  }
}

function recordsOf({ remembered, ...others }: Stored, compress: boolean | undefined): readonly Uint8Array[] {
  const hasOthers = Object.values(others).some(value => value !== undefined)
  if (remembered === undefined) return hasOthers ? [encodeValue([others]).slice(), noLink] : []
  const values = [compress, hasOthers ? [others] : undefined, remembered]
  return values.filter(value => value !== undefined).map(value => encodeValue(value).slice())
}
