/**
 * The wire format of presence, which tells each browser tab which others are online, and what
 * *state* (a cursor, say) each has published. Each peer has a *hub* that relays this (`hub.ts`). A
 * tab publishes with `say`, and long-polls with `listen`. It gets *news*: changed states, tabs that
 * are gone, and messages. *Whole* news replace all that the receiver had. A hub's *interest* says
 * whose news it wants.
 *
 * States, the data of messages, and `who` (the identity behind a tab) are encoded values, which
 * only tabs decode.
 *
 *   news     = bool whole | varint count | entry… | varint count | { id128 tab | u8 absence }…
 *              | varint count | message…
 *   entry    = origin | bytes state
 *   message  = origin | text name | bytes data (empty: none)
 *   origin   = id128 tab | varint serial | u8 hops | bytes who
 *
 * From a tab to its hub. Only `listen` has bytes in its answer: bytes who | news.
 *
 *   1 say     varint serial of the state (0: no news) | bytes state (empty: none) | varint count
 *             | { varint serial | text name | bytes data }… | bool the tab leaves
 *   2 listen  varint number | varint number of the last one whose answer the tab has
 *
 * No bytes at all mean `lost`. The tab's link sends that when it ends.
 *
 * Between the hubs of two peers:
 *
 *   frame    = varint sent | varint heard | bool broken | bool asks
 *              | bool has interest | [interest] | bool has news | [news]
 *   interest = bool wants | bool has tabs | [varint count | id128 peer…]
 *
 * Decoding never throws, and copies what a hub keeps.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { copyBytes } from '../../base/bytes.ts'
import { messagesBurst, nameLengthMax, presenceBytesMax, whoBytesMax } from './limits.ts'

export interface Origin {
  readonly id: string
  /** Counted by the tab, so it also orders what has come over different hubs. */
  readonly serial: number
  /** How many links between peers it has crossed. */
  readonly hops: number
  readonly who: Uint8Array
}

export interface Entry extends Origin {
  readonly state: Uint8Array
}

export interface OwnMessage {
  readonly serial: number
  readonly name: string
  readonly data: Uint8Array
}

export type Message = Origin & OwnMessage

/**
 * `left`: the tab has closed, or was removed. `lost`: its connection has ended. `silent`: it has
 * stopped answering. The position in this list is the number on the wire.
 */
const absences = ['left', 'lost', 'silent'] as const
export type Absence = (typeof absences)[number]

export interface Gone {
  readonly id: string
  readonly why: Absence
}

export interface News {
  /** All entries that the receiver had before count as lost. */
  readonly isWhole: boolean
  readonly entries: readonly Entry[]
  readonly gone: readonly Gone[]
  readonly messages: readonly Message[]
}

export interface Say {
  readonly type: 'say'
  readonly serial: number
  readonly state: Uint8Array
  readonly messages: readonly OwnMessage[]
  readonly leaves: boolean
}

export type TabRequest =
  Say | { readonly type: 'listen'; readonly number: number; readonly after: number } | { readonly type: 'lost' }

/** The answer to `listen`. */
export interface Heard {
  /** The identity under which others see this tab. Empty unless the news are whole. */
  readonly who: Uint8Array
  readonly news: News
}

export interface Interest {
  /** The sender wants to hear of the receiver's own tabs. */
  readonly wants: boolean
  /** Defined if the sender has tabs. It wants to hear of the tabs of all peers but these. */
  readonly links: readonly string[] | undefined
}

export interface Frame {
  /** How many frames with news the sender has sent, with this one. */
  readonly sent: number
  /** `sent` of the last frame that the sender has received. */
  readonly heard: number
  /** The sender has missed news, or has given them up. It needs whole ones. */
  readonly isBroken: boolean
  /** The receiver has to answer. */
  readonly asks: boolean
  /** Only together with news. */
  readonly interest: Interest | undefined
  readonly news: News | undefined
}

export const noBytes = new Uint8Array(0)
export const noNews: News = { isWhole: false, entries: [], gone: [], messages: [] }
/** A tab has a route to each peer of its room with at most one peer between. */
const hopsMax = 2
const requestTypes = ['say', 'listen'] as const

export function encodeTabRequest(request: TabRequest): Uint8Array {
  if (request.type === 'lost') return noBytes
  const writer = new ByteWriter(128).u8(requestTypes.indexOf(request.type) + 1)
  if (request.type === 'listen') writer.varint(request.number).varint(request.after)
  if (request.type === 'say') {
    writer.varint(request.serial).bytes(request.state).varint(request.messages.length)
    for (const { serial, name, data } of request.messages) writer.varint(serial).text(name).bytes(data)
    writer.bool(request.leaves)
  }
  return writer.finish()
}

export const decodeTabRequest = (bytes: Uint8Array): TabRequest | undefined =>
  decoded(bytes, (reader): TabRequest | undefined => {
    if (bytes.length === 0) return { type: 'lost' }
    const type = requestTypes[reader.u8() - 1]
    if (type === 'listen') return { type, number: reader.varint(), after: reader.varint() }
    if (type !== 'say') return undefined
    return {
      type,
      serial: reader.varint(),
      state: readData(reader),
      messages: readMany(reader, 3, () => ({ serial: reader.varint(), ...readContent(reader) }), messagesBurst),
      leaves: reader.bool(),
    }
  })

export const encodeHeard = ({ who, news }: Heard): Uint8Array => writeNews(new ByteWriter().bytes(who), news).finish()

export const decodeHeard = (bytes: Uint8Array): Heard | undefined =>
  decoded(bytes, reader => ({ who: copyBytes(reader.bytes(whoBytesMax)), news: readNews(reader) }))

export function encodeFrame({ sent, heard, isBroken, asks, interest, news }: Frame): Uint8Array {
  const writer = new ByteWriter().varint(sent).varint(heard).bool(isBroken).bool(asks)
  writer.bool(interest !== undefined)
  if (interest !== undefined) writer.bool(interest.wants).bool(interest.links !== undefined)
  if (interest?.links !== undefined) writer.varint(interest.links.length)
  for (const peer of interest?.links ?? []) writer.id128(peer)
  writer.bool(news !== undefined)
  return (news === undefined ? writer : writeNews(writer, news)).finish()
}

export const decodeFrame = (bytes: Uint8Array): Frame | undefined =>
  decoded(bytes, reader => ({
    sent: reader.varint(),
    heard: reader.varint(),
    isBroken: reader.bool(),
    asks: reader.bool(),
    interest: reader.bool()
      ? { wants: reader.bool(), links: reader.bool() ? readMany(reader, 16, () => reader.id128()) : undefined }
      : undefined,
    news: reader.bool() ? readNews(reader) : undefined,
  }))

function writeNews(writer: ByteWriter, { isWhole, entries, gone, messages }: News): ByteWriter {
  const origin = ({ id, serial, hops, who }: Origin): ByteWriter => writer.id128(id).varint(serial).u8(hops).bytes(who)
  writer.bool(isWhole).varint(entries.length)
  for (const entry of entries) origin(entry).bytes(entry.state)
  writer.varint(gone.length)
  for (const { id, why } of gone) writer.id128(id).u8(absences.indexOf(why))
  writer.varint(messages.length)
  for (const message of messages) origin(message).text(message.name).bytes(message.data)
  return writer
}

const readNews = (reader: ByteReader): News => ({
  isWhole: reader.bool(),
  entries: readMany(reader, 20, () => ({ ...readOrigin(reader), state: readData(reader) })),
  gone: readMany(reader, 17, () => ({ id: reader.id128(), why: readAbsence(reader) })),
  messages: readMany(reader, 21, () => ({ ...readOrigin(reader), ...readContent(reader) })),
})

function readOrigin(reader: ByteReader): Origin {
  const [id, serial, hops] = [reader.id128(), reader.varint(), reader.u8()]
  if (hops > hopsMax) reader.fail()
  return { id, serial, hops, who: copyBytes(reader.bytes(whoBytesMax)) }
}

function readAbsence(reader: ByteReader): Absence {
  const why = absences[reader.u8()]
  if (why === undefined) reader.fail()
  return why ?? 'lost'
}

const readData = (reader: ByteReader): Uint8Array => copyBytes(reader.bytes(presenceBytesMax))

const readContent = (reader: ByteReader) => ({ name: reader.text(3 * nameLengthMax), data: readData(reader) })

function readMany<T>(reader: ByteReader, bytesMin: number, read: () => T, countMax = Number.POSITIVE_INFINITY): T[] {
  const length = reader.count(bytesMin)
  if (length > countMax) reader.fail()
  return reader.failed ? [] : Array.from({ length }, read)
}

function decoded<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): T | undefined {
  const reader = new ByteReader(bytes)
  const value = read(reader)
  return reader.done() ? value : undefined
}
