/**
 * Extends the turns of `contended-keys.ts` to ranges.
 *
 * Two transactions that each scan a range and insert into it conflict, although they have no key in
 * common. So both ends of such a range count as written keys, for which they queue. One end would
 * not be enough, because the limit of a scan moves one of them. Disjoint ranges have neither the
 * same start nor the same end, so they do not delay each other.
 *
 * Only a transaction that has lost waits for a range. A first attempt never gives way over one,
 * because the function that has the turn may be awaiting it.
 */
import type { ByteRange } from '../../../base/bytes.ts'
import { keyText } from '../../../base/key-map.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { Touched } from './contended-keys.ts'

/** The text of a key has only characters below this one. */
const afterKeys = '\u0100'

export function endsOfWrittenRanges(pages: readonly ByteRange[], touched: readonly Touched[]): Touched[] {
  if (pages.length === 0) return []
  const keys = touched
    .filter(({ isWritten }) => isWritten)
    .map(({ key }) => key)
    .sort()
  const countBefore = (end: string): number => partitionPoint(keys, key => key < end)
  return joined(pages)
    .filter(({ from, to }) => countBefore(from) < countBefore(to))
    .flatMap(({ from, to }) =>
      [`${afterKeys}<${from}`, `${afterKeys}>${to}`].map(key => ({ key, isWritten: true, isRange: true })),
    )
}

/** The borders between pages move with each insert, so pages that touch count as one range. */
function joined(pages: readonly ByteRange[]): { from: string; to: string }[] {
  const texts = pages.map(({ from, to }) => ({ from: from ? keyText(from) : '', to: to ? keyText(to) : afterKeys }))
  const ranges: typeof texts = []
  for (const page of texts.sort((a, b) => Number(a.from > b.from) - Number(a.from < b.from))) {
    const last = ranges.at(-1)
    if (last === undefined || last.to < page.from) ranges.push(page)
    else if (last.to < page.to) last.to = page.to
  }
  return ranges
}
