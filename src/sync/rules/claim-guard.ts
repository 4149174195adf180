/**
 * A query drops an `undefined` condition. So `where: { email: who.claims.email }` would find every
 * user for a visitor without that claim.
 *
 * U17  A run of a rule fails if it has read a claim that the user lacks, and then looks something
 *      up with an `undefined` condition. A call has optional arguments, so it fails only if that
 *      condition has the claim's name. Any other `undefined` may be a switch, and gets a warning.
 *      A claim that is `null` would find the documents without a value. So a bare `null` in the
 *      field of that name fails too, unless the lookup also has the user's id. So does a scope of
 *      `read` (`null-scopes.ts`). A rule that lists the claims may read any claim from its copy.
 */
import type { Who } from '../../api/types.ts'
import { isRecord } from '../../collections/format/values.ts'
import { boundNames } from '../../collections/query/ranges.ts'
import { assertOrFits } from '../../collections/query/where.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import type { RulesHost } from './rules.ts'

export interface GuardHost extends RulesHost {
  readonly documents?: { readonly definitions: readonly Definition[] } | undefined
}

/** One value in a lookup. */
interface Operand {
  /** Its place in the lookup, such as `where.email`. */
  readonly at: string
  /** The fields that the value applies to, as far as they are known. */
  readonly fields: readonly (string | undefined)[]
  readonly value: unknown
  /** The value is given directly, without an operator. */
  readonly isBare?: boolean
}

/** `await`, `JSON.stringify` and `console.log` look for these in any object. */
const probed: ReadonlySet<string> = new Set(['then', 'toJSON', 'href', '0'])
/** These give `undefined` as the element of an empty list. `includes` and `length` do not. */
const picking: ReadonlySet<string | symbol> = new Set(['0', 'at', 'find', Symbol.iterator])
const [copied, cloned] = ['the rule has copied or listed the claims', 'the rule has cloned the claims']
/** The functions that have had their warning. All rooms of a host share its rules. */
const warned = new WeakMap<object, Set<string>>()

/** For one run of a rule or a call. */
export class ClaimGuard {
  private readonly host: GuardHost
  private readonly what: string
  private readonly isCall: boolean
  /** The missing or empty claims that the run has read, each with the value that it got. */
  private readonly lacking = new Map<string, unknown>()
  /** Why the rule may read a missing claim from its own copy, which no guard sees. */
  private unseen: string | undefined
  private userId: string | undefined
  private failure: Error | undefined

  /** @param what Names the function for the operator. */
  constructor(host: GuardHost, what: string, isCall = false) {
    this.host = host
    this.what = what
    this.isCall = isCall
  }

  /** Runs the app's code, which cannot hide a failure by catching it. */
  async run<T>(who: Who, code: (who: Who) => T | Promise<T>): Promise<T> {
    this.userId = who.id
    try {
      return await code(this.watchedUser(who))
    } catch (error) {
      // `structuredClone` refuses the proxies that notice a copy, so the rule runs without them.
      if (this.isCall || Object(error).name !== 'DataCloneError') throw error
      this.unseen = cloned
      return await code(this.watchedUser(who))
    } finally {
      this.assertNotFailed()
    }
  }

  /** Call it before each lookup. @throws TypeError, which only the operator sees. */
  check(lookup: Lookup, collection?: string): void {
    const definition = this.host.documents?.definitions.find(({ name }) => name === collection)
    const operands = [...operandsOf(lookup, definition)]
    const hasUserId = operands.some(({ value }) => value === this.userId)
    for (const { at, fields, value, isBare } of operands) {
      if (value !== undefined && (value !== null || !isBare || hasUserId)) continue
      const isNamed = (claim: string): boolean => fields.some(one => one === claim || one?.endsWith(`.${claim}`))
      const claim = [...this.lacking].findLast(([name, got]) =>
        value === null ? got === null && isNamed(name) : !this.isCall || isNamed(name),
      )?.[0]
      if (claim !== undefined) this.fail(`${at} is ${value}, and the user lacks the claim "${claim}"`)
      else if (value === null) continue
      else if (this.unseen !== undefined) this.fail(`${at} is undefined, and ${this.unseen}`)
      else this.warn(at)
    }
    this.assertNotFailed()
  }

  private fail(cause: string): void {
    this.failure ??= new TypeError(
      `${cause}, so the lookup would find other users' data; check the claim first, and leave out a condition that is not needed`,
    )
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
    if (isEmpty(value) && typeof name === 'string' && !probed.has(name)) this.lacking.set(name, value)
    return value
  }

  private watchedUser(who: Who): Who {
    const user = { ...who, claims: this.watchedClaims(who.claims) }
    if (!this.isCall && isRecord(who.claims) && Object.keys(who.claims).length === 0)
      hear(user, 'claims', () => {
        this.unseen ??= 'the user has no claims'
      })
    return user
  }

  /** Notices a rule that lists these claims, as a spread does. `console.log` bypasses a proxy. */
  private listed<T extends object>(claims: T): T {
    if (this.isCall || this.unseen === cloned) return claims
    // `JSON.stringify` asks for `toJSON` just before it lists the claims, mostly for a log.
    let last: string | symbol | undefined
    return new Proxy(claims, {
      get: (target, name) => {
        last = name
        return Reflect.get(target, name)
      },
      ownKeys: target => {
        if (last !== 'toJSON') this.unseen ??= copied
        last = undefined
        return Reflect.ownKeys(target)
      },
    })
  }

  private watchedClaims(claims: Who['claims']): Who['claims'] {
    if (isRecord(claims) || Object(claims) !== claims) return this.watched(claims, 'claims', new Map())
    // `authenticate` may return an instance of a class, whose methods need the original.
    const get = (target: object, name: string | symbol): unknown => {
      const value = Reflect.get(target, name)
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : this.noted(name, value)
    }
    return this.listed(new Proxy<Who['claims']>(claims, { get }))
  }

  /** A copy whose prototype records reads of absent names. `structuredClone` refuses a proxy. */
  private watched<T>(claims: T, own: string, copies: Map<unknown, unknown>): T {
    if (copies.has(claims)) return copies.get(claims) as T
    if (isArray(claims)) return this.watchedList(claims, own, copies) as T
    if (!isRecord(claims)) return claims
    const get = (target: object, name: string | symbol, receiver: unknown): unknown =>
      this.noted(name, Reflect.get(target, name, receiver))
    const has = (target: object, name: string | symbol): boolean => get(target, name, claims) !== undefined
    const copy = Object.create(new Proxy(Object.prototype, { has, get }))
    copies.set(claims, this.listed(copy))
    for (const [name, given] of Object.entries(claims)) {
      // An assignment would give `__proto__` another meaning.
      const value = this.watched(given, name, copies)
      Object.defineProperty(copy, name, { value, writable: true, enumerable: true, configurable: true })
      // `authenticate` may list a claim without a value.
      if (isEmpty(value)) hear(copy, name, now => this.noted(name, now))
    }
    return copies.get(claims) as T
  }

  private watchedList(list: readonly unknown[], own: string, copies: Map<unknown, unknown>): unknown[] {
    const copy: unknown[] = []
    copies.set(list, copy)
    for (const element of list) copy.push(this.watched(element, own, copies))
    const get = (target: object, name: string | symbol): unknown => {
      if (picking.has(name)) this.noted(own, undefined)
      return Reflect.get(target, name)
    }
    return list.length > 0 ? copy : Object.setPrototypeOf(copy, new Proxy(Array.prototype, { get }))
  }
}

const isEmpty = (value: unknown): boolean => (value ?? '') === ''

/** Reports each read of a property. A log then shows no value for it. */
function hear(object: object, name: string, onRead: (value: unknown) => void): void {
  let value: unknown = Reflect.get(object, name)
  Object.defineProperty(object, name, {
    get() {
      onRead(value)
      return value
    },
    set(other) {
      value = other
    },
  })
}

function* operandsOf(lookup: Lookup, definition: Definition | undefined): Iterable<Operand> {
  if ('total' in lookup) {
    const { by = [] } = definition?.declaredTotals?.find(({ name }) => name === lookup.total) ?? {}
    return yield* operandsInColumns(lookup.values, 'values', by)
  }
  const { query } = lookup
  if (typeof query !== 'object' || query === null) return
  const { index, eq, where } = query as Readonly<Record<string, unknown>>
  const named = definition?.indexes.find(({ name }) => name === index)
  const columns = named?.on ?? [definition?.key]
  const bounded = [columns[isArray(eq) ? eq.length : 0]]
  // `start` and `end` are those of a scan.
  const parts: Record<string, Operand['fields']> = { where: [], filter: [], start: [], end: [], eq: columns }
  for (const name of boundNames) parts[name] = bounded
  parts['match'] = named?.words ?? []
  for (const [at, fields] of Object.entries(parts))
    if (at in query && Reflect.get(query, at) === undefined) yield { at, fields, value: undefined }
  yield* operandsInColumns(eq, 'eq', columns)
  assertOrFits(where)
  yield* operandsInWhere(where, 'where')
}

function* operandsInColumns(values: unknown, at: string, columns: Operand['fields']): Iterable<Operand> {
  if (isArray(values))
    for (const [i, value] of values.entries()) yield* operandsInTest(value, `${at}[${i}]`, columns[i])
}

function* operandsInWhere(where: unknown, at: string): Iterable<Operand> {
  if (!isRecord(where)) return
  for (const [name, test] of Object.entries(where)) {
    if (name !== 'or' || !isArray(test)) yield* operandsInTest(test, `${at}.${name}`, name)
    else for (const [i, branch] of test.entries()) yield* operandsInWhere(branch, `${at}.or[${i}]`)
  }
}

/** A value, or operators such as `{ not: { anyOf: [] } }`. */
function* operandsInTest(test: unknown, at: string, field: string | undefined, depth = 0): Iterable<Operand> {
  if (!isRecord(test) && !isArray(test)) yield { at, fields: [field], value: test, isBare: depth === 0 }
  else if (depth < 3)
    for (const [name, one] of Object.entries(test)) yield* operandsInTest(one, `${at}.${name}`, field, depth + 1)
}
