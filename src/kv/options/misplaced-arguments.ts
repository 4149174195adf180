/**
 * Refuses arguments that would have no effect, such as a condition in the wrong place. Each check
 * throws VALIDATION, and runs before its call has done anything.
 */

import { isRecord } from '../encoding/intrinsics.ts'
import { isLikeCondition, writeNames } from './option-names.ts'
import { invalid } from './options.ts'

/**
 * Other stores take `(name, options)`. Ignoring those would store plain text in spite of an
 * `encryptionKey`, or delete another database.
 */
export function refuseSecondArgument(call: string, second: unknown): void {
  // `names.map(openDatabase)` passes a number.
  if (second === undefined || typeof second === 'number') return
  const hasKey = Object(second).encryptionKey !== undefined
  const stored = hasKey
    ? '. Data that were stored with the key there are not encrypted: export them into a new database'
    : ''
  throw invalid(`${call} takes one argument: move the options into one object, or remove the second argument${stored}`)
}

/**
 * Refuses an argument after the last one that a call takes.
 * @param next The one after that. `keys.forEach(tx.delete, tx)` passes an index and then the list,
 *   which is no mistake.
 */
export function refuseSurplus(call: string, surplus: unknown, next?: unknown): void {
  if (surplus !== undefined && !(typeof next === 'object' && Symbol.iterator in Object(next)))
    throw invalid(`${call} takes no options: remove the further argument, or move all parts of a key into one array`)
}

/**
 * Refuses the options of a write in a call that makes a draft. Other further arguments pass,
 * because such a call may serve as the handler of an event.
 */
export function refuseWriteOptions(surplus: unknown): void {
  const name = isRecord(surplus) && Object.keys(surplus).find(name => name in writeNames)
  if (name) throw invalid(`a draft takes no options: remove ${name}. For a condition, read the data in a mutator`)
}

/**
 * Refuses a callback passed to a call that returns an iterator. The error cannot wait for the
 * iteration, because a caller who passes a callback never iterates.
 */
export function refuseCallback(call: string, ...given: unknown[]): void {
  if (given.some(one => typeof one === 'function'))
    throw invalid(`${call} never calls a function: remove it, and read the result with for await`)
}

/** Options of the whole batch, and fields of Deno KV and LevelDB. */
const likeAnOption = /^(check$|expire|ttl|idempotency|(space|sublevel|min|max)$)/i

/**
 * Refuses fields in a batch's operation that look like options. Others are harmless: an operation
 * may have fields of the app, or the `version` of the entry that it was made from.
 */
export function refuseOptionFields(op: object, at: number): void {
  const fields = op as Record<string, unknown>
  for (const name in fields) {
    if (name === 'type' || name === 'key' || name === 'value' || name === 'ifVersion') continue
    const value = fields[name]
    if (name === 'version' ? value === null : isLikeCondition(name) || (likeAnOption.test(name) && value !== undefined))
      throw invalid(
        `ops[${at}] takes no "${name.slice(0, 40)}": move or remove it. A put or delete has key, value and ifVersion`,
      )
  }
}
