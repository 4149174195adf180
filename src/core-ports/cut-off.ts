/**
 * Calls that wait for the app's own function while their database closes. No timer is left for
 * their deadline, so they fail at once. The app may expect a result only after its function has
 * returned, so this failure never counts as an unhandled rejection.
 */
import { databaseClosed, type HarmonyError } from '../base/errors.ts'

const failures = new WeakSet<HarmonyError>()

export function cutOff(why = databaseClosed()): HarmonyError {
  failures.add(why)
  return why
}

/** Returns the promise for the app. */
export function handledIfCutOff<T>(call: Promise<T>): Promise<T> {
  const result: Promise<T> = call.catch(error => {
    if (failures.has(error)) result.catch(() => {})
    throw error
  })
  return result
}
