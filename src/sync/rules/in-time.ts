/** Gives up on a rule, function or schema of the app that does not return within its time limit. */
import type { Clock } from '../../platform.ts'
import { limited } from '../protocol/errors.ts'

/**
 * Rejects with TIMEOUT if the code of the app takes longer.
 * @param what Names it, for the guest and the operator.
 */
export function inTime<T>(clock: Pick<Clock, 'after'>, ms: number, what: string, run: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const message = `${what} has taken longer than ${ms} ms`
    const cancel = clock.after(ms, () => reject(limited('ruleMs', message)))
    const running = run()
    running.then(cancel, cancel)
    running.then(resolve, reject)
  })
}
