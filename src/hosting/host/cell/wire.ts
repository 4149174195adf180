/**
 * Encodes and decodes the messages between two hosts of a cell. Decoding never throws.
 *
 *   hello, answer   the payloads of the Noise handshake (`mux-connections.ts`)
 *     hello         u8 1 | id128 run | text from ('': not known yet) | text to | end
 *     answer        u8 (1, or 2: the dialling host is too old) | id128 run | end
 *     end           u8 count | count × text address | u16 level of the build
 *   batch           frames, each: u8 type | bytes body. A host skips a type that it does not know,
 *                   and the rest of a body.
 *     1 ping        f64 the sender's clock
 *     2 pong        the same number
 *     3 data        varint receiver's channel | varint sender's channel | a message between peers
 *     4 chunk       the two channels | bool isLast | a part of a message of the bulk lane
 *     5 taken       varint bytes of chunks that have arrived
 *     6 use         id128 room | text name | u8 (0 idle, 1 recent, 2 held). The room is awake.
 *     7 peer        id128 room | varint channel | id128 peer | id128 cluster | bool isMember
 *                   | bool hasData | u16 level | u16 levelMax | varint count | count × id128 linked
 *                   | varint `featuresFor011`
 *     8 noPeer      id128 room
 *     9 closed      id128 room | text name | varint version | bool isSleep | f64 wakeAtMs
 *                   | bool isUnsent | optional: f64 sentAtMs
 *    10 versions    bool isLast | varint count | count × (id128 room | varint version)
 *    11 disk        bool hasRooms | bool hasBackup | [text address | text key | f64 keepMs]
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { clusterId, type PeerId, peerId } from '../../../base/ids.ts'
import type { Advert } from '../../../engine/mesh/types.ts'
import type { ToldSettings } from '../backup/cell-settings.ts'
import type { Use } from '../ports.ts'

/** A host of 0.11 ends the connection at a frame `peer` without these bits. */
const featuresFor011 = 8 | 64

export interface Hello {
  /** The sender's `buildLevel`. */
  readonly level: number
  /** Random for each process, so that a host notices when it has dialled itself. */
  readonly run: string
  readonly from: string
  readonly to: string
  /** The sender's list of the cell. */
  readonly addresses: readonly string[]
}

export interface Answer extends Pick<Hello, 'level' | 'run' | 'addresses'> {
  readonly isRefusal: boolean
}

/**
 * The numbers of the receiver's and the sender's *channels*, one for each room's peer
 * (`channels.ts`). A process never reuses a number.
 */
export interface Channels {
  readonly to: number
  readonly from: number
}

export interface PeerNews {
  readonly type: 'peer'
  readonly room: string
  readonly channel: number
  readonly peer: PeerId
  readonly advert: Advert
  readonly linked: readonly PeerId[]
}

const uses = ['idle', 'recent', 'held'] as const

export interface Closed {
  readonly type: 'closed'
  readonly room: string
  readonly name: string
  /** The last entry that the sender has applied. */
  readonly version: number
  /** The sender has led the room, and puts it to sleep. Otherwise it speaks for itself alone. */
  readonly isSleep: boolean
  /** When the room has work to do, by the wall clock. Infinity: never. */
  readonly wakeAtMs: number
  /** Its backup may lack commits. */
  readonly isUnsent: boolean
  /** The sender's wall clock. Undefined from 0.11. */
  readonly sentAtMs?: number
}

/** The frames about rooms and hosts, which the connection passes on to the cell. */
export type News =
  | { readonly type: 'use'; readonly room: string; readonly name: string; readonly use: Use }
  | PeerNews
  | { readonly type: 'noPeer'; readonly room: string }
  | Closed
  | { readonly type: 'versions'; readonly isLast: boolean; readonly rooms: readonly (readonly [string, number])[] }
  | { readonly type: 'disk'; readonly hasRooms: boolean; readonly backup: ToldSettings }

export type Frame =
  | News
  | { readonly type: 'ping' | 'pong'; readonly atMs: number }
  | ({ readonly type: 'data'; readonly bytes: Uint8Array } & Channels)
  | ({ readonly type: 'chunk'; readonly isLast: boolean; readonly bytes: Uint8Array } & Channels)
  | { readonly type: 'taken'; readonly bytes: number }

const types = ['ping', 'pong', 'data', 'chunk', 'taken', 'use', 'peer', 'noPeer', 'closed', 'versions', 'disk'] as const
const textBytesMax = 2048

export const encodeHello = (hello: Hello): Uint8Array =>
  writeEnd(new ByteWriter().u8(1).id128(hello.run).text(hello.from).text(hello.to), hello)

export function decodeHello(bytes: Uint8Array): Hello | undefined {
  const reader = new ByteReader(bytes, 1)
  const start = { run: reader.id128(), from: reader.text(textBytesMax), to: reader.text(textBytesMax) }
  const hello = { ...start, ...readEnd(reader) }
  return reader.failed ? undefined : hello
}

export const encodeAnswer = (answer: Answer): Uint8Array =>
  writeEnd(new ByteWriter().u8(answer.isRefusal ? 2 : 1).id128(answer.run), answer)

export function decodeAnswer(bytes: Uint8Array): Answer | undefined {
  const reader = new ByteReader(bytes)
  const answer = { isRefusal: reader.u8() !== 1, run: reader.id128(), ...readEnd(reader) }
  return reader.failed ? undefined : answer
}

type End = Pick<Hello, 'addresses' | 'level'>

function writeEnd(writer: ByteWriter, { addresses, level }: End): Uint8Array {
  writer.u8(addresses.length)
  for (const address of addresses) writer.text(address)
  return writer.u16(level).finish()
}

/** A host that tells no level gets 0, and so a clear refusal. */
function readEnd(reader: ByteReader): End {
  if (reader.remaining === 0) return { addresses: [], level: 0 }
  const addresses = Array.from({ length: reader.u8() }, () => reader.text(textBytesMax))
  return { addresses, level: reader.remaining > 0 ? reader.u16() : 0 }
}

const head = new ByteWriter()

/** Appends the frame to a batch. */
export function writeFrame(batch: ByteWriter, frame: Frame): void {
  head.reset()
  writeHead(head, frame)
  const tail = frame.type === 'data' || frame.type === 'chunk' ? frame.bytes : undefined
  batch.u8(types.indexOf(frame.type) + 1).varint(head.length + (tail?.length ?? 0))
  batch.raw(head.peek())
  if (tail !== undefined) batch.raw(tail)
}

function writeHead(writer: ByteWriter, frame: Frame): ByteWriter {
  switch (frame.type) {
    case 'ping':
    case 'pong':
      return writer.f64(frame.atMs)
    case 'data':
      return writer.varint(frame.to).varint(frame.from)
    case 'chunk':
      return writer.varint(frame.to).varint(frame.from).bool(frame.isLast)
    case 'taken':
      return writer.varint(frame.bytes)
    case 'use':
      return writer.id128(frame.room).text(frame.name).u8(uses.indexOf(frame.use))
    case 'peer': {
      const { cluster, status, hasData, level = 1, levelMax = level } = frame.advert
      writer.id128(frame.room).varint(frame.channel).id128(frame.peer).id128(cluster)
      writer.bool(status === 'member').bool(hasData)
      writer.u16(level).u16(levelMax).varint(frame.linked.length)
      for (const id of frame.linked) writer.id128(id)
      return writer.varint(featuresFor011)
    }
    case 'noPeer':
      return writer.id128(frame.room)
    case 'closed':
      writer.id128(frame.room).text(frame.name).varint(frame.version).bool(frame.isSleep)
      writer.f64(frame.wakeAtMs).bool(frame.isUnsent)
      return frame.sentAtMs === undefined ? writer : writer.f64(frame.sentAtMs)
    case 'versions':
      writer.bool(frame.isLast).varint(frame.rooms.length)
      for (const [room, version] of frame.rooms) writer.id128(room).varint(version)
      return writer
    case 'disk': {
      const { hasRooms, backup } = frame
      writer.bool(hasRooms).bool(backup !== 'none')
      return backup === 'none' ? writer : writer.text(backup.address).text(backup.key).f64(backup.keepMs)
    }
  }
}

/** Undefined: the batch is malformed. The bytes in the frames are views of it. */
export function decodeBatch(batch: Uint8Array): Frame[] | undefined {
  const reader = new ByteReader(batch)
  const frames: Frame[] = []
  while (reader.remaining > 0 && !reader.failed) {
    const type = types[reader.u8() - 1]
    const body = new ByteReader(reader.bytes())
    if (type !== undefined) frames.push(readFrame(type, body))
    if (body.failed) return undefined
  }
  return reader.failed ? undefined : frames
}

function readFrame(type: Frame['type'], reader: ByteReader): Frame {
  switch (type) {
    case 'ping':
    case 'pong':
      return { type, atMs: reader.f64() }
    case 'data':
      return { type, to: reader.varint(), from: reader.varint(), bytes: reader.rest() }
    case 'chunk':
      return { type, to: reader.varint(), from: reader.varint(), isLast: reader.bool(), bytes: reader.rest() }
    case 'taken':
      return { type, bytes: reader.varint() }
    case 'use':
      return { type, room: reader.id128(), name: reader.text(textBytesMax), use: uses[reader.u8()] ?? 'held' }
    case 'peer':
      return {
        type,
        room: reader.id128(),
        channel: reader.varint(),
        peer: peerId(reader.id128()),
        advert: {
          kind: 'node',
          server: true,
          cluster: clusterId(reader.id128()),
          status: reader.bool() ? 'member' : 'newcomer',
          hasData: reader.bool(),
          level: reader.u16(),
          levelMax: reader.u16(),
        },
        linked: Array.from({ length: reader.count(16) }, () => peerId(reader.id128())),
      }
    case 'noPeer':
      return { type, room: reader.id128() }
    case 'closed':
      return {
        type,
        room: reader.id128(),
        name: reader.text(textBytesMax),
        version: reader.varint(),
        isSleep: reader.bool(),
        wakeAtMs: reader.f64(),
        isUnsent: reader.bool(),
        ...(reader.remaining > 0 && { sentAtMs: reader.f64() }),
      }
    case 'versions':
      return {
        type,
        isLast: reader.bool(),
        rooms: Array.from({ length: reader.count(17) }, () => [reader.id128(), reader.varint()] as const),
      }
    case 'disk':
      return { type, hasRooms: reader.bool(), backup: readBackup(reader) }
  }
}

const readBackup = (reader: ByteReader): ToldSettings =>
  reader.bool()
    ? { address: reader.text(reader.remaining), key: reader.text(textBytesMax), keepMs: reader.f64() }
    : 'none'
