/**
 * Keeps an app's watch (change feed) running when the peer below it is replaced. A move, a
 * recovery, a repair and a full disk each replace that peer, while the database stays open.
 *
 * WATCH5  On the next peer, the watch continues with a `resync`. The app answers that by reading,
 *       so it is sent only once local reads no longer show the data from before a merge (STAGE7).
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { pause } from '../../clocks/pause.ts'
import { withResync } from '../../ports/cursor.ts'
import type { CoreWatch, Cursor } from '../../ports/ports.ts'
import { ResumingCursor } from '../../ports/resuming-cursor.ts'

export interface LastingDeps {
  readonly lifecycle: Pick<Lifecycle, 'peer' | 'current' | 'clientClock'>
  /** As `WatchesDeps.isStaging`. */
  isStaging(): boolean
  /** Starts a watch that ends with the present peer. */
  start(request: CoreWatch): Promise<Cursor>
}

const retryMs = 100

/** Errors: those of `start`. */
export async function lastingWatch({ lifecycle, isStaging, start }: LastingDeps, request: CoreWatch): Promise<Cursor> {
  const clock = lifecycle.clientClock
  const mayGoOn = (): boolean =>
    lifecycle.current.desired.type !== 'closed' && lifecycle.current.phase.type !== 'stopped'
  let { peer } = lifecycle
  const open = (what: CoreWatch): Promise<Cursor> => {
    peer = lifecycle.peer
    return start(what)
  }

  const untilMs = clock.now() + request.timeoutMs
  const openFirst = (): Promise<Cursor> =>
    open(request).catch(async error => {
      const isStopped = isHarmonyError(error, 'CLOSED') || isHarmonyError(error, 'QUOTA')
      if (!isStopped || !mayGoOn() || clock.now() >= untilMs) throw error
      await pause(clock, retryMs)
      return openFirst()
    })

  const fromNow = { ...request, since: undefined, spaces: request.spaces?.map(one => ({ ...one, since: undefined })) }
  const isShowingFormer = (): boolean => mayGoOn() && isStaging()
  return new ResumingCursor(await openFirst(), {
    clock,
    async reopen() {
      if (isShowingFormer()) throw new HarmonyError('TIMEOUT', 'the data of the room have not arrived yet')
      return withResync(await open(fromNow))
    },
    isStale: () => peer !== lifecycle.peer || isShowingFormer(),
    retryAfterMs: error => (isHarmonyError(error) && error.code !== 'TOO_LARGE' && mayGoOn() ? retryMs : undefined),
  })
}
