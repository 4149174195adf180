/** Reads a range in the background, page by page. No snapshot is retained between two pages. */
import { type ByteRange, keySuccessor } from '../../base/bytes.ts'
import { readDefaults } from '../options/options.ts'
import { lastKey, type PackedEntries } from './entries.ts'
import type { CoreReadOptions, CoreScan, Data } from './ports.ts'

export async function* pagesOf(
  core: Pick<Data, 'scan'>,
  { from: start, to }: ByteRange,
  limit: number,
  how: Partial<CoreReadOptions & Pick<CoreScan, 'keysOnly'>> = {},
): AsyncGenerator<PackedEntries, undefined, undefined> {
  const request = { ...readDefaults, keysOnly: false, ...how, to, limit, reverse: false, once: true }
  for (let from = start; ;) {
    const { entries, done } = await core.scan({ ...request, from, continuation: undefined })
    yield entries
    if (done) return undefined
    from = keySuccessor(lastKey(entries))
  }
}
