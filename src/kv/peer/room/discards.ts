/**
 * Remembers which data a device has thrown away by joining with `discard-local`. Its drafts (writes
 * that are not committed yet) survive that, and one that edits a discarded document must not run in
 * an unrelated database (D40).
 *
 * A discard is recorded when its join begins. It takes effect only once the device is in another
 * cluster, so a join that fails needs no undoing.
 */
import type { ClusterId } from '../../../base/ids.ts'
import type { RoomHash } from '../../../engine/cluster/lifecycle/home.ts'
import { areRelated } from '../../../engine/recovery/lineage.ts'
import { formerOf } from '../../encoding/link.ts'
import type { CoreJoin, DraftRooms } from '../../ports/ports.ts'
import type { Discard } from './link-file.ts'
import type { View } from './machine.ts'

const discardsMax = 8

/**
 * The discards once this join has begun, the latest first. The join overrides what earlier joins
 * have recorded about the device's present data.
 */
export function withJoin(
  discards: readonly Discard[],
  { onConflict }: CoreJoin,
  view: View,
  present: Omit<Discard, 'cluster'>,
): readonly Discard[] {
  if (discards.length === 0 && onConflict !== 'discard-local') return discards
  const clusters = [view.copy?.origin ?? [], view.hasData ? view.cluster : []].flat()
  const noted = onConflict === 'discard-local' ? clusters.map(cluster => ({ ...present, cluster })) : []
  return [...noted, ...discards.filter(({ cluster }) => !clusters.includes(cluster))].slice(0, discardsMax)
}

/** The join has founded its room with the device's own data, so it has discarded nothing. */
export const isVoid = ({ cluster, from }: Discard, view: View): boolean =>
  from === undefined && view.isMember && cluster === view.cluster

/** The clusters whose data were discarded, and share no history with the present data. */
export function droppedIn(
  discards: readonly Discard[],
  left: DraftRooms['left'],
  link: string | undefined,
  view: View,
): readonly string[] {
  const isLeft = (from: RoomHash | undefined) => from === undefined || left.some(({ room }) => room === from)
  const present = [view.cluster, ...formerOf(link).map(({ cluster }) => cluster)] as ClusterId[]
  const isRelated = (cluster: string): boolean => present.some(one => areRelated(one, cluster as ClusterId))
  return discards.flatMap(({ cluster, from }) => (isLeft(from) && !isRelated(cluster) ? cluster : []))
}
