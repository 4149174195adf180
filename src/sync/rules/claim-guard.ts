/**
 * A query drops an `undefined` condition. So `where: { email: who.claims.email }` would find every
 * user for a visitor without that claim.
 *
 * U17  A run of a rule fails if it has read a claim that the user lacks, and then looks something
 *      up with an `undefined` condition. A call has optional arguments, so it fails only if that
 *      condition has the claim's name. Any other `undefined` may be a switch, and gets a warning.
 *      A rule that lists the claims may read any claim from its copy.
 *      A claim that is `null` or `''` would find the documents with that value. So a run fails if
 *      it passes one to a lookup or a scope, except beside the user's id (`empty-claims.ts`).
 */
import type { Who } from '../../api/types.ts'
import { isPermanentDamage } from '../../base/permanent-damage.ts'
import { isRecord } from '../../collections/format/values.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'
import { ForGuest, isTransient } from '../protocol/errors.ts'
import { callSite } from './call-site.ts'
import { Places, type Probe, passedClaim, viewOf, withEmpty } from './empty-claims.ts'
import { isEmpty, isNamed, lookupsInScopes, type Operand, operandsOf } from './operands.ts'
import type { RulesHost } from './rules.ts'

export interface GuardHost extends RulesHost {
  readonly documents?: { readonly definitions: readonly Definition[] } | undefined
}

/** Runs the app's code again without any effect, and shows its lookups to `guard`. */
type Again = (who: Who, guard: ClaimGuard) => Promise<unknown>

/** One run of a rule or a call. */
interface Run<T> {
  /** The app's function, for its source text. */
  readonly source: unknown
  readonly code: (who: Who) => Promise<T>
  readonly again: Again
  /** Limits the time of the real run. */
  readonly timed: (work: () => Promise<T>) => Promise<T>
}

/** A user may choose some claims, and must not cause any number of further runs. */
const probesMax = 32

/** `await`, `JSON.stringify` and `console.log` look for these in any object. */
const probed: ReadonlySet<string> = new Set(['then', 'toJSON', 'href', '0'])
/** These give `undefined` as the element of an empty list. `includes` and `length` do not. */
const picking: ReadonlySet<string | symbol> = new Set(['0', 'at', 'find', Symbol.iterator])
const [copied, cloned] = ['the rule has copied or listed the claims', 'the rule has cloned the claims']
/** The warnings that each function has had. All rooms of a host share its rules. */
const warned = new WeakMap<object, Set<string>>()

/** For one run of a rule or a call. */
export class ClaimGuard {
  private readonly host: GuardHost
  private readonly what: string
  private readonly isCall: boolean
  /** The missing or empty claims that the run has read. */
  private readonly lacking = new Set<string>()
  /** The names of the claims that the run has read as `null`, and as `''`. */
  private readonly empty = new Map<unknown, Set<string>>()
  private places = new Places()
  /** This guard only collects the operands of a further run. */
  private isProbe = false
  /** Why the rule may read a missing claim from its own copy, which no guard sees. */
  private unseen: string | undefined
  private userId = ''
  private failure: Error | undefined

  /** @param what Names the function for the operator. */
  constructor(host: GuardHost, what: string, isCall = false) {
    this.host = host
    this.what = what
    this.isCall = isCall
  }

  /** Runs the app's code, which cannot hide a failure by catching it. */
  async run<T>(who: Who, run: Run<T>): Promise<T> {
    this.userId = who.id
    const work = () =>
      run.code(this.watchedUser(who)).catch(error => {
        // `structuredClone` refuses the proxies that notice a copy, so the rule runs without them.
        if (this.isCall || Object(error).name !== 'DataCloneError') throw error
        this.unseen = cloned
        this.places.clear()
        return run.code(this.watchedUser(who))
      })
    let isLate = false
    try {
      return await run.timed(work)
    } catch (error) {
      isLate = error instanceof ForGuest
      throw error
    } finally {
      if (!isLate && this.places.size > 0) await this.probe(who, run)
      this.assertNotFailed()
    }
  }

  /** Call it before each lookup. @throws TypeError, which only the operator sees. */
  check(lookup: Lookup, collection?: string): void {
    const operands = this.collected(lookup, collection, this.isCollecting ? callSite() : '')
    // A write by query refuses an `undefined` itself.
    if (this.isProbe || 'isWrite' in lookup) return
    for (const operand of operands) {
      const { at, value } = operand
      if (value !== undefined) continue
      const claim = [...this.lacking].findLast(name => !this.isCall || isNamed(operand, name))
      if (claim !== undefined) this.fail(`${at} is undefined, and the user lacks the claim "${claim}"`)
      else if (this.unseen !== undefined) this.fail(`${at} is undefined, and ${this.unseen}`)
      else this.warn(`${at} is undefined`, 'Check the value first, or leave the condition out.')
    }
    this.assertNotFailed()
  }

  /** Call it with the result of `read`. `ReadRights` refuses an `undefined` in it. */
  checkScopes(given: unknown): void {
    if (this.isCollecting) for (const [lookup, collection] of lookupsInScopes(given)) this.collected(lookup, collection)
  }

  private get isCollecting(): boolean {
    return this.isProbe || this.empty.size > 0
  }

  private collected(lookup: Lookup, collection: string | undefined, site = ''): readonly Operand[] {
    const definition = this.host.documents?.definitions.find(({ name }) => name === collection)
    const operands = [...operandsOf(lookup, definition, this.userId)]
    if (!this.isCollecting) return operands
    const part = 'total' in lookup ? lookup.total : Object(lookup.query).index
    this.places.add(`${collection ?? 'a scan'}${typeof part === 'string' ? `.${part}` : ''}\n${site}`, operands)
    return operands
  }

  /** The further runs share twice `ruleMs`, so that the first of them fits if the real one has. */
  private async probe(who: Who, { source, again }: Pick<Run<unknown>, 'source' | 'again'>): Promise<void> {
    let left = 0
    let isLate = false
    let cancel = (): void => {}
    const late = new Promise<false>(resolve => {
      cancel = this.host.clock.after(2 * this.host.limits.ruleMs, () => {
        isLate = true
        resolve(false)
      })
    })
    const probe: Probe = async (claims, places) => {
      if (isLate || left-- <= 0) return false
      const guard = new ClaimGuard(this.host, this.what)
      guard.isProbe = true
      guard.userId = who.id
      guard.places = places
      const hasReturned = again({ ...who, claims: claims() as Who['claims'] }, guard).then(
        () => true,
        error => {
          if (error instanceof ForGuest || isTransient(error) || isPermanentDamage(error)) throw error
          return false
        },
      )
      return Promise.race([hasReturned, late])
    }
    try {
      for (const [value, names] of this.empty) {
        if (this.failure !== undefined) return
        left = probesMax
        const found = await passedClaim(this.places, who.claims, value, [...names], `${source}`, probe)
        if (found?.isSure) this.fail(found.cause)
        else if (found !== undefined) this.warn(found.cause, 'The host cannot tell whether that value is the claim.')
      }
    } finally {
      cancel()
    }
  }

  private fail(cause: string): void {
    this.failure ??= new TypeError(
      `${cause}, so the lookup would find other users' data; check the claim first, and leave out a condition that is not needed`,
    )
  }

  private assertNotFailed(): void {
    if (this.failure !== undefined) throw this.failure
  }

  private warn(cause: string, advice: string): void {
    const { rules, report } = this.host
    const given = warned.get(rules) ?? new Set()
    if (given.has(this.what + advice)) return
    warned.set(rules, given.add(this.what + advice))
    report(
      new Error(
        `WARNING: ${this.what} looks something up while ${cause}, which may find more than you mean. ${advice}`,
      ),
    )
  }

  private noted<T>(name: string | symbol, value: T): T {
    if (!isEmpty(value) || typeof name !== 'string' || probed.has(name)) return value
    this.lacking.add(name)
    this.noteEmpty(name, value)
    return value
  }

  private noteEmpty(name: string, value: unknown): void {
    if (value === null || value === '') this.empty.set(value, (this.empty.get(value) ?? new Set<string>()).add(name))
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
  private listed<T extends object>(claims: T, prototype: object | null): T {
    if (this.isCall || this.unseen === cloned) return claims
    // `JSON.stringify` asks for `toJSON` just before it lists the claims, mostly for a log.
    let last: string | symbol | undefined
    return new Proxy(claims, {
      // `isDeepStrictEqual` compares prototypes.
      getPrototypeOf: () => prototype,
      get: (target, name) => {
        last = name
        return Reflect.get(target, name)
      },
      ownKeys: target => {
        if (last !== 'toJSON' && !isArray(target)) this.unseen ??= copied
        last = undefined
        return Reflect.ownKeys(target)
      },
    })
  }

  private watchedClaims(claims: Who['claims']): Who['claims'] {
    if (isRecord(claims) || Object(claims) !== claims) return this.watched(claims, 'claims', new Map())
    const onRead = (value: unknown, name: string): unknown => {
      withEmpty(value, name, (own, one) => this.noteEmpty(own, one))
      return this.noted(name, value)
    }
    return this.listed(viewOf(claims, onRead), Object.getPrototypeOf(claims))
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
    copies.set(claims, this.listed(copy, Object.prototype))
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
    for (const element of list) {
      copy.push(this.watched(element, own, copies))
      if (isEmpty(element)) hear(copy, `${copy.length - 1}`, now => this.noteEmpty(own, now))
    }
    if (list.length > 0) return copy
    const get = (target: object, name: string | symbol): unknown => {
      if (picking.has(name)) this.noted(own, undefined)
      return Reflect.get(target, name)
    }
    return this.listed(Object.setPrototypeOf(copy, new Proxy(Array.prototype, { get })), Array.prototype)
  }
}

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
