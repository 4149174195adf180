/**
 * Compresses the writes and snapshots that cross one link between peers. A write travels as a delta
 * over *bases*: older values that the sender guesses the receiver has. A wrong guess counts as a
 * lost message, which Raft and the clients send again.
 *
 * The receiver is in one of these states, until the link is `closed`:
 *
 *   open      Messages are unpacked and delivered as they arrive.
 *   reading   A base is being read from the store. Later writes wait behind that message.
 *   dropping  A base was missing, and the sender was told so (`missed`). Writes are dropped until
 *             the sender confirms (`resumed`).
 *
 *   open --> reading --> open        reading --> dropping --> open
 *
 * PACK1  Writes keep their order. They wait while a base is read. After a miss, all writes are
 *       dropped until the sender has begun again.
 */

import { crc32c } from '../../../base/checksum.ts'
import { RowDecoder, RowEncoder } from '../../../base/compression/rows.ts'
import type { Zlib } from '../../../base/compression/zlib.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, GroupId, PeerId } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { isPartKey } from '../../raft-group/part-tag.ts'
import { decodeBody, type Write } from '../../raft-group/state-machine/command.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import { decodePeerMessage, type LinkMessage, type PackingMessage, type PeerMessage } from '../network/wire.ts'
import { basesOf, longPuts, partsIn, readValues, type Values, valueIn, writesIn } from './bases.ts'
import { type Base, openPacked, pack, unpack } from './packed.ts'
import { packPiece, unpackPiece } from './packed-piece.ts'
import type { RecentValues } from './recent-values.ts'

/** `near`: in a local network, where only the delta of a large value saves time. */
export type Distance = 'near' | 'far'

const nearBytesMin = 16 * 1024
/** Larger messages take the bulk lane, so that heartbeats do not wait behind them. */
export const consensusBytesMax = 1024 * 1024

export interface PackedLinkDeps {
  readonly peer: PeerId
  readonly cluster: ClusterId
  readonly recent: RecentValues
  readonly zlib?: Zlib | undefined
  engineOf(group: GroupId): Pick<GroupEngine, 'read' | 'peek' | 'applied'> | undefined
  send(message: PackingMessage): void
  deliver(message: PeerMessage): void
  /** The other side has dropped the writes that were on their way. */
  onDropped(): void
  onMalformed(error: HarmonyError): void
  guarded(run: () => void): void
}

type Missed = Extract<PackingMessage, { type: 'missed' }>

type Receiver =
  | { readonly type: 'open' | 'closed' }
  | { readonly type: 'reading'; readonly behind: LinkMessage[] }
  | { readonly type: 'dropping'; readonly missed: Missed }

export class PackedLink {
  readonly deps: PackedLinkDeps
  private receiver: Receiver = { type: 'open' }
  private ownMisses = 0
  /** The last miss of the other side, and the keys whose stored values it lacks. */
  private other = { round: 0, lacks: new Set<string>() }

  constructor(deps: PackedLinkDeps) {
    this.deps = deps
  }

  /** @param bytes The encoded message. Undefined: it travels as it is. */
  pack(message: PeerMessage, bytes: Uint8Array, distance: Distance): PackingMessage | undefined {
    const { zlib } = this.deps
    if (message.type === 'snapshotPiece' && distance === 'far')
      return { type: 'packedPiece', group: message.group, data: packPiece(message.piece, new RowEncoder(), zlib) }
    if (!carriesWrites(message)) return undefined
    const writes = writesOf(message)
    const puts = longPuts(writes)
    if (distance === 'near' && puts.every(({ value }) => value.length < nearBytesMin)) return undefined
    const inMessage = new Set(puts.map(({ key }) => keyText(key)))
    const isThere = (key: string): boolean => !inMessage.has(key) && !this.other.lacks.has(key)
    const parts = writes.flatMap(partsIn).filter(({ key }) => isThere(keyText(key)))
    const data = pack(bytes, [...parts, ...this.formerValues(message, puts)], zlib)
    // A large message takes the bulk lane. A later, smaller delta over its values would overtake
    // it, and miss its base at each attempt. So they are not remembered as bases for this link.
    const isOvertaken = message.type === 'forward' && bytes.length > consensusBytesMax
    this.remember(puts, isOvertaken ? '' : this.deps.peer)
    return { type: 'packed', group: message.group, data }
  }

  /**
   * The likely bases of these puts. Only values in memory are used: one that is being edited was
   * read a moment ago.
   */
  private formerValues(message: Carrier, puts: readonly Base[]): Base[] {
    const { recent, peer, engineOf } = this.deps
    const engine = engineOf(message.group)
    const isAhead = message.type === 'raft' && (engine?.applied ?? 0) > message.message.prevIndex
    const stored = (key: Uint8Array): Uint8Array | undefined =>
      isAhead || this.other.lacks.has(keyText(key)) ? undefined : engine?.peek(view => valueIn(view, key))?.value
    const keys = puts.map(({ key }) => key)
    return basesOf(
      keys,
      keys.map(key => recent.lastOn(peer, key) ?? stored(key)),
    )
  }

  receive(message: LinkMessage): void {
    const { deps, receiver } = this
    if (receiver.type === 'closed') return
    const isOrdered = message.type === 'packed' || carriesWrites(message)
    if (receiver.type === 'reading' && (isOrdered || message.type !== 'raft')) return void receiver.behind.push(message)
    // Repeats `missed`, because a partition may have dropped the first one.
    if (receiver.type === 'dropping' && isOrdered) return deps.send(receiver.missed)
    switch (message.type) {
      case 'packed':
        return this.unpack(message.group, message.data)
      case 'packedPiece': {
        const piece = unpackPiece(message.data, new RowDecoder(), deps.zlib)
        return piece ? deps.deliver({ type: 'snapshotPiece', group: message.group, piece }) : this.malformed()
      }
      case 'missed':
        return this.beginAgain(message)
      case 'resumed':
        if (message.round === this.ownMisses) this.receiver = { type: 'open' }
        return
      default:
        return deps.deliver(message)
    }
  }

  close(): void {
    this.receiver = { type: 'closed' }
    this.deps.recent.forget(this.deps.peer)
  }

  private beginAgain({ round, keys }: Missed): void {
    const { deps } = this
    deps.send({ type: 'resumed', round })
    if (round === this.other.round) return
    // The same message may miss another base the next time, so the list grows for a while.
    const before = this.other.lacks.size < 2 ** 16 ? this.other.lacks : []
    this.other = { round, lacks: new Set([...before, ...keys.map(keyText)]) }
    deps.recent.forget(deps.peer)
    deps.onDropped()
  }

  private unpack(group: GroupId, data: Uint8Array): void {
    const { recent, engineOf, zlib } = this.deps
    const opened = openPacked(data, zlib)
    const engine = engineOf(group)
    if (opened === undefined) return this.malformed()
    const { names } = opened
    const values = names.map(name => recent.find(name))
    const unknown = names.flatMap((name, at) => (values[at] === undefined ? [{ ...name, at }] : []))
    const reading: Receiver = { type: 'reading', behind: [] }
    const end = (stored: Values): void => {
      if (this.receiver !== reading) return
      this.receiver = { type: 'open' }
      for (const [i, { at, crc }] of unknown.entries())
        if (stored[i] && crc32c(stored[i]) === crc) values[at] = stored[i]
      const bytes = unpack(opened, values)
      const missing = names.filter((_, at) => values[at] === undefined)
      if (bytes !== undefined || names.length === 0) this.take(bytes)
      else this.miss((missing.length > 0 ? missing : names).map(({ key }) => key))
      for (const next of reading.behind) this.receive(next)
    }
    this.receiver = reading
    if (engine === undefined) end([])
    else
      readValues(
        engine,
        unknown.map(({ key }) => key),
        stored => this.deps.guarded(() => end(stored)),
      )
  }

  private take(bytes: Uint8Array | undefined): void {
    const decoded = bytes && decodePeerMessage(bytes)
    if (!decoded?.ok || !carriesWrites(decoded.value.message)) return this.malformed()
    this.remember(longPuts(writesOf(decoded.value.message)))
    this.deps.deliver(decoded.value.message)
  }

  private miss(keys: readonly Uint8Array[]): void {
    this.receiver = { type: 'dropping', missed: { type: 'missed', round: ++this.ownMisses, keys } }
    this.deps.send(this.receiver.missed)
  }

  private remember(puts: readonly Base[], link: string = this.deps.peer): void {
    for (const put of puts) this.deps.recent.add(put, link)
  }

  private malformed(): void {
    this.deps.onMalformed(
      new HarmonyError('CORRUPT', 'a peer sent a compressed message that is malformed or too large'),
    )
  }
}

/**
 * Splits an append after each part of an upload, because a follower stores only whole messages.
 * Undefined if there is nothing to split.
 */
export function splitAtParts(sent: PeerMessage): PeerMessage[] | undefined {
  if (sent.type !== 'raft' || sent.message.type !== 'append') return undefined
  const { message } = sent
  const { entries } = message
  const ends = entries.flatMap((entry, at) =>
    at === entries.length - 1 || writesIn(entry).some(({ ops: [op] }) => op && isPartKey(op.key)) ? at + 1 : [],
  )
  if (ends.length < 2) return undefined
  return ends.map((end, at) => {
    const start = ends[at - 1] ?? 0
    const { index: prevIndex = message.prevIndex, term: prevTerm = message.prevTerm } = entries[start - 1] ?? {}
    return { ...sent, message: { ...message, prevIndex, prevTerm, entries: entries.slice(start, end) } }
  })
}

type Carrier = PeerMessage & ({ type: 'forward' } | { type: 'raft'; message: { type: 'append' } })

const carriesWrites = (sent: LinkMessage): sent is Carrier =>
  sent.type === 'forward' || (sent.type === 'raft' && sent.message.type === 'append')

function writesOf(sent: Carrier): readonly Write[] {
  if (sent.type === 'raft') return sent.message.entries.flatMap(writesIn)
  const decoded = decodeBody(sent.body)
  return decoded.ok && decoded.value.type === 'writes' ? decoded.value.writes : []
}
