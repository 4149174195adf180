/**
 * Skips the spellings of a search word that no document has. A search has a *branch*, a plan of its
 * own, for each spelling, and most are empty. One read of the next index entry can rule out
 * several.
 */
import { compareBytes } from '../../../base/bytes.ts'
import { lastKey } from '../../../kv/ports/entries.ts'
import type { EntrySource } from '../query/entries.ts'
import type { QueryPlan } from '../query/plan.ts'
import { spanOf } from '../query/ranges.ts'

/** Yields the branches that may have entries, in order. The first is yielded without a read. */
export async function* branchesIn(
  { source, options, lock }: EntrySource,
  branches: readonly QueryPlan[],
): AsyncGenerator<QueryPlan, undefined, undefined> {
  yield* branches.slice(0, 1)
  let left = branches.slice(1)
  // The keys between the values of `anyOf` may be forbidden to a guest.
  const maySkip = lock === undefined && !left.some(({ isMerged }) => isMerged)
  // A skip scan: the next entry shows that all ranges before it are empty.
  for (let unknown = maySkip ? left.flatMap(({ ranges }) => ranges) : []; unknown.length > 1;) {
    const request = { ...options, ...spanOf(unknown), reverse: false, keysOnly: true, limit: 1, once: true }
    const { entries, done } = await source.pageOf({ ...request, continuation: undefined }, undefined)
    if (entries.count === 0 && !done) break
    const next = entries.count === 0 ? request.to : lastKey(entries)
    const empty = unknown.filter(({ to }) => compareBytes(to, next) <= 0)
    left = left.filter(({ ranges }) => !empty.includes(ranges[0]!))
    unknown = unknown.filter(({ from }) => compareBytes(next, from) < 0)
  }
  yield* left
  return undefined
}
