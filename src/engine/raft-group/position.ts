/**
 * Detects a *fork*: a replica has applied entries that are not in its leader's history. Raft rules
 * that out, and takes two entries with the same index and term for equal. But that no longer holds
 * once a voter was restored from an old copy of its files. So a replica compares its *position*
 * with the leader's: the last applied entry, its timestamp, and the epochs up to it
 * (`state-machine/epochs.ts`).
 *
 * FORK1  Only a contradiction is a fork. What a replica does not know proves nothing.
 *
 *   leader's position = varint index | varint term | varint timestamp | varint leader's term
 *                       | varint commit | varint last index | varint voters | bool isAbridged
 *                       | epochs
 */
import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { type Index, index, type Term, type Timestamp, term, timestamp } from '../../base/ids.ts'
import { type Epoch, epochAt, readEpochs, writeEpochs } from './state-machine/epochs.ts'

/** The last applied entry, with the timestamp and the epochs of the state after it. */
export interface Position {
  readonly index: Index
  readonly term: Term
  readonly at: Timestamp
  readonly epochs: readonly Epoch[]
}

export interface LeaderPosition extends Position {
  readonly leadsIn: Term
  readonly commit: Index
  readonly lastIndex: Index
  readonly voters: number
  /** The leader knows older epochs than these. */
  readonly isAbridged: boolean
}

/**
 * Whether the leader lacks an entry that this replica has applied.
 * @param own The replica's position. The replica must know no later term than the leader's, and
 *   must have accepted nothing that the leader sent after `leader`.
 */
export function contradicts(own: Position, leader: LeaderPosition): boolean {
  // A leader has every committed entry, and has itself committed those of its term.
  if (own.index > (own.term === leader.leadsIn ? leader.commit : leader.lastIndex)) return true
  return !shareHistory(own, leader)
}

export const shareHistory = (one: Position, other: Position): boolean => fits(one, other) && fits(other, one)

/** Along one history, indexes, terms and timestamps rise together, and every epoch has one id. */
function fits(one: Position, other: Position): boolean {
  if (one.index <= other.index && (one.term > other.term || one.at > other.at)) return false
  const ids = new Set(other.epochs.map(({ id }) => id))
  const knownFrom = other.epochs[0]?.index ?? Number.POSITIVE_INFINITY
  return one.epochs.every(epoch => {
    if (epoch.index > other.index) return epoch.first > other.at && epoch.term >= other.term
    return epoch.first <= other.at && epoch.term <= other.term && (epoch.index < knownFrom || ids.has(epoch.id))
  })
}

/** Whether the leader provably has all commands of this replica, whatever other entries differ. */
export function hasAllCommands(leader: Position, own: Position): boolean {
  const epoch = epochAt(leader.epochs, own.at)
  return own.at <= leader.at && epoch !== undefined && epoch.id === own.epochs.at(-1)?.id
}

export function writePosition(writer: ByteWriter, position: LeaderPosition): void {
  writer.varint(position.index).varint(position.term).varint(position.at).varint(position.leadsIn)
  writer.varint(position.commit).varint(position.lastIndex).varint(position.voters).bool(position.isAbridged)
  writeEpochs(writer, position.epochs)
}

/** Never throws: any error fails the reader. */
export const readPosition = (reader: ByteReader): LeaderPosition => ({
  index: index(reader.varint()),
  term: term(reader.varint()),
  at: timestamp(reader.varint()),
  leadsIn: term(reader.varint()),
  commit: index(reader.varint()),
  lastIndex: index(reader.varint()),
  voters: reader.varint(),
  isAbridged: reader.bool(),
  epochs: readEpochs(reader),
})
