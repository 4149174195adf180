/** Waits as promises. They take their clock as an argument, so that a simulation controls them. */
import type { Clock } from '../../platform.ts'

/** Ends early if the clock closes. The caller's next step then fails with CLOSED. */
export const pause = (clock: Pick<Clock, 'after'>, ms: number): Promise<void> =>
  new Promise(resolve => void clock.after(ms, resolve, resolve))

/** Whether the work has ended in this time, even with an error. Also true if the clock closes. */
export const endsWithin = (clock: Pick<Clock, 'after'>, ms: number, work: Promise<unknown>): Promise<boolean> =>
  new Promise(resolve => {
    const cancel = clock.after(
      ms,
      () => resolve(false),
      () => resolve(true),
    )
    const end = (): void => {
      cancel()
      resolve(true)
    }
    work.then(end, end)
  })
