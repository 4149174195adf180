/**
 * Epochs tell two histories of a group apart. Raft assumes that a peer never forgets. But a voter
 * that is restored from an old copy of its files uses terms, indexes and versions a second time,
 * for other writes. So the commands of each term form an *epoch*, with an id that such a repetition
 * does not share. A version together with its epoch names one state.
 *
 * EPOCH1  An epoch begins with the first command of each term. Its id has the checksum of that
 *       entry, which has a random session and the leader's time. So an epoch needs no entry and no
 *       version of its own, and leaders of all releases begin one. So does a recovery from a lost
 *       majority.
 * EPOCH2  A replica knows the newest epochs without a gap, or none. Releases up to 0.3 leave them
 *       out of their checkpoints and snapshots.
 *
 *   epochs = varint count, each: varint term, index and timestamp, less those of the one before
 *            | u32 checksum
 */
import type { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { crc32c } from '../../../base/checksum.ts'
import { type Index, index, type Term, type Timestamp, term, timestamp } from '../../../base/ids.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { Entry } from '../../raft/types.ts'

/** The term, index and timestamp are those of its first entry. */
export interface Epoch {
  readonly term: Term
  readonly index: Index
  readonly first: Timestamp
  /** 16 hexadecimal digits: the term, and the checksum. */
  readonly id: string
}

export interface EpochTable {
  /** The oldest first. */
  readonly known: readonly Epoch[]
  /** The next command begins an epoch, because the present term has had none yet. */
  readonly isDue: boolean
}

/** About 10 KB in each checkpoint. */
export const epochsMax = 1024

const hex = (number: number): string => (number >>> 0).toString(16).padStart(8, '0')
const idOf = (of: Term, checksum: number): string => hex(of) + hex(checksum)

export const epochIdOf = (entry: Entry): string => idOf(entry.term, crc32c(entry.data))

/** The epoch of a version. Undefined if that is older than the known ones. */
export const epochAt = <E extends { readonly first: number }>(known: readonly E[], at: number): E | undefined =>
  known[partitionPoint(known, ({ first }) => first <= at) - 1]

/** Begins an epoch with this entry, the first command of its term (EPOCH1). */
export function withEpoch({ known }: EpochTable, entry: Entry, first: Timestamp): EpochTable {
  const epoch = { term: entry.term, index: entry.index, first, id: epochIdOf(entry) }
  return { known: [...known.slice(1 - epochsMax), epoch], isDue: false }
}

const origin: Epoch = { term: term(0), index: index(0), first: timestamp(0), id: '' }

export function writeEpochs(writer: ByteWriter, known: readonly Epoch[]): ByteWriter {
  writer.varint(known.length)
  let before = origin
  for (const epoch of known) {
    for (const field of ['term', 'index', 'first'] as const) writer.varint(epoch[field] - before[field])
    writer.u32(Number.parseInt(epoch.id.slice(8), 16))
    before = epoch
  }
  return writer
}

/** Never throws: any error fails the reader. */
export function readEpochs(reader: ByteReader): readonly Epoch[] {
  const after = (before: number): number => {
    const sum = before + reader.varint()
    if (!Number.isSafeInteger(sum)) reader.fail()
    return reader.failed ? 0 : sum
  }
  const count = reader.count(7)
  if (count > epochsMax) reader.fail()
  const known: Epoch[] = []
  while (known.length < count && !reader.failed) {
    const before = known.at(-1) ?? origin
    // No spread: it is slow in V8, and each wake of a room reads all epochs.
    const of = term(after(before.term))
    const at = index(after(before.index))
    known.push({ term: of, index: at, first: timestamp(after(before.first)), id: idOf(of, reader.u32()) })
  }
  return known
}
