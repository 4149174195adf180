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
  readonly scopes: Scopes
}

/** HarmonyDB's own value in the context: the running function of a transaction. */
interface Scopes {
  current(): object | undefined
  run<T>(scope: object | undefined, work: () => T): T
}

let running: object | undefined

/** Without contexts, a scope ends at the first `await`. */
const synchronousScopes: Scopes = {
  current: () => running,
  run(scope, work) {
    const outer = running
    running = scope
    try {
      return work()
    } finally {
      running = outer
    }
  },
}

const directly: InContext = work => work()

let contexts: AsyncContexts = { capture: () => directly, empty: directly, scopes: synchronousScopes }

export function provideAsyncContexts(port: AsyncContexts): void {
  contexts = port
}

export const captureContext = (): InContext => contexts.capture()

/** For work that no call has asked for. */
export const inEmptyContext: InContext = work => contexts.empty(work)

export const currentScope = (): object | undefined => contexts.scopes.current()

export const inScope = <T>(scope: object | undefined, work: () => T): T =>
  scope === currentScope() ? work() : contexts.scopes.run(scope, work)

/** For work that the function of a transaction may have set off, but that is no part of it. */
export const outsideScope: InContext = work => inScope(undefined, work)

/** Returns a function that runs `run` in the present context, but outside its scope. */
export function bindContext<A extends readonly unknown[], T>(run: (...values: A) => T): (...values: A) => T {
  const inContext = outsideScope(captureContext)
  return (...values) => inContext(() => run(...values))
}
