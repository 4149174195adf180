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

/** Messages quote the names of fields, which an app may compute. */
const warningsMax = 32

/** For the databases of an app. Each message is told once. */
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
 * For the argument behind the last one of a call.
 * @param next The one behind that. `keys.forEach(tx.delete, tx)` passes an index, then the list.
 */
export function noteSurplus(core: Warned, call: string, surplus: unknown, next?: unknown): void {
  if (surplus !== undefined && typeof next !== 'object')
    warnOnce(core, `${call} ignores further arguments: it has no options, and a key of several parts is one array`)
}

/** The iteration would report a callback, but a caller who passes one does not iterate. */
export function noteCallback(core: Warned, call: string, first: unknown, second: unknown): void {
  if (typeof first === 'function' || typeof second === 'function')
    warnOnce(core, `${call} never calls a function; read its result with for await`)
}

/** Misspelt conditions, options of the whole batch, and fields of Deno KV and LevelDB. */
const likeAnOption = /^(if|check$|expectedVersion|versionstamp|expire|ttl|idempotency|(space|sublevel|min|max)$)/i

/** An operation may have fields of the app, or the `version` of the entry that it was made from. */
export function noteFields(core: Warned, op: object): void {
  const fields = op as Record<string, unknown>
  for (const name in fields) {
    if (name === 'type' || name === 'key' || name === 'value' || name === 'ifVersion') continue
    if (name === 'version' ? fields[name] === null : likeAnOption.test(name) && fields[name] !== undefined)
      warnOnce(core, `batch ignores "${name.slice(0, 40)}" in a put or delete, which has key, value and ifVersion`)
  }
}
