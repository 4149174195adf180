/**
 * What a peer needs from its owner, the lifecycle driver (`lifecycle/driver.ts`), and what it
 * reports to it. The driver outlives its peers, so it also carries state from one to the next.
 */
import type { HarmonyError } from '../../base/errors.ts'
import type { Store } from '../recovery/store.ts'
import type { SyncWatch } from '../recovery/sync-watch.ts'
import type { AwakeClock } from './awake-clock.ts'
import type { State } from './lifecycle/state.ts'
import type { AcknowledgedCommits } from './peer-types.ts'

/**
 * Why a peer outside a room must not commit, not even as the only member of its cluster.
 * `failed-join`: it stands in for a room that it has not reached (INVITE8). `needs-room`: it is a
 * database of `openRoom` (LINKED3).
 */
export type SoloBan = 'failed-join' | 'needs-room'

export interface PeerDeps {
  readonly store: Store
  /** Measures how long the syncs in the store's directory have been running. */
  readonly syncs: SyncWatch | undefined
  /** The clock for the time limits of clients. */
  readonly clientClock: AwakeClock
  /** The commits that the previous peer has acknowledged to its clients. */
  readonly acknowledged: AcknowledgedCommits | undefined
  state(): State
  /** The peer has set data aside for a merge, and they have yet to be added to a cluster. */
  hasStagedData(): boolean
  /** The peer has dropped its data for a room's. A copy of them answers until the room's arrive. */
  awaitsRoom(): boolean
  /** The store is not the room's, and no join brings its writes along (INVITE7, INVITE8). */
  awaitsJoin(): boolean
  soloBan(): SoloBan | undefined
  /** The option `servers` of the join, also before that reaches the lifecycle machine. */
  declaredServers(): number | undefined
  /** The device moves its room, or follows the move, so it needs no advice on a seal. */
  hasNewLink(): boolean
  /** Time has passed, or something in `view` has changed. */
  onView(): void
  /** A handshake with a peer of the room has failed. */
  onRefused(error: HarmonyError): void
  /** An administrator has removed this peer from the cluster. */
  onDismissed(): void
}
