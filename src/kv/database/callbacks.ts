/**
 * Calls an app's listener in a microtask of its own, never from within the database's own code. A
 * listener may then call the database, and one that throws interrupts nothing: the platform reports
 * the error like any uncaught one (`window.onerror`, `uncaughtException`).
 */
import { bindContext } from '../../base/async-context.ts'
import type { Clock } from '../../platform.ts'

export function outsideCore<A extends readonly unknown[]>(
  clock: Pick<Clock, 'soon'>,
  listener: (...values: A) => void,
): (...values: A) => void {
  const bound = bindContext(listener)
  return (...values) => clock.soon(() => bound(...values))
}
