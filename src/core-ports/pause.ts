/** Waits on a given clock, so that the simulator can run them. */
import type { Clock } from '../platform.ts'

export const pause = (clock: Pick<Clock, 'after'>, ms: number): Promise<void> =>
  new Promise(resolve => void clock.after(ms, resolve))

/** Whether the work has ended in this time, with a result or with an error. */
export const endsWithin = (clock: Pick<Clock, 'after'>, ms: number, work: Promise<unknown>): Promise<boolean> =>
  new Promise(resolve => {
    const cancel = clock.after(ms, () => resolve(false))
    const end = (): void => {
      cancel()
      resolve(true)
    }
    work.then(end, end)
  })
