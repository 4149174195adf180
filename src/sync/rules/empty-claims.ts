/**
 * U17 for claims that are `null` or `''`. A lookup may mean such a value, or may have got it from a
 * claim. Further runs of the code, with other values in those claims, tell these apart: a constant
 * stays, and a claim changes.
 */
import type { Who } from '../../api/types.ts'
import { isPermanentDamage } from '../../base/permanent-damage.ts'
import { isRecord } from '../../collections/format/values.ts'
import { isArray } from '../../core-ports/options.ts'
import { ForGuest, isTransient } from '../protocol/errors.ts'
import { isEmpty, isNamed, type Operand } from './operands.ts'

/** The open operands of one run, by their place. */
export class Places extends Map<string, Operand[]> {
  /** @param source Names what is looked up. */
  add(source: string, operands: Iterable<Operand>): void {
    for (const operand of operands) {
      if (!operand.isOpen) continue
      // A branch or an element has another position in a run that leaves an earlier one out.
      const place = `${operand.at.replace(/(?<=\.or)\[\d+]|(?<=\.anyOf)\.\d+/g, '')} of ${source}`
      if (this.get(place)?.push(operand) === undefined) this.set(place, [operand])
    }
  }
}

/** Runs the code for these claims without any effect, and adds its operands to `places`. */
export type Probe = (claims: Who['claims'], places: Places) => Promise<unknown>

/** Most checks of a claim accept a UUID. Its digits survive a change of case. */
const standIn = '70150452-9304-4860-8127-305196371948'
/** A user may choose some claims, and must not cause any number of runs. */
const probesMax = 16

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

/**
 * Says where a run has passed on a claim with the value `empty`, if it has.
 * @param names The claims with that value which the run has read.
 */
export async function passedClaim(
  first: Places,
  claims: Who['claims'],
  empty: unknown,
  names: readonly string[],
  probe: Probe,
): Promise<string | undefined> {
  const count = (places: Places, place: string, test: (value: unknown) => boolean): number =>
    places.get(place)?.filter(({ value }) => test(value)).length ?? 0
  const lost = (places: Places, place: string): boolean =>
    count(places, place, one => one === empty) < count(first, place, one => one === empty)
  // Code can derive other text from `''`, as `toLowerCase` does, but nothing from `null`.
  const gained = (places: Places, place: string, other: unknown): boolean => {
    const test = (one: unknown): boolean => (empty === null ? one === other : one !== empty)
    return lost(places, place) && count(places, place, test) > count(first, place, test)
  }
  const runWith = async (changed: readonly string[], other: unknown): Promise<Places> => {
    const places = new Places()
    const changedClaims = withEmpty(claims, '', (name, one) => (one === empty && changed.includes(name) ? other : one))
    await probe(changedClaims as Who['claims'], places).catch(error => {
      if (error instanceof ForGuest || isTransient(error) || isPermanentDamage(error)) throw error
    })
    return places
  }
  const cause = (place: string, blamed: readonly string[]): string =>
    `${place} is ${empty === null ? null : "''"}, and the user lacks the claim "${blamed.join('" or "')}"`

  let open = [...first.keys()].filter(place => lost(new Places(), place))
  if (open.length === 0) return undefined
  // A fallback such as `?? null` stays when the claims are absent.
  const absent = await runWith(names, undefined)
  open = open.filter(place => lost(absent, place))
  if (open.length === 0) return undefined
  const found = open.find(place => gained(absent, place, undefined))
  if (found !== undefined || names.length > probesMax) return cause(found ?? open[0]!, names)
  // The code has checked a type. One claim changes at a time, because another may end the run.
  for (const name of names) {
    const present = await runWith([name], standIn)
    for (const place of open) {
      const operands = first.get(place)!
      // If no other value gets as far as the lookup, only the field's name is left to go by.
      const isUntold = count(present, place, () => true) < operands.length && !place.includes('.eq of ')
      if (gained(present, place, standIn) || (isUntold && isNamed(operands[0]!, name))) return cause(place, [name])
    }
  }
  return undefined
}
