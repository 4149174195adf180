/**
 * Picks the snapshot for an export. In the middle of a join or a merge, the store has only a part
 * of the data, and a backup of it would look complete.
 *
 * WHOLE5  An export has all committed data of the device, or fails. A device that has none of its
 *       room's data yet waits for them. While a merge has rows left to add, a `local` export has
 *       the data from before the merge. The room's are exported only if the caller asks for them.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Clock } from '../../../platform.ts'
import { pause } from '../../clocks/pause.ts'
import type { Holding } from '../../ports/holding.ts'
import type { CoreReadOptions } from '../../ports/ports.ts'
import type { HeldState } from './held-snapshots.ts'

const lookEveryMs = 50

export interface ExportDeps {
  readonly clock: Clock
  /** Whose data the device has. `nothing`: it waits for its first download. */
  holding(): Holding
  /** Whether a merge has rows left to add. */
  hasItems(): boolean
  /** Whether local snapshots can show the data from before the merge. */
  hasFormerData(): boolean
  /** Whether a join is under way that may still bring the room's data. */
  isJoining(): boolean
  /** Why the peer refuses requests that need a quorum. */
  refusal(): HarmonyError | undefined
  take(options: CoreReadOptions): HeldState | Promise<HeldState>
  release(state: HeldState): void
}

/** @throws NO_QUORUM, NOT_MEMBER, TIMEOUT, CONFLICT, and the errors of a snapshot. */
export async function stateToExport(deps: ExportDeps, options: CoreReadOptions): Promise<HeldState> {
  const { clock } = deps
  const untilMs = clock.now() + options.timeoutMs
  for (let { timeoutMs } = options; ; timeoutMs = Math.max(1, untilMs - clock.now())) {
    if (deps.holding() === 'nothing') {
      await untilArrival(deps, untilMs)
      continue
    }
    const isFormer = options.consistency === 'local' && deps.hasFormerData()
    const state = await deps.take({ ...options, timeoutMs })
    // The store may have been dropped while the snapshot waited.
    const isPartial = deps.hasItems() && !isFormer && !state.isDetached && options.exports !== 'room'
    if (!isPartial && deps.holding() !== 'nothing') return state
    deps.release(state)
    if (isPartial) throw amidMerge()
  }
}

async function untilArrival(deps: ExportDeps, untilMs: number): Promise<void> {
  for (;;) {
    const refusal = deps.refusal()
    // A join that has failed leaves an empty database, which is not what the caller has asked for.
    if (!deps.isJoining()) throw noData('NOT_MEMBER', refusal)
    if (deps.holding() !== 'nothing') return
    if (refusal !== undefined) throw refusal.code === 'NO_QUORUM' ? noData('NO_QUORUM', refusal) : refusal
    const leftMs = untilMs - deps.clock.now()
    if (leftMs <= 0) throw noData('TIMEOUT')
    await pause(deps.clock, Math.min(lookEveryMs, leftMs))
  }
}

const noData = (code: 'NO_QUORUM' | 'NOT_MEMBER' | 'TIMEOUT', cause?: HarmonyError): HarmonyError =>
  new HarmonyError(
    code,
    `this peer has not received the data of its room yet, so it has nothing to export; export again once it has joined${cause === undefined ? '' : ` (${cause.message})`}`,
    { retryable: code !== 'NOT_MEMBER', ...(cause && { cause }) },
  )

const amidMerge = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    `a merge has yet to add some of this device's data to the room; export again once it has ended. Until then, ${advice.localReads} exports the data from before the merge, and 'linearizable' those of the room`,
    { retryable: true },
  )
