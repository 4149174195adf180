/** `Database.watchAll`: the commits that change ranges in several spaces, as one iteration. */

import type { KeySpace, SpaceBatch, SpaceRange, WatchAllOptions } from '../../../api/types.ts'
import type { ByteRange } from '../../../base/bytes.ts'
import { timestamp } from '../../../base/ids.ts'
import { keyOfText } from '../../../base/key-map.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { encodeRange } from '../../encoding/range.ts'
import { optionsOf, watchAllNames } from '../../options/option-names.ts'
import { flag, invalid, isArray, record, signalOf, timeoutMsDefault } from '../../options/options.ts'
import { tooMany } from '../reads/reader.ts'
import { spaceRefOf } from '../space-ref.ts'
import { assertVersion, decoded, type Started, watchKeysMax } from './watch.ts'

interface Source {
  readonly space: KeySpace
  readonly name: string
  readonly ranges: ByteRange[]
  readonly since: string | undefined
}

/**
 * Ranges of one space share a watch there, so that a commit that changes several of them arrives as
 * one batch.
 * @throws INVALID_KEY, VALIDATION, TOO_LARGE
 */
export function watchAllOf<V>(
  db: KeySpace,
  ranges: readonly SpaceRange[],
  options: WatchAllOptions | undefined,
): Started<SpaceBatch<V> | SpaceBatch<V>[]> {
  const { database } = spaceRefOf(db)
  const given = optionsOf(options, watchAllNames)
  const { since } = given
  const signal = signalOf(given)
  const whole = flag(given.whole, 'whole')
  if (!isArray(ranges) || ranges.length === 0) throw invalid('watchAll takes a list of at least one range')
  if (ranges.length > watchKeysMax) throw tooMany('watchAll takes', watchKeysMax, 'ranges')
  if (since !== undefined && (!isArray(since) || since.length !== ranges.length))
    throw invalid(`since must be a list with a version for each range: ${ranges.length}`)
  const sources: Source[] = []
  const sourceOf = Array.from(ranges as readonly SpaceRange[], (item, i) => {
    const { space = db } = record(item, () => `ranges[${i}]`)
    const ref = spaceRefOf(space, `ranges[${i}].space`)
    if (ref.database !== database) throw invalid(`ranges[${i}].space belongs to another database`)
    const from = since?.[i]
    if (since !== undefined) assertVersion(from, `since[${i}]`)
    const known = sources.findIndex(({ name }) => name === ref.name)
    const encoded = encodeRange(item, 'space')
    if (known < 0) return sources.push({ space, name: ref.name, ranges: [encoded], since: from }) - 1
    if (sources[known]!.since !== from) throw invalid(`since[${i}] differs from that of another range in its space`)
    sources[known]!.ranges.push(encoded)
    return known
  })
  const spaces = sources.map(({ name, ranges, since }) => {
    return { space: name === '' ? undefined : keyOfText(name), ranges, since }
  })
  let positions: string[] | undefined
  return {
    request: { ranges: [], since: undefined, spaces, whole, timeoutMs: timeoutMsDefault },
    signal,
    take(batches, started) {
      positions ??= [...started.versions!]
      const taken = batches.splice(0, batches.findIndex(({ goesOn }) => !goesOn) + 1)
      for (const { source, version } of taken) positions[source!] = versionOf(timestamp(version))
      const versions = sourceOf.map(source => positions![source]!)
      const found = taken.map(batch => ({ ...decoded<V>(batch), space: sources[batch.source!]!.space, versions }))
      return whole ? found : found[0]!
    },
  }
}
