/** What a peer gets from the driver of its life, and what it tells the driver. */
import type { HarmonyError } from '../../base/errors.ts'
import type { Store } from '../recovery/store.ts'
import type { SyncWatch } from '../recovery/sync-watch.ts'
import type { AwakeClock } from './awake-clock.ts'
import type { State } from './lifecycle/machine.ts'
import type { AcknowledgedCommits } from './peer-types.ts'

/** The option `servers` of a join. */
export interface Declaration {
  readonly count: number
  readonly join: 'running' | 'ended'
}

export interface PeerDeps {
  readonly store: Store
  /** Of the store's directory. */
  readonly syncs: SyncWatch | undefined
  /** The clock for the time limits of clients. */
  readonly clientClock: AwakeClock
  /** The commits that the previous peer has acknowledged to its clients. */
  readonly acknowledged: AcknowledgedCommits | undefined
  state(): State
  /** See `View`. */
  hasStagedData(): boolean
  /** A copy stands for the peer's data until those of its room have arrived. */
  awaitsRoom(): boolean
  /** The device has yet to get its room's data, and its join brings no writes along (INVITE7). */
  hasNothing(): boolean
  /** Also before the join has reached the life machine, and after it has failed. */
  declaration(): Declaration | undefined
  /** Time has passed, or something in `view` has changed. */
  onView(): void
  /** A handshake with a peer of the room has failed. */
  onRefused(error: HarmonyError): void
  /** An administrator has removed this peer from the cluster. */
  onDismissed(): void
}
