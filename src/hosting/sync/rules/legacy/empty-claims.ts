/**
 * U17 for claims that are `null` or `''`. A lookup may mean such a value, or may have got it from a
 * claim. Further runs of the code, with other values in those claims, tell these apart: a constant
 * stays, and a claim changes. A run that does not reach the lookup proves nothing.
 */
import type { Who } from '../../../../api/types.ts'
import { isRecord } from '../../../../app/collections/format/values.ts'
import { isArray } from '../../../../kv/options/options.ts'
import { caseOf } from './claim-cases.ts'
import { isEmpty, isNamed } from './operands.ts'
import type { Places } from './places.ts'

/** Where a run has passed on an empty claim, or may have. */
export interface Suspicion {
  readonly cause: string
  /** The claim's value, as source text. */
  readonly literal: string
  readonly isSure: boolean
}

/** Runs a rule for these claims. */
export type Probe = (claims: () => unknown) => Promise<{ readonly places: Places; readonly hasReturned: boolean }>

/** Most checks of a claim accept one of these. The UUID's digits survive a change of case. */
const standIns = [
  '70150452-9304-4860-8127-305196371948',
  70150452,
  '70150452@example.com',
  'https://example.com/70150452',
]

/** A copy in which `change` decides about each empty value. An element has the name of its list. */
export function withEmpty(
  value: unknown,
  name: string,
  change: (name: string, value: unknown) => unknown,
  within: readonly unknown[] = [],
): unknown {
  if (isEmpty(value)) return change(name, value)
  if (within.includes(value)) return value
  const inner = (one: unknown, own: string): unknown => withEmpty(one, own, change, [...within, value])
  if (isArray(value)) return value.map(one => inner(one, name))
  if (isRecord(value)) return Object.fromEntries(Object.entries(value).map(([own, one]) => [own, inner(one, own)]))
  return within.length === 0 && name === '' ? viewOf(Object(value), inner) : value
}

/** `authenticate` may return an instance of a class, whose methods need the original. */
export function viewOf<T extends object>(instance: T, onRead: (value: unknown, name: string) => unknown): T {
  const get = (target: object, name: string | symbol): unknown => {
    const value = Reflect.get(target, name)
    if (typeof value === 'function' && name !== 'constructor') return value.bind(target)
    return typeof name === 'string' ? onRead(value, name) : value
  }
  return new Proxy<T>(instance, { get })
}

/** The places where a run has the value of claims that it has read: `null`, or `''`. */
class Suspects {
  readonly places: readonly string[]
  private readonly first: Places
  private readonly empty: unknown
  private readonly names: readonly string[]
  private readonly source: unknown

  /**
   * @param names The claims with the value `empty` that the run has read.
   * @param source The app's function, for its source text.
   */
  constructor(first: Places, empty: unknown, names: Iterable<string>, source: unknown) {
    this.first = first
    this.empty = empty
    this.names = [...names]
    this.source = source
    this.places = [...first.keys()].filter(place => first.count(place, one => one === empty) > 0)
  }

  /** A call has only this evidence: the places of a run in which the claims are absent. */
  byAbsence(absent: Places): Suspicion | undefined {
    const lost = this.lostIn(absent)
    const isCompared = (place: string): boolean => this.names.some(name => this.caseAt(place, name) === 'compared')
    const passed = lost.find(place => this.arrives(absent, place, undefined) && !isCompared(place))
    const place = passed ?? lost[0]
    return place === undefined ? undefined : this.suspicion(place, this.names, passed !== undefined)
  }

  /** A rule cannot write, so it may also run with invented claims. */
  async byStandIns(claims: Who['claims'], probe: Probe): Promise<Suspicion | undefined> {
    const { first, empty, names } = this
    const runWith = (changed: readonly string[], other: unknown) =>
      probe(() => withEmpty(claims, '', (name, one) => (one === empty && changed.includes(name) ? other : one)))
    const absent = (await runWith(names, undefined)).places
    const found = this.byAbsence(absent)
    if (found === undefined || found.isSure) return found
    // The code has checked a type. One claim changes at a time, because another may end the run.
    const lost = this.lostIn(absent)
    let doubt: Suspicion | undefined
    for (const name of names) {
      const isMeant = (place: string): boolean => this.caseAt(place, name) !== undefined
      let untold = lost
      for (const standIn of standIns) {
        if (untold.length === 0) break
        const { places, hasReturned } = await runWith([name], standIn)
        const passed = untold.find(place => this.arrives(places, place, standIn))
        if (passed !== undefined && !isMeant(passed)) return this.suspicion(passed, [name], true)
        if (passed !== undefined) doubt ??= this.suspicion(passed, [name], false)
        // The code has accepted the value, and has another branch for it.
        const isUsed = hasReturned && [...places.keys()].some(place => places.count(place, one => one === standIn) > 0)
        untold = untold.filter(place => !isUsed && (places.get(place)?.length ?? 0) < first.get(place)!.length)
      }
      // No other value gets as far as these lookups, so only the field's name is left to go by.
      for (const place of untold) {
        const operand = first.get(place)![0]!
        if (operand.at.endsWith('.eq')) continue
        if (!isMeant(place) && isNamed(operand, name)) return this.suspicion(place, [name], true)
        doubt ??= this.suspicion(place, [name], false)
      }
    }
    return doubt
  }

  /** A fallback such as `?? null` stays when the claims are absent. */
  private lostIn(absent: Places): readonly string[] {
    return this.places.filter(place => this.first.isLostIn(absent, place, this.empty))
  }

  /** Whether the run with `other` in the claims has that value in the place of the empty one. */
  private arrives(places: Places, place: string, other: unknown): boolean {
    const { first, empty } = this
    // Code can derive other text from `''`, as `toLowerCase` does, but nothing from `null`.
    const test = (one: unknown): boolean => (empty === null ? one === other : one !== empty)
    return first.isLostIn(places, place, empty) && places.count(place, test) > first.count(place, test)
  }

  private caseAt(place: string, name: string) {
    return caseOf(`${this.source}`, name, this.empty, this.first.get(place)![0]!.fields)
  }

  private suspicion(place: string, blamed: readonly string[], isSure: boolean): Suspicion {
    const literal = this.empty === null ? 'null' : "''"
    const cause = `${place.split('\n')[0]} is ${literal}, and the user lacks the claim "${blamed.join('" or "')}"`
    return { cause, literal, isSure }
  }
}

/** One for each empty value that the run has both read from a claim and looked up. */
export const suspectsIn = (first: Places, read: ReadonlyMap<unknown, Iterable<string>>, source: unknown): Suspects[] =>
  [...read].map(([empty, names]) => new Suspects(first, empty, names, source)).filter(({ places }) => places.length > 0)
