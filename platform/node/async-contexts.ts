/** The port for async contexts in Node, where apps keep their values in `AsyncLocalStorage`. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import type { AsyncContexts, InContext, Scopes } from '../../src/base/async-context.ts'

function capture(): InContext {
  const resource = new AsyncResource('HarmonyDB')
  return work => resource.runInAsyncScope(work)
}

// Node has no call that leaves all stores, so the context of this module stands for the empty one.
// It has stores if a request has imported the package. Node keeps them under these symbols.
const root = new AsyncResource('HarmonyDB')
for (const symbol of Object.getOwnPropertySymbols(root))
  if (symbol.description === 'kResourceStore' || symbol.description === 'context_frame')
    Reflect.deleteProperty(root, symbol)

const storage = new AsyncLocalStorage<object | undefined>()
/** Before Node 24, an enabled storage runs a hook for each promise of the process. */
const hasHooks = !process.versions.bun && !process.versions.deno && Number.parseInt(process.versions.node, 10) < 24
let retained = 0

const scopes: Scopes = {
  current: () => (retained === 0 ? undefined : storage.getStore()),
  run: (scope, work) => (retained === 0 ? work() : storage.run(scope, work)),
  retain() {
    retained++
    return () => {
      if (--retained === 0 && hasHooks) storage.disable()
    }
  },
}

export const nodeContexts: AsyncContexts = {
  scopes,
  capture,
  // A resource for each run, because `enterWith` changes the one in which it is called.
  empty: work => root.runInAsyncScope(capture)(work),
}
