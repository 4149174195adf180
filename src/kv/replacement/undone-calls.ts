/**
 * Finds the undo mark (ONCE4) for an import that removes the rows of idempotency keys. The state
 * machine still knows those keys, and would skip a replay of the calls that the import has undone.
 *
 * An import's span begins at the oldest call that its file lacks. Any earlier, and it would cover
 * calls of 0.11 whose effects the file has.
 */
import { idempotencyKeysMax } from '../../engine/raft-group/state-machine/sessions.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { storeReads } from '../options/options.ts'
import { EntryReader } from '../ports/entries.ts'
import { pagesOf } from '../ports/pages.ts'
import type { CoreOp, Data } from '../ports/ports.ts'
import { Newest } from '../rows/newest.ts'
import { nextRow } from '../rows/own-row.ts'
import { decodeRecord, isResultRow, keyedResultRows, rankOf, undoMarkAfter, undoMarkRow } from '../rows/result-rows.ts'

/** Only the calls that the state machine knows matter. Merged rows may stand between them. */
const callsMax = 2 * idempotencyKeysMax

/** The calls of one space that an import undoes. */
export class UndoneCalls {
  private readonly core: Data
  /** The rank of each call, by its run. */
  private readonly ranks = new Map<number, number>()
  /** The calls after this version were not listed. */
  private readonly listedAt: number

  private constructor(core: Data, listedAt: number) {
    this.core = core
    this.listedAt = listedAt
  }

  /** Begins with all calls so far. */
  static async of(core: Data): Promise<UndoneCalls> {
    const { name, version } = await core.snapshot(storeReads)
    core.release(name)
    const undone = new UndoneCalls(core, parseVersion(version) ?? 0)
    const newest = new Newest(callsMax)
    await eachCall(core, (_, rank) => newest.add(rank, 1))
    const { lowestRank } = newest
    await eachCall(core, (run, rank) => void (rank >= lowestRank && undone.ranks.set(run, rank)))
    return undone
  }

  /** These rows are in the file, so their calls stay. */
  keep(ops: readonly CoreOp[]): void {
    for (const op of ops) if (op.type === 'put' && isResultRow(op.key)) this.ranks.delete(decodeRecord(op.value).run)
  }

  /**
   * The change of the mark, for the last commit of the import.
   * @param withLater The import also removes the calls that were made since `of`.
   */
  async mark(withLater: boolean): Promise<readonly CoreOp[]> {
    if (this.ranks.size === 0 && !withLater) return []
    const former = nextRow(new EntryReader(await this.core.getMany([undoMarkRow], storeReads)))
    // A space that has never had a key needs no mark. Should one still come, it gets `firstMark`.
    if (former.at === 0 && this.ranks.size === 0 && !(await hasCalls(this.core))) return []
    let lowest = this.listedAt + 1
    for (const rank of this.ranks.values()) lowest = Math.min(lowest, rank)
    return [{ type: 'put', key: undoMarkRow, value: undoMarkAfter(former, lowest) }]
  }
}

/** The mark for a step that deletes these rows, if the space has none. A staged one replaces it. */
export async function firstMark(core: Data, deleted: readonly Pick<CoreOp, 'key'>[]): Promise<readonly CoreOp[]> {
  const calls = deleted.map(({ key }) => key).filter(isResultRow)
  if (calls.length === 0) return []
  const rows = new EntryReader(await core.getMany([undoMarkRow, ...calls], storeReads))
  const former = nextRow(rows)
  if (former.at !== 0) return []
  let lowest = Number.MAX_SAFE_INTEGER
  while (rows.next()) if (rows.present) lowest = Math.min(lowest, rows.timestamp())
  return [{ type: 'put', key: undoMarkRow, value: undoMarkAfter(former, lowest) }]
}

async function hasCalls(core: Data): Promise<boolean> {
  for await (const page of pagesOf(core, keyedResultRows, 1, storeReads)) if (page.count > 0) return true
  return false
}

async function eachCall(core: Data, visit: (run: number, rank: number) => void): Promise<void> {
  for await (const page of pagesOf(core, keyedResultRows, 1000, storeReads)) {
    for (const row = new EntryReader(page); row.next();) {
      const record = decodeRecord(row.bytes, row.valueFrom, row.valueTo)
      visit(record.run, rankOf(record, row.timestamp()))
    }
  }
}
