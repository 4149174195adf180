/** Gives the app's code a copy of the claims that notes which lacking ones it reads (U17). */
import type { Who } from '../../../../api/types.ts'
import { isRecord } from '../../../../app/collections/format/values.ts'
import { isArray } from '../../../../kv/options/options.ts'
import { viewOf, withEmpty } from './empty-claims.ts'
import { isEmpty } from './operands.ts'

/** `await`, `JSON.stringify` and `console.log` look for these in any object. */
const probed: ReadonlySet<string> = new Set(['then', 'toJSON', 'href', '0'])
/** These give `undefined` as the element of an empty list. `includes` and `length` do not. */
const picking: ReadonlySet<string | symbol> = new Set(['0', 'at', 'find', Symbol.iterator])

/**
 * The targets of the watching prototypes. They inherit from the built-in ones, for `instanceof`.
 * By their own `constructor`, the encoder still takes the claims for plain data.
 */
const heirOf = (type: ObjectConstructor | ArrayConstructor): object =>
  Object.create(type.prototype, { constructor: { value: type, writable: true, configurable: true } })
const [objectHeir, arrayHeir] = [heirOf(Object), heirOf(Array)]

/** Only a rule gets proxies, which notice a copy. `structuredClone` refuses them. */
type Watched = 'call' | 'rule' | 'cloning rule'

/** For one run. */
export class ClaimWatch {
  /** The user, for the app's code. */
  readonly who: Who
  /** The missing or empty claims that the run has read. */
  readonly lacking = new Set<string>()
  /** The names of the claims that the run has read as `null`, and as `''`. */
  readonly empty = new Map<unknown, Set<string>>()
  /** Why a rule may read a missing claim from its own copy, which no watch sees. */
  unseen: string | undefined
  /** False if no claim is empty, so that the run cannot read one later either. */
  mayReadEmpty = false
  private readonly code: Watched
  private readonly copies = new Map<unknown, unknown>()

  constructor(who: Who, code: Watched) {
    this.code = code
    if (code === 'cloning rule') this.unseen = 'the rule has cloned the claims'
    this.who = { ...who, claims: this.watchedClaims(who.claims) }
    if (code !== 'call' && isRecord(who.claims) && Object.keys(who.claims).length === 0)
      hear(this.who, 'claims', () => {
        this.unseen ??= 'the user has no claims'
      })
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

  /** Notices a rule that lists these claims, as a spread does. `console.log` bypasses a proxy. */
  private listed<T extends object>(claims: T, prototype: object | null): T {
    if (this.code !== 'rule') return claims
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
        if (last !== 'toJSON' && !isArray(target)) this.unseen ??= 'the rule has copied or listed the claims'
        last = undefined
        return Reflect.ownKeys(target)
      },
    })
  }

  private watchedClaims(claims: Who['claims']): Who['claims'] {
    if (isRecord(claims) || Object(claims) !== claims) return this.watched(claims, 'claims')
    this.mayReadEmpty = true
    const onRead = (value: unknown, name: string): unknown => {
      withEmpty(value, name, (own, one) => this.noteEmpty(own, one))
      return this.noted(name, value)
    }
    return this.listed(viewOf(claims, onRead), Object.getPrototypeOf(claims))
  }

  /** A copy whose prototype records reads of absent names. */
  private watched<T>(claims: T, own: string): T {
    const { copies } = this
    if (isEmpty(claims)) this.mayReadEmpty = true
    if (copies.has(claims)) return copies.get(claims) as T
    if (isArray(claims)) return this.watchedList(claims, own) as T
    if (!isRecord(claims)) return claims
    const get = (target: object, name: string | symbol, receiver: unknown): unknown =>
      this.noted(name, Reflect.get(target, name, receiver))
    const has = (target: object, name: string | symbol): boolean => get(target, name, claims) !== undefined
    const copy = Object.create(new Proxy(objectHeir, { has, get }))
    copies.set(claims, this.listed(copy, Object.prototype))
    for (const [name, given] of Object.entries(claims)) {
      // An assignment would give `__proto__` another meaning.
      const value = this.watched(given, name)
      Object.defineProperty(copy, name, { value, writable: true, enumerable: true, configurable: true })
      // `authenticate` may list a claim without a value.
      if (isEmpty(value)) hear(copy, name, now => this.noted(name, now))
    }
    return copies.get(claims) as T
  }

  private watchedList(list: readonly unknown[], own: string): unknown[] {
    const copy: unknown[] = []
    this.copies.set(list, copy)
    for (const element of list) {
      copy.push(this.watched(element, own))
      if (isEmpty(element)) hear(copy, `${copy.length - 1}`, now => this.noteEmpty(own, now))
    }
    if (list.length > 0) return copy
    const get = (target: object, name: string | symbol): unknown => {
      if (picking.has(name)) this.noted(own, undefined)
      return Reflect.get(target, name)
    }
    return this.listed(Object.setPrototypeOf(copy, new Proxy(arrayHeir, { get })), Array.prototype)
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
