/**
 * U17 for the scopes of `read`. There, `null` opens the documents without a value. A rule may mean
 * that, or may have passed on a claim that is `null`. A second run without such claims tells these
 * apart: a constant stays `null`, and a claim becomes `undefined`.
 */
import type { Who } from '../../api/types.ts'
import { isPermanentDamage } from '../../base/permanent-damage.ts'
import { isRecord } from '../../collections/format/values.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { isArray } from '../../core-ports/options.ts'
import { ForGuest, isTransient } from '../protocol/errors.ts'

/** The path of a scope, such as `['posts', 'byOwner']`, and its values. */
type Scope = readonly [path: readonly string[], values: readonly unknown[]]

function scopesIn(given: unknown, path: readonly string[] = []): Scope[] {
  if (isArray(given)) return path.length > 0 ? [[path, given]] : given.filter(isRecord).flatMap(one => scopesIn(one))
  return isRecord(given) ? Object.entries(given).flatMap(([name, one]) => scopesIn(one, [...path, name])) : []
}

/** A copy with `undefined` for each `null`. Adds the names of those claims to `names`. */
function withoutNull(value: unknown, names: Set<string>, within: readonly unknown[] = []): unknown {
  if (within.includes(value) || !(isRecord(value) || isArray(value) || within.length === 0)) return value
  const copy = isArray(value) ? [] : Object.create(Object.getPrototypeOf(Object(value)))
  for (const [name, one] of Object.entries(Object(value))) {
    if (one === null) names.add(name)
    const inner = withoutNull(one ?? undefined, names, [...within, value])
    Object.defineProperty(copy, name, { value: inner, writable: true, enumerable: true, configurable: true })
  }
  return copy
}

/**
 * @param given What the rule has returned for this user.
 * @throws TypeError, which only the operator sees.
 */
export async function assertNoNullClaim(
  given: unknown,
  who: Who,
  definitions: readonly Definition[],
  readFor: (who: Who) => Promise<unknown>,
): Promise<void> {
  const open = scopesIn(given).filter(([, values]) => values.includes(null) && !values.includes(who.id))
  if (open.length === 0) return
  const names = new Set<string>()
  const claims = withoutNull(who.claims, names) as Who['claims']
  if (names.size === 0) return
  const others = await readFor({ ...who, claims }).then(byText, error => {
    if (error instanceof ForGuest || isTransient(error) || isPermanentDamage(error)) throw error
  })
  for (const [path, values] of open) {
    const alike = others?.get(textOf([path, values])) ?? []
    const fields = fieldsAt(path, definitions)
    // A rule may throw for `undefined`, as a schema of the claims does. Then the names decide.
    const isClaim = (i: number): boolean =>
      others
        ? alike.length > 0 && alike.every(list => list[i] === undefined)
        : names.has(`${fields[i]}`.split('.').at(-1)!)
    if (values.some((one, i) => one === null && isClaim(i)))
      throw new TypeError(
        `read.${path.join('.')} has a claim that is null, so it would open the documents without a value; check the claim first`,
      )
  }
}

/** Equal for `null` and `undefined`. */
const textOf = ([path, values]: Scope): string => JSON.stringify([path, values.map(one => `${one ?? null}`)])

function byText(given: unknown): ReadonlyMap<string, readonly Scope[1][]> {
  const lists = new Map<string, Scope[1][]>()
  for (const scope of scopesIn(given)) lists.set(textOf(scope), [...(lists.get(textOf(scope)) ?? []), scope[1]])
  return lists
}

function fieldsAt([collection, name, total]: readonly string[], definitions: readonly Definition[]): readonly string[] {
  const { indexes, declaredTotals } = definitions.find(one => one.name === collection)!
  return (
    (total ? declaredTotals?.find(one => one.name === total)?.by : indexes.find(one => one.name === name)?.on) ?? []
  )
}
