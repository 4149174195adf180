/**
 * Finds out whether IndexedDB has space for an import (PAGE11). It cannot reserve any, because a
 * write takes new space even if it replaces a record. So a trial stores *ballast*, and deletes it.
 *
 * The ballast is in the store `log`, under the name of the page file, which has nothing else there.
 * Its values are random, because browsers compress them. They are large, because those become
 * files, whose space returns at once.
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { browserRandom } from '../../host.ts'
import { type Connection, fireAndForget, rangeFrom } from './connection.ts'

const valueBytes = 2 * 1024 * 1024
const valuesAtOnce = 8

export const dropBallast = (connection: Connection, name: string): Promise<HarmonyError | undefined> =>
  connection.write(['log'], async transaction =>
    fireAndForget(transaction.objectStore('log').delete(rangeFrom(name, 0))),
  )

/** Resolves with QUOTA if these bytes do not fit. */
export async function trySpace(connection: Connection, name: string, bytes: number): Promise<HarmonyError | undefined> {
  const value = new Uint8Array(Math.min(bytes, valueBytes))
  browserRandom.fill(value)
  let error: HarmonyError | undefined
  for (let at = 0; at < bytes && error === undefined;)
    error = await connection.write(['log'], async transaction => {
      for (let n = 0; n < valuesAtOnce && at < bytes; n++, at += value.length)
        fireAndForget(transaction.objectStore('log').put(value, [name, at]))
    })
  return (await dropBallast(connection, name)) ?? error
}
