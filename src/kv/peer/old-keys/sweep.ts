/**
 * Deletes the old rows of idempotency keys in one space (`kv/rows/result-rows.ts`).
 *
 * ONCE5  A key stays while it is younger than a day, or among the newest 65,536. The log decides
 *        which those are. So a wrong clock cannot remove them, and an app may repeat a key such as
 *        'seed-1' at each start.
 * ONCE6  Under a size limit, the keys beyond those 65,536 take at most a quarter of it. The oldest
 *        go first.
 * ONCE7  The newest 8 MiB of results stay. Older rows lose theirs, unless it is tiny.
 *
 * The rows are sorted by their keys, and an index by age would double the cost of each call. So one
 * pass finds the ranks below which rows may go, and another removes them.
 */

import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { idempotencyKeysMax } from '../../../engine/raft-group/state-machine/sessions.ts'
import { headBytes } from '../../../engine/raft-group/versioned.ts'
import { timeoutMsDefault } from '../../options/options.ts'
import { EntryReader } from '../../ports/entries.ts'
import { isFullRoom } from '../../ports/full-room.ts'
import { pagesOf } from '../../ports/pages.ts'
import type { CoreOp, Data } from '../../ports/ports.ts'
import { type CallRecord, decodeRecord, encodeRecord, rankOf, resultRows } from '../../rows/result-rows.ts'
import { Newest } from './newest.ts'

export interface Retention {
  /** How many keys stay however old they are. */
  readonly keys: number
  readonly seconds: number
  readonly resultBytes: number
  /** What the other keys may take. */
  readonly furtherBytes: number
}

/** @param limitBytes The size limit of the room, or Infinity. */
export const retentionUnder = (limitBytes: number): Retention => ({
  keys: idempotencyKeysMax,
  seconds: 24 * 60 * 60,
  resultBytes: Math.min(8 * 1024 * 1024, limitBytes / 8),
  // The rest of the quarter is for the rows that come between two sweeps.
  furtherBytes: limitBytes / 5,
})

export interface Swept {
  /** The size of the rows before the sweep. */
  readonly bytes: number
  /** How many keys have gone before their day was over (ONCE6). */
  readonly early: number
}

const tinyResultBytes = 64
const rowsAtOnce = 1000
/** For ONCE6, about this many rows stand for all, so that memory does not grow with the limit. */
const samplesMax = 65_536

interface Row {
  readonly record: CallRecord
  readonly rank: number
  readonly bytes: number
}

interface Change {
  readonly op: CoreOp
  readonly check: WriteCheck
}

const resultBytesOf = ({ result }: CallRecord): number =>
  result !== undefined && result.length > tinyResultBytes ? result.length : 0

/** @throws As a local read and a write. A row that has changed meanwhile gives CONFLICT. */
export async function sweepKeys(core: Data, kept: Retention): Promise<Swept> {
  const lineage = core.timeline?.()
  const oldBefore = core.clock.wall() / 1000 - kept.seconds
  const [keys, results] = [new Newest(kept.keys), new Newest(kept.resultBytes)]
  let [count, bytes, oldestRank] = [0, 0, Number.POSITIVE_INFINITY]
  await eachRow(core, ({ record, rank, bytes: size }) => {
    count++
    bytes += size
    keys.add(rank, 1)
    if (resultBytesOf(record) > 0) results.add(rank, resultBytesOf(record))
    if (record.time < oldBefore) oldestRank = Math.min(oldestRank, rank)
  })
  const [keysFrom, resultsFrom] = [keys.lowestRank, results.lowestRank]
  const mayExceed = keysFrom > 0 && bytes > kept.furtherBytes
  const fitsFrom = mayExceed ? await lowestThatFits(core, keysFrom, kept.furtherBytes, count) : 0
  let early = 0
  if (oldestRank >= keysFrom && fitsFrom === 0 && resultsFrom === 0) return { bytes, early }

  const [deletions, rewrites]: [Change[], Change[]] = [[], []]
  const flush = async (least: number): Promise<void> => {
    if (deletions.length >= least) await commit(core, deletions.splice(0), lineage)
    // A full room takes no put, and must not keep the deletions from going on.
    if (rewrites.length >= least) await commit(core, rewrites.splice(0), lineage).catch(unlessFull)
  }
  const visit = ({ record, rank }: Row, row: EntryReader): void => {
    const isOld = record.time < oldBefore
    const goes = rank < keysFrom && (isOld || rank < fitsFrom)
    if (!goes && (rank >= resultsFrom || resultBytesOf(record) === 0)) return
    const check = { key: row.key(), at: row.timestamp() }
    if (goes && !isOld) early++
    if (goes) return void deletions.push({ op: { type: 'delete', key: check.key }, check })
    const value = encodeRecord({ ...record, result: undefined, at: record.at ?? check.at })
    rewrites.push({ op: { type: 'put', key: check.key, value }, check })
  }
  await eachRow(core, visit, () => flush(rowsAtOnce))
  await flush(1)
  return { bytes, early }
}

/** ONCE6. The rank from which the rows below `keysFrom` fit. 0 if all do. */
async function lowestThatFits(core: Data, keysFrom: number, bytesMax: number, count: number): Promise<number> {
  const stride = Math.ceil(count / samplesMax)
  const further = new Newest(bytesMax)
  let [seen, bytes] = [0, 0]
  await eachRow(core, row => {
    if (row.rank >= keysFrom) return
    // A sample has the weight of the rows before it, so that a few large ones are not missed.
    bytes += row.bytes
    if (++seen % stride !== 0) return
    further.add(row.rank, bytes)
    bytes = 0
  })
  return further.lowestRank
}

async function eachRow(core: Data, visit: (row: Row, at: EntryReader) => void, afterPage?: () => Promise<void>) {
  for await (const page of pagesOf(core, resultRows, rowsAtOnce, { consistency: 'local' })) {
    for (const row = new EntryReader(page); row.next();) {
      const record = decodeRecord(row.bytes, row.valueFrom, row.valueTo)
      const bytes = row.keyTo - row.keyFrom + row.valueTo - row.valueFrom + headBytes
      visit({ record, rank: rankOf(record, row.timestamp()), bytes }, row)
    }
    await afterPage?.()
  }
}

async function commit(core: Data, changes: readonly Change[], lineage: string | undefined): Promise<void> {
  const [ops, checks] = [changes.map(({ op }) => op), changes.map(({ check }) => check)]
  try {
    await core.write({ ops, checks, lineage, idempotencyKey: undefined, timeoutMs: timeoutMsDefault })
  } catch (error) {
    // A full witness accepts only small deletions.
    if (!isFullRoom(error) || ops.length < 16 || ops[0]!.type === 'put') throw error
    await commit(core, changes.slice(0, ops.length >> 1), lineage)
    await commit(core, changes.slice(ops.length >> 1), lineage)
  }
}

function unlessFull(error: unknown): void {
  if (!isFullRoom(error)) throw error
}
