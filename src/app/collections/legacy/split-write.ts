/**
 * Splits an update or put that has to cross `migrate` and then steps. What it makes of the fields
 * that steps name becomes an update of the version at which they start, which the steps carry
 * exactly. The rest is merged as in an app without steps.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { isOperator, operatorOf } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { areTimesInOrder, fieldOf, isSame, valueAt, withoutUndefined } from '../format/values.ts'
import { picked } from '../migrations/run-steps.ts'
import { type DeclaredNames, declaredNames, namesIn } from '../revision/declared-names.ts'
import type { Definition } from '../schema/definitions.ts'
import { applied, mapChange } from '../schema/operators.ts'
import { filled, type OldWrite } from './migrated-write.ts'
import { differences, Probes, remedy, type Sample, varied } from './probes.ts'
import type { StepFields } from './step-fields.ts'
import { completed, undetermined } from './without-base.ts'

export interface SplitWrite {
  /** The argument of an update, without its version and id. Undefined if steps name none of it. */
  readonly forSteps: Fields | undefined
  /** Undefined if nothing is left. */
  readonly rest: OldWrite | undefined
}

/** The top-level fields into which `migrate` puts a named field. */
interface Route {
  readonly name: string
  readonly targets: readonly string[]
  /** Those that get its value as it is, whatever the other fields are. */
  readonly copies: readonly string[]
}

interface Splitting {
  readonly probes: Probes
  readonly fields: StepFields
  readonly old: OldWrite
  readonly current: Fields
  /** A removed field is `undefined`. */
  readonly change: Fields
  readonly after: Sample
}

/** @param notes The `names` of the draft. @throws VALIDATION, and as `assertConfirmed`. */
export async function splitWrite(
  definition: Definition,
  fields: StepFields,
  old: OldWrite,
  notes: DeclaredNames | undefined,
  current: Fields,
): Promise<SplitWrite> {
  const { write, base, author } = old
  const probes = new Probes(definition, old.from)
  const removed = write === 'put' ? [...(author([]) ?? Object.keys(base ?? current))] : []
  const { [definition.key]: _, ...change }: Fields = {
    ...Object.fromEntries(removed.map(name => [name])),
    ...old.fields,
  }
  const input = await inputOf(probes, old, change, current)
  const [after, before] = await probes.samples(base === undefined ? [input] : [input, base])
  if (after === undefined) throw probes.refusal('migrate fails on its result; make it again')
  const splitting: Splitting = { probes, fields, old, current, change, after }
  const declared = namesIn(declaredNames(definition, current))([])
  // A spread also passes on fields that the schema then strips.
  const isKept = (name: string) =>
    fields.names.has(name) || Object.hasOwn(current, name) || declared?.has(name) === true
  const routes: Route[] = []
  for (const name of Object.keys(change)) routes.push(await routeOf(splitting, name, isKept))
  const isInUse = (name: string) => (fields.names.has(name) ? !fields.isUnused(name) : declared?.has(name) !== false)
  assertNotGenerated(
    splitting,
    routes.filter(({ targets }) => !targets.some(isInUse)),
  )
  const isLost = routes.some(({ targets }) => targets.length === 0)
  // The probes may have missed a target. The real values show it, and a put gives every field.
  const shown = write === 'put' && isLost ? Object.keys(after.steady) : []
  if (before !== undefined) shown.push(...differences(before.steady, after.steady).map(([name]) => name!))
  const used = shown.filter(name => !fields.leftovers.has(name))
  const reached = [...new Set([...routes.flatMap(({ targets }) => targets), ...used])].filter(name =>
    fields.names.has(name),
  )
  // Plain copies go along, because the schema may check fields against each other.
  const isCopied = ({ targets, copies }: Route) => reached.length > 0 && targets.length > 0 && isSame(targets, copies)
  const isMoved = (route: Route): boolean =>
    isCopied(route) || (route.targets.length > 0 && route.targets.every(name => fields.names.has(name)))
  const copies = new Map(
    routes.flatMap(route =>
      route.copies.filter(one => isCopied(route) || fields.names.has(one)).map(one => [one, route.name] as const),
    ),
  )
  const derived = reached.filter(name => !copies.has(name))
  if (write === 'update') {
    const operated = routes.find(
      ({ name, targets }) => isOperator(change[name]) && targets.some(one => derived.includes(one)),
    )
    if (operated !== undefined)
      throw probes.refusal(`the migration changes "${operated.name}", which has an operator; make it again`)
    const written = fields.reachOf(reached).names
    await assertBaseHolds(
      splitting,
      derived,
      isLost ? [...fields.names].filter(name => !written.includes(name) && !fields.isUnused(name)) : [],
    )
  }
  return {
    forSteps: reached.length === 0 ? undefined : updateOf(splitting, copies, derived, notes),
    rest: routes.length > 0 && routes.every(isMoved) ? undefined : without(old, routes.filter(isMoved)),
  }
}

/** The author's document after the write. Removed elements are added, so probes see them, too. */
async function inputOf(probes: Probes, { write, base }: OldWrite, change: Fields, current: Fields): Promise<Fields> {
  const { definition } = probes
  const adding = mapChange(change, value =>
    isOperator(value) && value.kind === 'arrayRemove' ? operatorOf('arrayUnion', value.operand) : value,
  )
  const values = picked(applied(definition, base ?? {}, adding), Object.keys(change))
  if (base === undefined && write === 'update') return completed(probes, values, current)
  return withoutUndefined({ ...base, ...values, [definition.key]: current[definition.key] })
}

async function routeOf(splitting: Splitting, name: string, isKept: (name: string) => boolean): Promise<Route> {
  const { probes, fields, old, change, after } = splitting
  const [value, former] = [fieldOf(after.input, name), fieldOf(old.base, name)]
  // `migrate` may move a part that this value leaves out.
  const whole = filled(value, [name], old.author)
  const ofWhole = isSame(whole, value) ? undefined : await probes.effectOf(after, { [name]: whole })
  const places = [...(await probes.dependents(after, name, [former])), ...(ofWhole?.places ?? [])]
  const found = (await probes.copiesOf(after, name, former)).filter(place => place.length === 1)
  const all = [...new Set([...found, ...places].map(([target]) => target!))].filter(isKept)
  // A host refuses the write of a leftover (K15), so that is only the last resort.
  const others = all.filter(target => !fields.leftovers.has(target))
  const targets = others.length > 0 ? others : all
  const joined = found.length === 0 ? [] : await followingOthers(splitting, [name])
  const takesWhole = (target: string): boolean =>
    ofWhole === undefined ||
    (ofWhole.result === undefined ? !isOperator(change[name]) : isSame(ofWhole.result[target], whole))
  const isCopy = (target: string) => found.some(([one]) => one === target) && !joined?.includes(target)
  return { name, targets, copies: targets.filter(target => isCopy(target) && takesWhole(target)) }
}

/** A drawn value may depend on an edited field that has no other place, as a salted hash does. */
function assertNotGenerated({ probes, old, change, after }: Splitting, unused: readonly Route[]): void {
  const edited = unused.find(({ name }) => !isSame(change[name], fieldOf(old.base, name)))
  const [result] = after.results
  if (edited !== undefined && differences(result, after.steady).some(at => !areTimesInOrder(valueAt(result, at))))
    throw probes.refusal(`the present version has no place for "${edited.name}"`)
}

/** The fields that are seen to depend on others than these. Undefined if `migrate` fails. */
async function followingOthers({ probes, after }: Splitting, names: readonly string[]) {
  const absent = new Map<string, string>()
  await probes.run(after.input, other => void absent.set(other, '~'))
  const own = picked(after.input, [...names, probes.definition.key])
  const others = { ...Object.fromEntries(absent), ...(varied(after.input) as Fields), ...own }
  const { result, places } = await probes.effectOf(after, others)
  return result && places.map(([name]) => name!)
}

/**
 * `migrate` computes the derived fields from the base, which counts only while it migrates to the
 * stored values (D11). A function of a step can hide another user's write even then.
 * @param unchanged Further fields that the update may affect.
 */
async function assertBaseHolds(splitting: Splitting, derived: readonly string[], unchanged: readonly string[]) {
  const { probes, fields, old, current, change } = splitting
  const { base, doubts } = old
  if (base === undefined && derived.length > 0) throw probes.refusal(undetermined)
  if (base === undefined || doubts === undefined) return
  const { names, hasFunction } = fields.reachOf(derived)
  if (derived.length > 0 && (hasFunction || doubts.refused || doubts.undecided)) {
    const joined = await followingOthers(splitting, Object.keys(change))
    const name = derived.find(one => joined?.includes(one) !== false)
    if (name !== undefined && (hasFunction || doubts.refused))
      throw probes.refusal(`"${name}" also follows from former fields that it does not set; ${remedy}`)
    if (name !== undefined)
      throw new HarmonyError('VERSION_MISMATCH', 'the base of this draft depends on the outcome of an earlier one')
  }
  if (!(await fields.follow([...names, ...unchanged], base, current)))
    throw probes.refusal(`a field that follows from it was changed by another write since; ${remedy}`)
}

/** Only the real run of `migrate` gives values. @param copies The named field for each target. */
function updateOf(
  { probes, old, change, after }: Splitting,
  copies: ReadonlyMap<string, string>,
  derived: readonly string[],
  notes: DeclaredNames | undefined,
): Fields {
  const copied = Object.fromEntries([...copies].map(([target, name]) => [target, change[name]]))
  const opening = (name: string): string => JSON.stringify([name]).slice(0, -1)
  const inner = [...copies].flatMap(([target, name]) =>
    Object.entries(notes ?? {})
      .filter(([text]) => text.startsWith(opening(name)))
      .map(([text, list]) => [opening(target) + text.slice(opening(name).length), list]),
  )
  const names = {
    ...Object.fromEntries(inner),
    '[]': [probes.definition.key, ...copies.keys(), ...derived],
    previewed: notes?.['previewed'],
  }
  // A base is the evidence that the values are the output of the author's schema. What `migrate`
  // has moved or changed is an input of the present schema, as for a stored document.
  const inPlace = [...copies].flatMap(([target, name]) => (target === name ? [name] : []))
  const evidence = old.isOutput && { base: {}, made: picked(change, inPlace) }
  return { change: { ...copied, ...picked(after.results[0], derived) }, names, ...evidence }
}

/** A put needs all its fields for `migrate`, so the moved ones only count as undeclared. */
function without(old: OldWrite, moved: readonly Route[]): OldWrite {
  const isLeft = (name: unknown): boolean => !moved.some(route => route.name === name)
  if (old.write === 'update') return { ...old, fields: picked(old.fields, Object.keys(old.fields).filter(isLeft)) }
  const declared = old.author([])
  const left = declared && new Set([...declared].filter(isLeft))
  return { ...old, author: place => (place.length === 0 ? left : old.author(place)) }
}
