/**
 * Warns of arguments that have no effect. They are not refused, because a working program may pass
 * them: a helper that writes through `db` or `tx` gives both the same options, for example.
 */

import { builtInName } from '../encoding/intrinsics.ts'
import { optionsOf } from '../options/option-names.ts'
import type { CoreContext } from '../ports/ports.ts'

/** A core, or what reads from one. */
export interface Warned {
  readonly context?: CoreContext | undefined
}

/**
 * Bounds the distinct warnings. They quote the names of fields, of which an app may compute many.
 */
const warningsMax = 32

/** Turns the warnings on, for a database that an app has opened. Each is reported once. */
export function watchArguments(context: CoreContext, warn: (message: string) => void): void {
  const told = new Set<string>()
  context.warnOnce = message => {
    if (told.has(message) || told.size === warningsMax) return
    told.add(message)
    warn(`${message}. This is reported once.`)
  }
}

export function warnOnce({ context }: Warned, message: string): void {
  const ofDatabase = context?.database?.context ?? context
  ofDatabase?.warnOnce?.(message)
}

/** As `optionsOf`. Warns of a signal, a Map or a promise in the place of the options. */
export function optionsIn<T extends object>(core: Warned, given: T | undefined, names: object): T {
  const options = optionsOf(given, names)
  const kind = given && builtInName(options)
  if (kind && !Object.keys(names).some(name => name in options))
    warnOnce(core, `the ${kind} that was passed as options is ignored; options are fields, as in { signal }`)
  return options
}

/**
 * Warns of an argument after the last one that a call takes.
 * @param next The one after that. `keys.forEach(tx.delete, tx)` passes an index and then the list,
 *   which is no mistake.
 */
export function warnOfSurplus(core: Warned, call: string, surplus: unknown, next?: unknown): void {
  if (surplus !== undefined && typeof next !== 'object')
    warnOnce(core, `${call} ignores further arguments: it has no options, and a key of several parts is one array`)
}

/**
 * Warns of a callback passed to a call that returns an iterator. The iteration would throw, but a
 * caller who passes a callback never iterates.
 */
export function warnOfCallback(core: Warned, call: string, first: unknown, second: unknown): void {
  if (typeof first === 'function' || typeof second === 'function')
    warnOnce(core, `${call} never calls a function; read its result with for await`)
}

/** Misspelt conditions, options of the whole batch, and fields of Deno KV and LevelDB. */
const likeAnOption = /^(if|check$|expectedVersion|versionstamp|expire|ttl|idempotency|(space|sublevel|min|max)$)/i

/**
 * Warns of fields in a batch's operation that look like options. Others are harmless: an operation
 * may have fields of the app, or the `version` of the entry that it was made from.
 */
export function warnOfFields(core: Warned, op: object): void {
  const fields = op as Record<string, unknown>
  for (const name in fields) {
    if (name === 'type' || name === 'key' || name === 'value' || name === 'ifVersion') continue
    if (name === 'version' ? fields[name] === null : likeAnOption.test(name) && fields[name] !== undefined)
      warnOnce(core, `batch ignores "${name.slice(0, 40)}" in a put or delete, which has key, value and ifVersion`)
  }
}
