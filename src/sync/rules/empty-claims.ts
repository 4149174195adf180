/**
 * U17 for claims that are `null` or `''`. A lookup may mean such a value, or may have got it from a
 * claim. Further runs of the code, with other values in those claims, tell these apart: a constant
 * stays, and a claim changes. A run that does not reach the lookup proves nothing.
 */
import type { Who } from '../../api/types.ts'
import { isRecord } from '../../collections/format/values.ts'
import { isArray } from '../../core-ports/options.ts'
import { caseOf } from './claim-cases.ts'
import { isEmpty, isNamed, type Operand } from './operands.ts'

/** The open operands of one run, by their place. The first line of a place is for the operator. */
export class Places extends Map<string, Operand[]> {
  /** @param source Names what is looked up, and has the call site in further lines. */
  add(source: string, operands: Iterable<Operand>): void {
    for (const operand of operands) {
      if (!operand.isOpen) continue
      // A branch or an element has another position in a run that leaves an earlier one out.
      const place = `${operand.at.replace(/(?<=\.or)\[\d+]|(?<=\.anyOf)\.\d+/g, '')} of ${source}`
      if (this.get(place)?.push(operand) === undefined) this.set(place, [operand])
    }
  }
}

/** Runs the code for these claims without any effect, and fills `places`. True if it returns. */
export type Probe = (claims: () => unknown, places: Places) => Promise<boolean>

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

/**
 * Says where a run has passed on a claim with the value `empty`, or may have.
 * @param names The claims with that value which the run has read.
 * @param source The text of the app's function.
 */
export async function passedClaim(
  first: Places,
  claims: Who['claims'],
  empty: unknown,
  names: readonly string[],
  source: string,
  probe: Probe,
): Promise<{ readonly cause: string; readonly isSure: boolean } | undefined> {
  const count = (places: Places, place: string, test: (value: unknown) => boolean): number =>
    places.get(place)?.filter(({ value }) => test(value)).length ?? 0
  const lost = (places: Places, place: string): boolean =>
    count(places, place, one => one === empty) < count(first, place, one => one === empty)
  // Code can derive other text from `''`, as `toLowerCase` does, but nothing from `null`.
  const gained = (places: Places, place: string, other: unknown): boolean => {
    const test = (one: unknown): boolean => (empty === null ? one === other : one !== empty)
    return lost(places, place) && count(places, place, test) > count(first, place, test)
  }
  const runWith = async (changed: readonly string[], other: unknown) => {
    const places = new Places()
    const changedClaims = () =>
      withEmpty(claims, '', (name, one) => (one === empty && changed.includes(name) ? other : one))
    return { places, hasReturned: await probe(changedClaims, places) }
  }
  const verdict = (place: string, blamed: readonly string[], isSure: boolean) => ({
    cause: `${place.split('\n')[0]} is ${empty === null ? null : "''"}, and the user lacks the claim "${blamed.join('" or "')}"`,
    isSure,
  })

  let open = [...first.keys()].filter(place => count(first, place, one => one === empty) > 0)
  if (open.length === 0) return undefined
  // A fallback such as `?? null` stays when the claims are absent.
  const absent = (await runWith(names, undefined)).places
  open = open.filter(place => lost(absent, place))
  if (open.length === 0) return undefined
  const caseAt = (place: string, name: string) => caseOf(source, name, empty, first.get(place)![0]!.fields)
  const found = open.find(
    place => gained(absent, place, undefined) && !names.some(name => caseAt(place, name) === 'compared'),
  )
  if (found !== undefined) return verdict(found, names, true)
  // The code has checked a type. One claim changes at a time, because another may end the run.
  let doubt: ReturnType<typeof verdict> | undefined
  for (const name of names) {
    const isMeant = (place: string): boolean => caseAt(place, name) !== undefined
    let untold = open
    for (const standIn of standIns) {
      if (untold.length === 0) break
      const { places, hasReturned } = await runWith([name], standIn)
      const passed = untold.find(place => gained(places, place, standIn))
      if (passed !== undefined && !isMeant(passed)) return verdict(passed, [name], true)
      if (passed !== undefined) doubt ??= verdict(passed, [name], false)
      // The code has accepted the value, and has another branch for it.
      const isUsed = hasReturned && [...places.keys()].some(place => count(places, place, one => one === standIn) > 0)
      untold = untold.filter(place => !isUsed && (places.get(place)?.length ?? 0) < first.get(place)!.length)
    }
    // No other value gets as far as these lookups, so only the field's name is left to go by.
    for (const place of untold) {
      const operand = first.get(place)![0]!
      if (operand.at.endsWith('.eq')) continue
      if (!isMeant(place) && isNamed(operand, name)) return verdict(place, [name], true)
      doubt ??= verdict(place, [name], false)
    }
  }
  return doubt
}
