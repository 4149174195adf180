/** The port for async contexts in Node, where apps keep their values in `AsyncLocalStorage`. */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import type { AsyncContexts, InContext } from '../../src/base/async-context.ts'

function capture(): InContext {
  const resource = new AsyncResource('HarmonyDB')
  return work => resource.runInAsyncScope(work)
}

// Node has no call that leaves all stores, so the context of this module stands for the empty one.
// It has stores if a request has imported the package. Node keeps them under this symbol.
const root = new AsyncResource('HarmonyDB')
for (const symbol of Object.getOwnPropertySymbols(root))
  if (symbol.description === 'context_frame') Reflect.deleteProperty(root, symbol)

const storage = new AsyncLocalStorage<object | undefined>()

export const nodeContexts: AsyncContexts = {
  scopes: { current: () => storage.getStore(), run: (scope, work) => storage.run(scope, work) },
  capture,
  // A resource for each run, because `enterWith` changes the one in which it is called.
  empty: work => root.runInAsyncScope(capture)(work),
}
