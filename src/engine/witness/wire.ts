/**
 * The messages between a device and a witness, the server that stores a room's encrypted log and is
 * its only voter (`cluster/witness/client.ts` explains it). Decoding never throws.
 *
 *   message = u8 its position in `requests` or `answers`, from 1
 *             | its fields, in the order given there
 *
 * A device begins with `hello`. The witness sends `state` first, whenever the room changes for all
 * devices, and before each `pulled` and each batch of `raft`.
 *
 * Two values of ordinary fields say more: a pull with `lostSerial`, and a state whose `leader` is
 * the id of the log itself (`isHeld`).
 *
 * A witness demands exactly its own `version` in a hello, and no further bytes. So a device may say
 * more only if the level in the server's offer shows that its witness reads that.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { Index, PeerId, Term } from '../../base/ids.ts'
import { decodeMessage, writeMessage } from '../raft/message-codec.ts'
import type { Message } from '../raft/types.ts'
import { bool, bytes, type Field, id, list, oneOf, optional, struct, text, type ValueOf, varint } from './fields.ts'

export const protocolVersion = 1
/** An encrypted chunk of a snapshot. The last one is shorter. */
export const chunkBytes = 64 * 1024
/** How many chunks of a transfer may be in flight. */
export const chunksAhead = 8
/** A smaller transfer is cheaper to repeat than to make others wait for its resumption. */
export const retainedBytesMin = 1024 * 1024
/** What an entry takes on the witness beside its data. */
export const entryOverheadBytes = 64
/** As many empty entries as fill a leader's message. Each takes far more memory than bytes. */
const appendEntriesMax = 16_384

/**
 * The *reserve*: the space beyond its limit that a full room has for deletes. Small entries, such
 * as those of elections, may use as much again.
 */
export const reserveOf = (roomBytes: number): number => Math.floor(Math.max(64 * 1024, roomBytes / 4))

/** The serial of each pull of a device that is lost. Others count from 1. */
export const lostSerial = 0

/** The witness takes no writes, because a connected device is lost (WIT11). */
export const isHeld = ({ log, leader }: Answer<'state'>): boolean => log !== undefined && leader === log.id

/** A room forgets the earliest removal beyond these. */
export const removedDevicesMax = 64

/**
 * Two refusals after which the witness still takes `seal` and `dismiss`. Their texts are part of
 * the protocol: devices recognize the refusal by them.
 */
export const movedMessage = 'the room has moved to a new link: get it from the device that has moved the room'
export const removedMessage = 'this device was removed from the room'

const point = struct({ index: varint<Index>(), term: varint<Term>() })
const manifest = bytes(32 * 1024)
const chunk = struct({ snapshot: id(), number: varint(), data: bytes(chunkBytes) })

/** A Raft message. It extends to the end of the bytes, so it must be the last field. */
const message: Field<Message> = {
  write: writeMessage,
  read(reader) {
    const decoded = decodeMessage(reader.rest(), appendEntriesMax)
    return (decoded.ok ? decoded.value : reader.fail()) as Message
  },
}

const requests = {
  /** The signature is over the challenge of the connection. */
  hello: struct({ version: varint(), publicKey: bytes(32), signature: bytes(64), device: id<PeerId>() }),
  /** Asks for the entries after `after`, or after `commit` if the log does not have `after`. */
  pull: struct({ serial: varint(), commit: point, after: point, wantsEntries: bool }),
  /** `votes`: a committed configuration makes the witness the only voter. */
  raft: struct({ votes: bool, message }),
  pong: struct({ isLeading: bool }),
  /** Begins or resumes. At the end, `log` takes the place of `replaces`: a compare-and-swap. */
  upload: struct({
    snapshot: id(),
    log: id<PeerId>(),
    replaces: optional(id<PeerId>()),
    base: point,
    bytes: varint(),
    manifest,
  }),
  chunk,
  download: struct({ snapshot: id(), number: varint() }),
  remove: struct({ log: id<PeerId>() }),
  /** The leader refuses writes, or takes them again. */
  full: struct({ isFull: bool }),
  /**
   * Closes the log for good. The sender may still read it, even if another device sealed it first.
   */
  seal: struct({}),
  /** Revokes a device's access, or restores it. */
  dismiss: struct({ device: id<PeerId>(), isRemoved: bool }),
}

const log = struct({
  id: id<PeerId>(),
  votes: bool,
  term: varint<Term>(),
  base: point,
  last: point,
  snapshot: id(),
  snapshotBytes: varint(),
  entryBytes: varint(),
  terms: varint(),
})
const tombstone = struct({ why: oneOf('removed', 'expired', 'deleted'), log: id<PeerId>(), lastIndex: varint() })

const answers = {
  /** The manifest comes once for each snapshot. */
  state: struct({
    log: optional(log),
    manifest: optional(manifest),
    tombstone: optional(tombstone),
    leader: optional(id<PeerId>()),
    allowedBytes: varint(),
    reserveBytes: varint(),
    isFull: bool,
  }),
  /** Without `prev`, the log has neither of the two entries. */
  pulled: struct({
    serial: varint(),
    prev: optional(point),
    entries: list(struct({ term: varint<Term>(), data: bytes() }), 4096),
  }),
  raft: struct({ message }),
  ping: struct({}),
  /** A large message of the device is arriving. */
  alive: struct({}),
  /** How many chunks of the upload are durable. */
  stored: struct({ snapshot: id(), chunks: varint() }),
  declined: struct({ snapshot: id(), why: oneOf('later', 'outdated', 'quota', 'limit'), message: text }),
  chunk,
  /** The witness takes nothing more on this pipe. */
  refused: struct({ code: oneOf('FORBIDDEN', 'UNAUTHORIZED', 'VERSION_MISMATCH', 'QUOTA'), message: text }),
  /** Answers `seal` and `dismiss`. */
  revocation: struct({ sealedBy: optional(id<PeerId>()), removed: list(id<PeerId>(), removedDevicesMax) }),
}

type MessageOf<Table> = { [T in keyof Table]: { readonly type: T } & ValueOf<Table[T]> }[keyof Table]
export type Request<T = string> = Extract<MessageOf<typeof requests>, { type: T }>
export type Answer<T = string> = Extract<MessageOf<typeof answers>, { type: T }>
export type LogSummary = ValueOf<typeof log>
export type Tombstone = ValueOf<typeof tombstone>

export interface Codec<M> {
  encode(message: M): Uint8Array
  decode(bytes: Uint8Array): M | undefined
}

function codecOf<M extends { readonly type: string }>(table: Record<string, Field<object>>): Codec<M> {
  const types = Object.keys(table)
  return {
    encode(message) {
      const writer = new ByteWriter().u8(types.indexOf(message.type) + 1)
      table[message.type]!.write(writer, message)
      return writer.finish()
    },
    decode(bytes) {
      const reader = new ByteReader(bytes)
      const type = types[reader.u8() - 1]
      const fields = type && table[type]!.read(reader)
      return fields && reader.done() ? ({ type, ...fields } as M) : undefined
    },
  }
}

export const requestCodec = codecOf<Request>(requests)
export const answerCodec = codecOf<Answer>(answers)
