/**
 * An app's function runs in the async context of the call that passed it, also if a loop that
 * another caller has started runs it. Contexts belong to the process, not to a database, so the
 * platform provides its port once. Browsers have none.
 */

/** Runs `work`, and all that it awaits, in one context. */
export type InContext = <T>(work: () => T) => T

export interface AsyncContexts {
  /** The context of the caller. */
  capture(): InContext
  /** Has nothing of any caller. */
  readonly empty: InContext
}

const directly: InContext = work => work()

let contexts: AsyncContexts = { capture: () => directly, empty: directly }

export function provideAsyncContexts(port: AsyncContexts): void {
  contexts = port
}

export const captureContext = (): InContext => contexts.capture()

/** For work that no call has asked for. */
export const inEmptyContext: InContext = work => contexts.empty(work)

/** Returns a function that runs `run` in the present context. */
export function bindContext<A extends readonly unknown[], T>(run: (...values: A) => T): (...values: A) => T {
  const inContext = captureContext()
  return (...values) => inContext(() => run(...values))
}
