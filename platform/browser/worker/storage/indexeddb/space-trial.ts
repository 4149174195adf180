/**
 * Finds out whether IndexedDB has space for an import (PAGE11). It cannot reserve any, because a
 * write takes new space even if it replaces a record. So a trial stores *ballast*, and deletes it.
 *
 * The ballast is in the store `log`, under the name of the page file, which has nothing else there.
 * Its values are random, because browsers compress them. They are large, because those become
 * files, whose space returns at once.
 *
 * The store's own writes wait meanwhile. The ballast could take their space, and Chromium also
 * refuses a small write that overlaps with a refused one. Either would pause the database.
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { browserRandom } from '../../host.ts'
import { type Connection, fireAndForget, rangeFrom, type Write } from './connection.ts'

const valueBytes = 2 * 1024 * 1024
const valuesAtOnce = 8

export const dropBallast = (write: Write, name: string): Promise<HarmonyError | undefined> =>
  write(async transaction => fireAndForget(transaction.objectStore('log').delete(rangeFrom(name, 0))))

/** Resolves with QUOTA if these bytes do not fit. */
export const trySpace = (connection: Connection, name: string, bytes: number): Promise<HarmonyError | undefined> =>
  connection.alone(async write => {
    const refusal = await storeBallast(write, name, bytes)
    return (await dropBallast(write, name)) ?? refusal
  })

async function storeBallast(write: Write, name: string, bytes: number): Promise<HarmonyError | undefined> {
  const value = new Uint8Array(Math.min(bytes, valueBytes))
  browserRandom.fill(value)
  let error: HarmonyError | undefined
  for (let at = 0; at < bytes && error === undefined;)
    error = await write(async transaction => {
      for (let n = 0; n < valuesAtOnce && at < bytes; n++, at += value.length)
        fireAndForget(transaction.objectStore('log').put(value, [name, at]))
    })
  return error
}
