/** Stores and lists the rows of idempotency keys, much faster than that many calls would. */
import { EntryReader } from '../../src/kv/ports/entries.ts'
import { pagesOf } from '../../src/kv/ports/pages.ts'
import type { CoreOp, Data } from '../../src/kv/ports/ports.ts'
import { encodeRecord, idempotencyKeyIn, keyedResultRows, resultRow } from '../../src/kv/rows/result-rows.ts'

/** The keys `0`, `1` and so on are used in this order, this many in each commit. */
export const keysInCommit = 512

export async function useKeys(core: Data, from: number, to: number): Promise<void> {
  for (let first = from; first < to; first += keysInCommit) {
    const time = Math.ceil(core.clock.wall() / 1000)
    const ops = Array.from({ length: Math.min(keysInCommit, to - first) }, (_, n): CoreOp => {
      const value = encodeRecord({ run: 2 ** 50 + first + n, target: 2 ** 50, time })
      return { type: 'put', key: resultRow(`${first + n}`), value }
    })
    await core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 60_000 })
  }
}

/** The stored keys, and the size of their rows. */
export async function storedKeys(core: Data): Promise<Map<string, number>> {
  const keys = new Map<string, number>()
  for await (const page of pagesOf(core, keyedResultRows, 1000))
    for (const row = new EntryReader(page); row.next();)
      keys.set(idempotencyKeyIn(row.key()), row.keyTo - row.keyFrom + row.valueTo - row.valueFrom)
  return keys
}
