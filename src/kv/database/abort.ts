/** Lets a caller abandon a call. The call itself continues; only the waiting ends. */

import type { AbortSignalLike } from '../../api/types.ts'
import { aborted } from '../options/options.ts'

/**
 * Settles like `promise`, or rejects with ABORTED as soon as the signal fires, also if it has fired
 * since an earlier step of the call.
 * @param maybeCommitted Whether the abandoned call may still take effect.
 */
export function unlessAborted<T>(
  promise: Promise<T>,
  signal: AbortSignalLike | undefined,
  maybeCommitted: boolean,
): Promise<T>
export function unlessAborted<T>(
  promise: T | Promise<T>,
  signal: AbortSignalLike | undefined,
  maybeCommitted: boolean,
): T | Promise<T>
export function unlessAborted<T>(
  promise: T | Promise<T>,
  signal: AbortSignalLike | undefined,
  maybeCommitted: boolean,
): T | Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(aborted(signal, maybeCommitted))
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort)
    const stop = () => signal.removeEventListener('abort', onAbort)
    Promise.resolve(promise).then(
      value => {
        stop()
        resolve(value)
      },
      error => {
        stop()
        reject(error)
      },
    )
  })
}
