/**
 * A query drops an `undefined` condition. So `where: { email: who.claims.email }` would find every
 * user for a visitor without that claim.
 *
 * U17  A run of a rule fails if it has read a claim that the user lacks, and then looks something
 *      up with an `undefined` condition. A call has optional arguments, so it fails only if that
 *      condition has the claim's name. Any other `undefined` may be a switch, and gets a warning.
 */
import type { Who } from '../../api/types.ts'
import { isRecord } from '../../collections/format/values.ts'
import { boundNames } from '../../collections/query/ranges.ts'
import { assertOrFits } from '../../collections/query/where.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import type { RulesHost } from './rules.ts'

interface Gap {
  /** Its place in the lookup, such as `where.email`. */
  readonly at: string
  /** The fields that it is about, as far as they are known. */
  readonly fields: readonly (string | undefined)[]
}

/** `await` and `JSON.stringify` look for these in any object. */
const probed: ReadonlySet<string> = new Set(['then', 'toJSON'])
/** The functions that have had their warning. All rooms of a host share its rules. */
const warned = new WeakMap<object, Set<string>>()

/** For one run of a rule or a call. */
export class ClaimGuard {
  private readonly host: Pick<RulesHost, 'rules' | 'report'>
  private readonly what: string
  private readonly isCall: boolean
  private readonly lacking = new Set<string>()
  private failure: Error | undefined

  /** @param what Names the function for the operator. */
  constructor(host: Pick<RulesHost, 'rules' | 'report'>, what: string, isCall = false) {
    this.host = host
    this.what = what
    this.isCall = isCall
  }

  /** Runs the app's code, which cannot hide a failure by catching it. */
  async run<T>(who: Who, code: (who: Who) => T | Promise<T>): Promise<T> {
    try {
      return await code({ ...who, claims: this.watchedClaims(who.claims) })
    } finally {
      this.assertNotFailed()
    }
  }

  /** Call it before each lookup. @throws TypeError, which only the operator sees. */
  check(lookup: Lookup, definition?: Definition): void {
    for (const { at, fields } of gapsOf(lookup, definition)) {
      const isNamed = (claim: string): boolean => fields.some(one => one === claim || one?.endsWith(`.${claim}`))
      const claim = [...this.lacking].findLast(one => !this.isCall || isNamed(one))
      if (claim === undefined) this.warn(at)
      else
        this.failure ??= new TypeError(
          `${at} is undefined, and the user lacks the claim "${claim}", so the lookup would find other users' data; check the claim first, and leave out a condition that is not needed`,
        )
    }
    this.assertNotFailed()
  }

  private assertNotFailed(): void {
    if (this.failure !== undefined) throw this.failure
  }

  private warn(at: string): void {
    const { rules, report } = this.host
    const names = warned.get(rules) ?? new Set()
    if (names.has(this.what)) return
    warned.set(rules, names.add(this.what))
    report(
      new Error(
        `WARNING: ${this.what} looks something up while ${at} is undefined, which may find more than you mean. Check the value first, or leave the condition out.`,
      ),
    )
  }

  private noted<T>(name: string | symbol, value: T): T {
    if ((value ?? null) === null && typeof name === 'string' && !probed.has(name)) this.lacking.add(name)
    return value
  }

  private watchedClaims(claims: Who['claims']): Who['claims'] {
    if (isRecord(claims) || Object(claims) !== claims) return this.watched(claims, new Map())
    // `authenticate` may return an instance of a class, whose methods need the original.
    const get = (target: object, name: string | symbol): unknown => {
      const value = Reflect.get(target, name)
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : this.noted(name, value)
    }
    return new Proxy<Who['claims']>(claims, { get })
  }

  /** A copy whose prototype hears of absent names. `structuredClone` would refuse a proxy. */
  private watched<T>(claims: T, copies: Map<unknown, unknown>): T {
    if (!isRecord(claims)) return claims
    if (copies.has(claims)) return copies.get(claims) as T
    const get = (target: object, name: string | symbol, receiver: unknown): unknown =>
      this.noted(name, Reflect.get(target, name, receiver))
    const has = (target: object, name: string | symbol): boolean => get(target, name, claims) !== undefined
    const copy = Object.create(new Proxy(Object.prototype, { has, get }))
    copies.set(claims, copy)
    for (const [name, given] of Object.entries(claims)) {
      let value = this.watched(given, copies)
      const set = (other: unknown): void => {
        value = other
      }
      // `authenticate` may list a claim without a value.
      Object.defineProperty(copy, name, {
        get: () => this.noted(name, value),
        set,
        enumerable: true,
        configurable: true,
      })
    }
    return copy
  }
}

function* gapsOf(lookup: Lookup, definition: Definition | undefined): Iterable<Gap> {
  if ('total' in lookup) {
    const { by = [] } = definition?.declaredTotals?.find(({ name }) => name === lookup.total) ?? {}
    return yield* gapsInColumns(lookup.values, 'values', by)
  }
  const { query } = lookup
  if (typeof query !== 'object' || query === null) return
  const { index, eq, where } = query as Readonly<Record<string, unknown>>
  const named = definition?.indexes.find(({ name }) => name === index)
  const columns = named?.on ?? [definition?.key]
  const bounded = [columns[isArray(eq) ? eq.length : 0]]
  // `start` and `end` are those of a scan.
  const parts: Record<string, Gap['fields']> = { where: [], filter: [], start: [], end: [], eq: columns }
  for (const name of boundNames) parts[name] = bounded
  parts['match'] = named?.words ?? []
  for (const [at, fields] of Object.entries(parts))
    if (at in query && Reflect.get(query, at) === undefined) yield { at, fields }
  yield* gapsInColumns(eq, 'eq', columns)
  assertOrFits(where)
  yield* gapsInWhere(where, 'where')
}

function* gapsInColumns(values: unknown, at: string, columns: Gap['fields']): Iterable<Gap> {
  if (isArray(values)) for (const [i, value] of values.entries()) yield* gapsInTest(value, `${at}[${i}]`, columns[i])
}

function* gapsInWhere(where: unknown, at: string): Iterable<Gap> {
  if (!isRecord(where)) return
  for (const [name, test] of Object.entries(where)) {
    if (name !== 'or' || !isArray(test)) yield* gapsInTest(test, `${at}.${name}`, name)
    else for (const [i, branch] of test.entries()) yield* gapsInWhere(branch, `${at}.or[${i}]`)
  }
}

/** A value, or operators such as `{ not: { anyOf: [] } }`. */
function* gapsInTest(test: unknown, at: string, field: string | undefined, depth = 0): Iterable<Gap> {
  if (test === undefined) yield { at, fields: [field] }
  else if (depth < 3 && (isRecord(test) || isArray(test)))
    for (const [name, one] of Object.entries(test)) yield* gapsInTest(one, `${at}.${name}`, field, depth + 1)
}
