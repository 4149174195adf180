/**
 * Finds out whether IndexedDB has space for an import (PAGE11). It cannot reserve any, because a
 * write takes new space even if it replaces a record. So a trial stores *ballast*, and deletes it.
 *
 * The ballast is in the store `log`, under the name of the page file, which has nothing else there.
 * Its values are random, because browsers compress them. They are large, because those become
 * files, whose space returns at once.
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { type Connection, fireAndForget } from './connection.ts'

const valueBytes = 2 * 1024 * 1024
const valuesAtOnce = 8
/** The limit of `getRandomValues`. */
const randomBytesMax = 64 * 1024

export const ballastOf = (name: string): IDBKeyRange => IDBKeyRange.bound([name, 0], [name, Number.MAX_VALUE])

export const dropBallast = (connection: Connection, name: string): Promise<HarmonyError | undefined> =>
  connection.write(['log'], async transaction => fireAndForget(transaction.objectStore('log').delete(ballastOf(name))))

/** Resolves with QUOTA if these bytes do not fit. */
export async function trySpace(connection: Connection, name: string, bytes: number): Promise<HarmonyError | undefined> {
  const value = new Uint8Array(Math.min(bytes, valueBytes))
  for (let at = 0; at < value.length; at += randomBytesMax)
    crypto.getRandomValues(value.subarray(at, at + randomBytesMax))
  let error: HarmonyError | undefined
  for (let at = 0; at < bytes && error === undefined;)
    error = await connection.write(['log'], async transaction => {
      for (let n = 0; n < valuesAtOnce && at < bytes; n++, at += value.length)
        fireAndForget(transaction.objectStore('log').put(value, [name, at]))
    })
  return (await dropBallast(connection, name)) ?? error
}
