/**
 * Deletes the old rows of idempotency keys in one space (`kv/rows/result-rows.ts`).
 *
 * ONCE5  A key stays while it is younger than a day, or among the newest 65,536. The log decides
 *        which those are. So a wrong clock cannot remove them, and an app may repeat a key such as
 *        'seed-1' at each start.
 * ONCE6  Under a size limit, the keys beyond those 65,536 take at most a quarter of it. The oldest
 *        go first. All keys take at most three quarters, or a small room would be full for good.
 *        The state machine still knows the newest ones that go for this reason (ONCE4).
 * ONCE7  The newest 8 MiB of results stay, but at most an eighth of a size limit. Older rows lose
 *        theirs, unless it is tiny. The writes of a host's users have such a budget of their own.
 *        The ids of documents stay, unless they are too many for a size limit.
 *
 * The rows are sorted by their keys, and an index by age would double the cost of each call. So one
 * pass finds the ranks below which rows may go, and another removes them.
 */
import type { ByteRange } from '../../../base/bytes.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { idempotencyKeysMax } from '../../../engine/raft-group/state-machine/sessions.ts'
import { headBytes } from '../../../engine/raft-group/versioned.ts'
import { timeoutMsDefault } from '../../options/options.ts'
import { EntryReader } from '../../ports/entries.ts'
import { isFullRoom } from '../../ports/full-room.ts'
import { pagesOf } from '../../ports/pages.ts'
import type { CoreOp, Data } from '../../ports/ports.ts'
import { isOfWrite, withoutGuestResult } from '../../rows/guest-result-rows.ts'
import { Newest } from '../../rows/newest.ts'
import {
  type CallRecord,
  decodeRecord,
  encodeRecord,
  guestResultRows,
  idsBytesMin,
  keyedResultRows,
  rankOf,
  withoutResult,
} from '../../rows/result-rows.ts'

export interface Retention {
  /** How many keys stay however old they are. */
  readonly keys: number
  readonly seconds: number
  readonly resultBytes: number
  /** What the other keys may take. */
  readonly furtherBytes: number
  readonly allBytes: number
  /** What the ids in one row may take, once its result has gone. */
  readonly idsBytes: number
}

/** @param limitBytes The size limit of the room, or Infinity. */
export const retentionUnder = (limitBytes: number): Retention => ({
  keys: idempotencyKeysMax,
  seconds: 24 * 60 * 60,
  resultBytes: Math.min(8 * 1024 * 1024, limitBytes / 8),
  // The rest of the quarter is for the rows that come between two sweeps.
  furtherBytes: limitBytes / 5,
  allBytes: (limitBytes * 3) / 4,
  idsBytes: Math.max(idsBytesMin, limitBytes / 4 / idempotencyKeysMax),
})

export interface Swept {
  /** The size of the rows before the sweep. */
  readonly bytes: number
  /** How many keys have gone for a size limit (ONCE6). */
  readonly early: number
}

/** A value of up to this size has at most a tiny result. */
const tinyValueBytes = 128
const rowsAtOnce = 1000
/** For ONCE6, about this many rows stand for all, so that memory does not grow with the limit. */
const samplesMax = 65_536

const valueBytesOf = ({ valueFrom, valueTo }: EntryReader): number => valueTo - valueFrom
const bytesOf = (row: EntryReader, valueBytes = valueBytesOf(row)): number =>
  row.keyTo - row.keyFrom + valueBytes + headBytes
const mayHaveResult = (row: EntryReader): boolean => valueBytesOf(row) > tinyValueBytes
const recordAt = ({ bytes, valueFrom, valueTo }: EntryReader) => decodeRecord(bytes, valueFrom, valueTo)

/** @throws As a local read and a write. A row that has changed meanwhile gives CONFLICT. */
export async function sweepKeys(core: Data, kept: Retention): Promise<Swept> {
  const { bytes, early } = await sweepOwnKeys(core, kept)
  return { bytes: bytes + (await sweepGuestResults(core, kept)), early }
}

async function sweepOwnKeys(core: Data, kept: Retention): Promise<Swept> {
  const changes = new Changes(core)
  const oldBefore = core.clock.wall() / 1000 - kept.seconds
  const [keys, results] = [new Newest(kept.keys), new Newest(kept.resultBytes)]
  /** Undefined if the row has nothing to lose. */
  const shortened = (row: EntryReader, record: CallRecord): Uint8Array | undefined => {
    if (!mayHaveResult(row)) return undefined
    const value = encodeRecord({ ...withoutResult(record, kept.idsBytes), at: record.at ?? row.timestamp() })
    return value.length < valueBytesOf(row) ? value : undefined
  }
  let [count, bytes, oldestRank] = [0, 0, Number.POSITIVE_INFINITY]
  await eachRow(core, keyedResultRows, row => {
    const record = recordAt(row)
    const rank = rankOf(record, row.timestamp())
    count++
    bytes += bytesOf(row)
    keys.add(rank, 1)
    if (shortened(row, record) !== undefined) results.add(rank, valueBytesOf(row))
    if (record.time < oldBefore) oldestRank = Math.min(oldestRank, rank)
  })
  const [keysFrom, resultsFrom] = [keys.lowestRank, results.lowestRank]
  const valueAfter = (row: EntryReader, record: CallRecord, rank: number) =>
    rank < resultsFrom ? shortened(row, record) : undefined
  /** ONCE6. The rank from which the rows below `end` fit. 0 if all do. */
  const lowestThatFits = async (end: number, bytesMax: number): Promise<number> => {
    if (end === 0 || bytes <= bytesMax) return 0
    const stride = Math.ceil(count / samplesMax)
    const fitting = new Newest(bytesMax)
    let [seen, weight] = [0, 0]
    await eachRow(core, keyedResultRows, row => {
      const record = recordAt(row)
      const rank = rankOf(record, row.timestamp())
      if (rank >= end) return
      // A sample has the weight of the rows before it, so that a few large ones are not missed.
      weight += bytesOf(row, valueAfter(row, record, rank)?.length)
      if (++seen % stride !== 0) return
      fitting.add(rank, weight)
      weight = 0
    })
    return fitting.lowestRank
  }
  const fitsFrom = Math.max(
    await lowestThatFits(keysFrom, kept.furtherBytes),
    await lowestThatFits(Number.POSITIVE_INFINITY, kept.allBytes),
  )
  let early = 0
  if (oldestRank >= keysFrom && fitsFrom === 0 && resultsFrom === 0) return { bytes, early }
  await changes.make(keyedResultRows, row => {
    const record = recordAt(row)
    const rank = rankOf(record, row.timestamp())
    if (rank < keysFrom && record.time < oldBefore) return null
    if (rank >= fitsFrom) return valueAfter(row, record, rank)
    early++
    return null
  })
  return { bytes, early }
}

/** ONCE7. Their host deletes these rows. Returns their size. */
async function sweepGuestResults(core: Data, kept: Retention): Promise<number> {
  const changes = new Changes(core)
  const results = new Newest(kept.resultBytes)
  const shortened = (row: EntryReader) => {
    const short = mayHaveResult(row) && isOfWrite(row.key()) ? withoutGuestResult(row, kept.idsBytes) : undefined
    return short !== undefined && short.value.length < valueBytesOf(row) ? short : undefined
  }
  let bytes = 0
  await eachRow(core, guestResultRows, row => {
    bytes += bytesOf(row)
    const short = shortened(row)
    if (short !== undefined) results.add(short.rank, valueBytesOf(row))
  })
  const { lowestRank } = results
  if (lowestRank === 0) return bytes
  await changes.make(guestResultRows, row => {
    const short = shortened(row)
    return short !== undefined && short.rank < lowestRank ? short.value : undefined
  })
  return bytes
}

async function eachRow(
  core: Data,
  range: ByteRange,
  visit: (row: EntryReader) => void,
  afterPage?: () => Promise<void>,
) {
  for await (const page of pagesOf(core, range, rowsAtOnce, { consistency: 'local' })) {
    for (const row = new EntryReader(page); row.next();) visit(row)
    await afterPage?.()
  }
}

interface Change {
  readonly op: CoreOp
  readonly check: WriteCheck
}

/** Changes rows in large commits, in the history in which it was created. */
class Changes {
  private readonly core: Data
  private readonly lineage: string | undefined
  private readonly deletions: Change[] = []
  private readonly rewrites: Change[] = []

  constructor(core: Data) {
    this.core = core
    this.lineage = core.timeline?.()
  }

  /** @param change Returns a row's new value, `null` to delete it, or undefined to leave it. */
  async make(range: ByteRange, change: (row: EntryReader) => Uint8Array | null | undefined): Promise<void> {
    const visit = (row: EntryReader): void => {
      const value = change(row)
      if (value === undefined) return
      const check = { key: row.key(), at: row.timestamp() }
      if (value === null) this.deletions.push({ op: { type: 'delete', key: check.key }, check })
      else this.rewrites.push({ op: { type: 'put', key: check.key, value }, check })
    }
    await eachRow(this.core, range, visit, () => this.flush(rowsAtOnce))
    await this.flush(1)
  }

  private async flush(least: number): Promise<void> {
    const { deletions, rewrites } = this
    if (deletions.length >= least) await this.commit(deletions.splice(0))
    if (rewrites.length >= least) await this.commit(rewrites.splice(0))
  }

  private async commit(changes: readonly Change[]): Promise<void> {
    const [ops, checks] = [changes.map(({ op }) => op), changes.map(({ check }) => check)]
    try {
      await this.core.write({
        ops,
        checks,
        lineage: this.lineage,
        idempotencyKey: undefined,
        timeoutMs: timeoutMsDefault,
      })
    } catch (error) {
      // A full witness accepts only small commits, even if they free space.
      if (!isFullRoom(error) || ops.length < 16) throw error
      await this.commit(changes.slice(0, ops.length >> 1))
      await this.commit(changes.slice(ops.length >> 1))
    }
  }
}
