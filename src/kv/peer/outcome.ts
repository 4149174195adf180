/**
 * Adapts the engine's callbacks for callers that can await. The result is a plain value if it is
 * ready at once, and a promise only otherwise, so that a read from the cache costs no microtask.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { EngineSnapshot, View } from '../../engine/storage/engine.ts'

export function readFrom<T>(snapshot: EngineSnapshot, operation: (view: View) => T): T | Promise<T> {
  const peeked = snapshot.peek(operation)
  if (peeked !== undefined) return peeked.value
  return outcome(done => snapshot.read(operation, result => done(result.ok ? result.value : result.error)))
}

/**
 * Returns the result if `start` calls back synchronously, otherwise a promise.
 * @throws HarmonyError
 */
export function outcome<T>(start: (done: (result: T | HarmonyError) => void) => void): T | Promise<T> {
  let settled: { readonly result: T | HarmonyError } | undefined
  let later: ((result: T | HarmonyError) => void) | undefined
  start(result => {
    if (later === undefined) settled = { result }
    else later(result)
  })
  if (settled !== undefined) {
    const { result } = settled
    if (result instanceof HarmonyError) throw result
    return result
  }
  return new Promise((resolve, reject) => {
    later = result => {
      if (result instanceof HarmonyError) reject(result)
      else resolve(result)
    }
  })
}

/** As `outcome`, but always a promise. */
export const later = async <T>(start: (done: (result: T | HarmonyError) => void) => void): Promise<T> => outcome(start)

/** For a call of the engine that has no value. */
export const settle = (run: (done: (error: HarmonyError | undefined) => void) => void): Promise<void> =>
  new Promise((resolve, reject) => run(error => (error === undefined ? resolve() : reject(error))))
