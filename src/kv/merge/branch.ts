/**
 * The histories that a three-way merge compares, as pure functions. As in Git, the merge needs the
 * point at which a device's history, its branch, has diverged from the room's. Rows from before
 * that point are unchanged, and later ones are the device's edits.
 *
 * A history is a list of epochs. An epoch is the range of versions that one leader has committed,
 * and has an id of its own. Two histories that share an epoch are equal until it ends in one of
 * them:
 *
 *   device   A 1…40   B 41…57
 *   room     A 1…40   B 41…50   C 51…90      the fork point is version 50
 *
 * The encoding:
 *
 *   branches   varint count, each: text id | bool is whole | varint count | history…
 *   history    varint count, each: text epoch | varint first version | varint last version
 */
import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { partitionPoint } from '../../base/search.ts'
import { epochAt } from '../../engine/raft-group/state-machine/epochs.ts'

/** Names one commit. A version alone does not, because diverged histories use the same numbers. */
export interface Provenance {
  readonly at: number
  /** Empty if it is unknown. */
  readonly epoch: string
}

interface Span {
  readonly id: string
  readonly first: number
  readonly last: number
}

/** Some epochs, the oldest first. */
export type History = readonly Span[]

/** The state that a device brings to a merge. */
export interface Branch {
  readonly id: string
  /** The branch's own history, and the histories that were merged into it. */
  readonly histories: readonly History[]
  /** The device has all rows of these histories, so a missing row was deleted. */
  readonly isWhole: boolean
}

/** A branch, compared with one space of the room. */
export interface Divergence extends Branch {
  readonly space: Uint8Array
  /** For each history, the last version that the room provably shares with it. */
  readonly shared: readonly number[]
  /** False at a host of 0.4, which does not store the metadata rows of `notes.ts`. */
  readonly hasNotes: boolean
}

export const historyUpTo = (epochs: readonly (Omit<Span, 'last'> & Partial<Span>)[], version: number): History =>
  epochs
    .map(({ id, first, last }, at) => {
      const end = last ?? (epochs[at + 1]?.first ?? version + 1) - 1
      return { id, first, last: Math.min(end, version) }
    })
    .filter(({ first }) => first <= version)

export const commitIn = (history: History, at: number): Provenance => ({
  at,
  epoch: history[partitionPoint(history, ({ last }) => last < at)]?.id ?? '',
})

/** The last version that both provably have; 0 if there is none. */
export function forkPoint(one: History, other: History): number {
  const ends = new Map(other.map(({ id, first, last }) => [`${id} ${first}`, last]))
  return Math.max(0, ...one.map(({ id, first, last }) => Math.min(last, ends.get(`${id} ${first}`) ?? 0)))
}

/**
 * Whether a room lacks the last commit of this history. An epoch that either side does not know
 * proves nothing (FORK1).
 * @param latest The room's newest version.
 */
export function lacksEndOf(history: History, epochs: readonly Omit<Span, 'last'>[], latest: number): boolean {
  const end = history.at(-1)
  if (end === undefined) return false
  const epoch = epochAt(epochs, end.last)
  return end.last > latest || (epoch !== undefined && epoch.id !== end.id)
}

const contains = (history: History, { at, epoch }: Provenance): boolean =>
  history.some(({ id, last }) => id === epoch && at <= last)

export const isInBranch = ({ histories }: Branch, commit: Provenance | undefined): boolean =>
  commit !== undefined && histories.some(history => contains(history, commit))

/** Whether this commit of the device is from before the fork. */
export const isShared = ({ histories, shared }: Divergence, commit: Provenance | undefined): boolean =>
  commit !== undefined && histories.some((history, n) => commit.at <= shared[n]! && contains(history, commit))

export function writeBranches(writer: ByteWriter, branches: readonly Branch[]): ByteWriter {
  writer.varint(branches.length)
  for (const { id, isWhole, histories } of branches) {
    writer.text(id).bool(isWhole).varint(histories.length)
    for (const history of histories) {
      writer.varint(history.length)
      for (const span of history) writer.text(span.id).varint(span.first).varint(span.last)
    }
  }
  return writer
}

/** Never throws. Returns no branches if the bytes are malformed. */
export function readBranches(reader: ByteReader): readonly Branch[] {
  const many = <T>(read: () => T): T[] => Array.from({ length: reader.count(1) }, read)
  const history = (): History => many(() => ({ id: reader.text(), first: reader.varint(), last: reader.varint() }))
  const branches = many(() => ({ id: reader.text(), isWhole: reader.bool(), histories: many(history) }))
  return reader.failed ? [] : branches
}
