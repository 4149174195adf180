/**
 * An update or put of an older schema version, on a document of the present one. It is a three-way
 * merge of `migrate(base)`, `migrate(base + change)` and the stored document.
 *
 * D11  A named field that `migrate` keeps or renames is always written. An update writes a derived
 *      field only while the stored one equals that of its base, and is refused otherwise. What
 *      `migrate` draws is no edit.
 */
import { isOperator } from '../../../kv/encoding/operator.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import {
  areTimesInOrder,
  fieldOf,
  isRecord,
  isSame,
  type Path,
  valueAt,
  withoutFieldAt,
  withoutUndefined,
} from '../format/values.ts'
import { changedDocument, ofOlderVersion, type Run } from '../revision/changed-document.ts'
import { declaredNames, type NamesAt, namesIn, objectsAt, withFieldsOf } from '../revision/declared-names.ts'
import { partnersOf } from '../revision/list-pairs.ts'
import { upgraded } from '../revision/revision.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import type { DefaultsIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf, placeOf } from '../schema/field-tree.ts'
import { applied, mapChange, ValueSet } from '../schema/operators.ts'
import { carriedOut, probed, type Soon } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { assertConfirmed, type Doubts } from './doubted-base.ts'
import { assertConverted } from './former-fields.ts'
import {
  common,
  differences,
  drawn,
  mapLeaves,
  matches,
  Probes,
  remedy,
  type Sample,
  shifted,
  touches,
  varied,
} from './probes.ts'
import { assertDerivedInSource, assertDetermined, completed, undetermined } from './without-base.ts'

export interface OldWrite {
  readonly write: 'put' | 'update'
  /** The version of `fields` and `base`. */
  readonly from: number
  readonly fields: Fields
  /** The author's schema has transformed the fields already. */
  readonly isOutput: boolean
  readonly author: NamesAt
  readonly base: Fields | undefined
  /** Undefined if the base is the stored document. */
  readonly doubts: Doubts | undefined
  /** What earlier runs have drawn, as for an object that a patch creates. */
  readonly defaults?: DefaultsIn | undefined
}

/** What an ordinary `update` makes of a document. */
export type Update = (stored: Fields, change: Fields | (() => Fields)) => Soon<Fields | undefined>

/** Where the migration puts a named field. */
interface Route {
  readonly name: string
  /** The places that get the field's value unchanged. */
  readonly copies: readonly Place[]
  /** Other places that depend on the field. */
  readonly derived: readonly Place[]
}

interface Merging {
  readonly probes: Probes
  readonly old: OldWrite
  readonly current: Fields
  /** A removed field is `undefined`. */
  readonly change: Fields
  /** Undefined without a base. */
  readonly before: Sample | undefined
  readonly after: Sample
}

/** Returns the document to store. @throws VALIDATION */
export async function migratedWrite(
  definition: Definition,
  draft: OldWrite,
  current: Fields,
  update: Update,
): Promise<Fields> {
  const probes = new Probes(definition, draft.from)
  const old = await withValues(probes, draft, current)
  const { write, fields, base, author } = old
  const removed = write === 'put' ? [...(author([]) ?? Object.keys(base ?? current))] : []
  const { [definition.key]: _, ...change }: Fields = { ...Object.fromEntries(removed.map(name => [name])), ...fields }
  const isWhole = base !== undefined || write === 'put'
  const input = isWhole
    ? withoutUndefined({ ...base, ...change, [definition.key]: current[definition.key] })
    : await completed(probes, change, current)
  const [after, before] = await probes.samples(base === undefined ? [input] : [input, base])
  if (after === undefined) throw probes.refusal('migrate fails on its result; make it again')
  const merging: Merging = { probes, old, current, change, before, after }
  const routes: Route[] = []
  for (const name of Object.keys(change)) routes.push(await routeOf(merging, name))
  const document = await validatedMerge(merging, await merge(merging, routes), update)
  await assertEffect(merging, routes, document)
  // The value of a kept or renamed field does not come from the base.
  if (old.doubts && isGuarded(merging) && routes.some(one => one.copies.length === 0 || one.derived.length > 0)) {
    const derived = routes.flatMap(route => route.derived)
    await assertConfirmed({ ...merging, before: before!, document }, derived, old.doubts)
  }
  return document
}

/**
 * Turns the operators of a draft into values. Their fields have to be the same in both versions, so
 * the base takes them from the stored document.
 * @throws VALIDATION
 */
async function withValues(probes: Probes, old: OldWrite, current: Fields): Promise<OldWrite> {
  const { fields, base } = old
  const names = Object.keys(fields).filter(name => isOperator(fields[name]))
  if (names.length === 0) return old
  const { definition } = probes
  const ofNames = (source: Fields): Fields => Object.fromEntries(names.map(name => [name, fieldOf(source, name)]))
  const changed = (name: string) =>
    probes.refusal(`the migration changes "${name}", which has an operator; make it again`)
  const assertKept = async (values: Fields): Promise<void> => {
    const input = base === undefined ? await completed(probes, values, current) : { ...base, ...values }
    const [sample] = await probes.samples([input])
    for (const name of Object.keys(values)) {
      const copies = sample === undefined ? [] : await probes.copiesOf(sample, name, fieldOf(base, name))
      if (!copies.some(place => isSame(place, [name]))) throw changed(name)
    }
  }
  if (base !== undefined) await assertKept(definedIn(ofNames(base)))
  await assertKept(ofNames(applied(definition, current, ofNames(fields))))
  const schemas = {
    wider: namesIn(declaredNames(definition, applied(definition, current, fields))),
    narrower: old.author,
    onlyAbsent: true,
  }
  const whole = mapChange(fields, (value, place) => withFieldsOf(value, valueAt(current, place), schemas, place))
  const doubtOf: Run['doubtOf'] = place => {
    // The elements of the base were seen to stay as they are, so none is the operand in a new form.
    const known = new ValueSet([valueAt(base, place)].flat())
    const mayHaveIt = ![valueAt(current, place)].flat().every(one => known.has(one))
    return (operand, isCurrent) =>
      mayHaveIt && !isCurrent && (typeof operand === 'object' || base === undefined)
        ? ofOlderVersion(`version ${old.from}`)
        : undefined
  }
  const run = async (change: Fields) =>
    carriedOut(changedDocument(definition, current, change, { doubtOf, defaults: old.defaults }))
  // The operators may need the other fields of the change, such as a new tag.
  const result = await run(whole).catch(() => run(ofNames(whole)))
  // The probes above have not seen the fields that a patch removes, or leaves out of an object.
  const has = (names: NamesAt, path: Path) => names(placeOf(path).slice(0, -1))?.has(path.at(-1))
  const isFormer = (path: Path): boolean => has(old.author, path) === true && has(schemas.wider, path) === false
  const isNew = (path: Path): boolean =>
    path.length > 1 && has(old.author, path) === false && has(schemas.wider, path) === true
  const paths: Path[] = []
  mapChange(ofNames(fields), (value, place) => {
    if (value === undefined && has(schemas.wider, place) === false) paths.push(place)
    if (!isOperator(value))
      paths.push(...missingIn(value, filled(value, place, old.author), false, place).filter(isFormer))
  })
  const outcome = { given: result, stored: current, results: [result] }
  if (paths.length > 0)
    await assertConverted([{ definition, version: old.from, base, paths, isNew, isFormer, ...outcome }])
  return {
    ...old,
    fields: { ...fields, ...ofNames(result) },
    // These values have the newer fields already.
    author: place => (names.includes(place[0]!) ? undefined : old.author(place)),
    base: base && withoutUndefined({ ...base, ...ofNames(current) }),
  }
}

/** Without `undefined` at any depth. A probe would give such a field a value. */
function definedIn(fields: Fields): Fields {
  const entries = Object.entries(withoutUndefined(fields))
  return Object.fromEntries(entries.map(([name, value]) => [name, isRecord(value) ? definedIn(value) : value]))
}

/** A put replaces what others have written, and an update without a base cannot know of it. */
const isGuarded = ({ old, before }: Merging): boolean => old.write === 'update' && before !== undefined

/** Whether the author's field is a list or a map. */
const hasEntries = ({ change, old }: Merging, name: string): boolean =>
  [change[name], fieldOf(old.base, name)].some(one => isArray(one) || isRecord(one))

/**
 * A single value may give a key of a map. Its former key is then known only from the base.
 * @throws VALIDATION
 */
function assertKeyKnown({ probes, current, before, after }: Merging, derived: readonly Place[]): void {
  const keys = derived.filter(place => fieldsOf(probes.definition).isEntry(place))
  const isStored = ({ steady }: Sample): boolean =>
    keys.every(
      place => valueAt(steady, place) === undefined || matches(valueAt(steady, place), valueAt(current, place)),
    )
  const givesKey = keys.some(place => valueAt(after.steady, place) === undefined)
  if (givesKey && !isStored(after) && !(before && isStored(before))) throw changedSince(probes, keys[0]!.slice(0, -1))
}

const placesOf = ({ copies, derived }: Route): Place[] => [...copies, ...derived]

/** The value with a placeholder for each part that it leaves out, and its author declares. */
export function filled(value: unknown, at: Place, author: NamesAt): unknown {
  if (isArray(value)) return value.map(one => filled(one, at, author))
  if (!isRecord(value)) return value
  const names = [...(author(at) ?? []), ...Object.keys(value)].map(String)
  return Object.fromEntries(names.map(one => [one, filled(fieldOf(value, one) ?? '~', [...at, one], author)]))
}

async function routeOf(merging: Merging, name: string): Promise<Route> {
  const { probes, old, current, after } = merging
  const former = fieldOf(old.base, name)
  let copies = await probes.copiesOf(after, name, former)
  // If the field itself stays, any other copy of it is independent, and is not written.
  if (copies.some(place => isSame(place, [name])) && Object.hasOwn(current, name)) copies = [[name]]
  if (isGuarded(merging) && copies.some(place => !isSame(place, [name]))) {
    // A join with an empty text looks like a rename.
    const others = { ...(varied(after.input) as Fields), [name]: fieldOf(after.input, name) }
    const absent = new Map<string, string>()
    await probes.run(after.input, other => void absent.set(other, '~'))
    const { places } = await probes.effectOf(after, { ...Object.fromEntries(absent), ...others })
    copies = copies.filter(place => !touches(places, place))
  }
  const isStored = (place: Place): boolean => valueAt(current, place) !== undefined
  // The values that the new one replaces show best what depends on the field.
  const replaced = [former, ...copies.map(place => valueAt(current, place))]
  let places: Place[] = []
  for (const value of replaced) places.push(...(await probes.effectOf(after, { [name]: value })).places)
  // An object is written whole, also those of its parts that equal the base.
  const hasParts = copies.length === 0 && isRecord(after.input[name])
  if (!isGuarded(merging) || hasParts || ![...copies, ...places].some(isStored))
    places = await probes.dependents(after, name, replaced)
  if (isGuarded(merging) && ![...copies, ...places].some(isStored)) {
    // Other fields may hide its effect, as a price of 0 hides that of its unit.
    const [other] = await probes.samples([{ ...(varied(after.input) as Fields), [name]: fieldOf(after.input, name) }])
    places.push(...(other === undefined ? [] : await probes.dependents(other, name, [former])))
  }
  const whole = filled(after.input[name], [name], old.author)
  if (!isSame(whole, after.input[name])) places.push(...(await probes.effectOf(after, { [name]: whole })).places)
  const derived = places.filter(place => !touches(copies, place))
  // Of an object that depends on the field, only the parts that do are written.
  const isOuter = (place: Place): boolean => derived.some(one => one.length > place.length && touches([one], place))
  return { name, copies, derived: derived.filter(place => !isOuter(place)) }
}

/** One place in all documents of the merge. */
interface Sides {
  /** The parts of the results that are equal in all runs (`Sample.steady`). */
  readonly before: unknown
  readonly after: unknown
  /** `after` with the values that one run has drawn. */
  readonly result: unknown
  readonly current: unknown
  /** Of a put: the results for other values. A part that differs in one follows from the put. */
  readonly probed?: readonly unknown[] | undefined
  /** Of a put: whether only this schema declares a field. Its place starts from this one. */
  readonly isNewer?: ((place: Place) => boolean) | undefined
}

/** Applies what differs between `before` and `after`. List elements keep their drawn values. */
function merged(sides: Sides, isForced = false): unknown {
  const { before, after, result, current, probed, isNewer } = sides
  if (!isForced && [before, ...(probed ?? [])].every(one => isSame(one, after))) return current
  if (isArray(before) && isArray(after) && isArray(current)) {
    const [from, to] = [before, after].map(
      list => mapLeaves(list, leaf => (leaf === drawn ? undefined : leaf)) as unknown[],
    )
    const stored = matches(before, current) ? [...current.keys()] : partnersOf(from!, current)
    return partnersOf(to!, from!).map((j, i) => {
      const element = { ...sidesAt(sides, [i]), before: before[j], current: current[stored[j]!] }
      return element.current === undefined ? element.result : merged(element)
    })
  }
  if (!isRecord(before) || !isRecord(after) || !isRecord(current))
    return after === drawn && before === drawn ? (current ?? result) : result
  // No probe can name the entries that another writer has added to a map.
  const isAdded = (name: string): boolean => !Object.hasOwn(after, name) && isNewer?.([name]) === false
  const names = Object.keys({ ...current, ...before, ...after })
  const fields = names.map(name => [name, merged(sidesAt(sides, [name]), isAdded(name))])
  return withoutUndefined(Object.fromEntries(fields))
}

const sidesAt = ({ before, after, result, current, probed, isNewer }: Sides, place: Path): Sides => ({
  before: valueAt(before, place),
  after: valueAt(after, place),
  result: valueAt(result, place),
  current: valueAt(current, place),
  probed: probed?.map(one => valueAt(one, place)),
  isNewer: isNewer && (inner => isNewer([...placeOf(place), ...inner])),
})

/** Maps each part, also an empty list or map. The elements of a list have one place. */
function mapParts(value: unknown, map: (part: unknown, place: string) => unknown, place = ''): unknown {
  if (isArray(value) && value.length > 0) return value.map(one => mapParts(one, map, place))
  if (!isRecord(value) || Object.keys(value).length === 0) return map(value, place)
  const entries = Object.entries(value).map(([name, part]) => [name, mapParts(part, map, `${place}.${name}`)])
  return Object.fromEntries(entries)
}

/** Whether the lists of objects have equal lengths. Otherwise their elements cannot be compared. */
function hasElementsOf(steady: unknown, result: unknown): boolean {
  if (isArray(steady) && steady.some(isRecord) && fieldOf(result, 'length') !== steady.length) return false
  if (!isArray(steady) && !isRecord(steady)) return true
  return Object.entries(steady).every(([step, part]) => hasElementsOf(part, fieldOf(result, step)))
}

/**
 * A list is one place of a route. These results tell which parts of its elements a field gives.
 * One is undefined if `migrate` takes no other value for a part.
 */
async function resultsFor({ probes, old, after }: Merging, name: string): Promise<unknown[]> {
  const value = after.input[name]
  const results: unknown[] = []
  const probe = async (other: unknown): Promise<'told' | 'shifted' | 'failed'> => {
    const result = isSame(other, value) ? undefined : await probes.run({ ...after.input, [name]: other })
    if (result === undefined) return 'failed'
    if (!hasElementsOf(after.steady, result)) return 'shifted'
    results.push(result)
    return 'told'
  }
  const asText = (make: (text: string) => string) => (part: unknown) => (typeof part === 'string' ? make(part) : part)
  const literals = probes.literals.map(text => asText(() => text))
  for (const other of [filled(value, [name], old.author), ...literals.map(map => mapLeaves(value, map))])
    await probe(other)
  if ((await probe(mapParts(value, varied))) === 'told') return results
  // `migrate` parses or filters by some part, such as an address. A smaller change may pass.
  const places = new Set<string>()
  mapParts(value, (_, place) => places.add(place))
  for (const place of places) {
    const outcomes = new Set<string>()
    for (const map of [varied, asText(text => `${text}1`), shifted, ...literals])
      if (!outcomes.has('told'))
        outcomes.add(await probe(mapParts(value, (part, at) => (at === place ? map(part) : part))))
    if (outcomes.size === 1 && outcomes.has('failed')) results.push(undefined)
  }
  return results
}

/** Like `withValueAt`, but creates the objects on the way. */
function withPlace(whole: unknown, [step, ...rest]: Place, value: unknown): unknown {
  if (step === undefined) return value
  if (!isRecord(whole) && value === undefined) return whole
  return withoutUndefined({ ...(isRecord(whole) ? whole : {}), [step]: withPlace(fieldOf(whole, step), rest, value) })
}

/** @throws VALIDATION if another writer has changed a derived field. */
async function merge(merging: Merging, routes: readonly Route[]): Promise<Fields> {
  const { probes, old, current, change, before, after } = merging
  const result = after.results[0]!
  const sides: Sides = { before: before?.steady, after: after.steady, result, current }
  let document = before === undefined ? current : merged(sides)
  if (isGuarded(merging)) await assertUncontested(merging, before!, routes)
  const own = namesIn(declaredNames(probes.definition, result, () => [result, current]))
  const declares = (names: NamesAt, place: Place): boolean => names(place.slice(0, -1))?.has(place.at(-1)) === true
  const isNewer = (place: Place): boolean => declares(own, place) && !declares(old.author, place)
  for (const { name, copies, derived } of routes) {
    if (!hasEntries(merging, name)) assertKeyKnown(merging, derived)
    const putsList = old.write === 'put' && derived.some(place => isArray(valueAt(before?.steady, place)))
    const forced: Sides = putsList ? { ...sides, probed: await resultsFor(merging, name), isNewer } : sides
    // The objects around a derived place belong to the result, also if they stay empty.
    for (const outer of derived.flatMap(place => place.map((_, depth) => place.slice(0, depth))))
      if (isRecord(valueAt(result, outer)) && !isRecord(valueAt(document, outer)))
        document = withPlace(document, outer, {})
    for (const place of isGuarded(merging) ? [] : derived) {
      const value = merged(sidesAt(forced, place), true)
      // Without a probe, a part that another writer has changed may or may not follow from the put.
      const known = forced.probed?.filter(isRecord)
      if (
        known?.length !== forced.probed?.length &&
        !isSame(value, merged(sidesAt({ ...forced, probed: known }, place), true))
      )
        throw changedSince(probes, place)
      document = withPlace(document, place, value)
      // An entry that was removed from a map has no place in the result.
      const parent = place.slice(0, -1)
      const putsMap = old.write === 'put' && hasEntries(merging, name) && fieldsOf(probes.definition).isEntry(place)
      if (parent.length === 0 || !(putsMap || isRecord(change[name]))) continue
      for (const entry of Object.keys(valueAt(current, parent) ?? {})) {
        const isKept = own(parent)?.has(entry) && old.author([name])?.has(entry) === false
        if (!isKept && valueAt(result, [...parent, entry]) === undefined)
          document = withPlace(document, [...parent, entry], undefined)
      }
    }
    for (const place of copies) {
      const author = await namesAfter(merging, name, place)
      document = withPlace(
        document,
        place,
        withFieldsOf(change[name], valueAt(current, place), { wider: own, narrower: author, onlyAbsent: true }, place),
      )
    }
  }
  return document as Fields
}

/**
 * The names that the author declares inside a field, and those that `migrate` makes of them. So a
 * part that the change leaves out is removed under its new name, too.
 */
async function namesAfter({ probes, old, before, after }: Merging, name: string, place: Place): Promise<NamesAt> {
  const input = { ...after.input, [name]: filled(after.input[name], [name], old.author) }
  const result = isSame(input[name], after.input[name]) ? undefined : await probes.run(input)
  const keysAt = (document: unknown, at: Place): string[] => objectsAt(document, at).flatMap(Object.keys)
  const known = new Map<string, ReturnType<NamesAt>>()
  return inner => {
    const [former, text] = [[name, ...inner.slice(place.length)], JSON.stringify(inner)]
    if (known.has(text)) return known.get(text)
    const [declared, passed] = [old.author(former), new Set(keysAt([input, old.base], former))]
    const gained = keysAt([result, before?.steady], inner).filter(one => !passed.has(one))
    return known.set(text, declared && new Set([...declared, ...gained])).get(text)
  }
}

/** Each derived place has to be stored as the base has it, or as this update wants it. */
async function assertUncontested(merging: Merging, before: Sample, routes: readonly Route[]): Promise<void> {
  const { probes, current, after } = merging
  const copies = routes.flatMap(route => route.copies)
  const changed = [...differences(before.steady, after.steady), ...differences(after.steady, before.steady)]
  const derived = routes.flatMap(route => route.derived)
  // No probe can name the entries that another writer has added to a map.
  const maps = routes.flatMap(route => (hasEntries(merging, route.name) ? route.derived : []))
  const entries = differences(after.steady, current).filter(
    place => fieldsOf(probes.definition).isEntry(place) && touches(maps, [place[0]!]),
  )
  let contested = [...changed, ...derived, ...entries].filter(place => !touches(copies, place))
  for (const sample of [before, after]) {
    if (contested.length === 0) return
    const expected = await asStored(probes, sample)
    contested = contested.filter(place => !matches(valueAt(expected, place), valueAt(current, place)))
  }
  if (contested.length > 0) throw changedSince(probes, contested[0]!)
}

const changedSince = (probes: Probes, place: Place) =>
  probes.refusal(`"${place.join('.')}" was changed by another write since; ${remedy}`)

/** What a migration of this input would have stored at any time. */
async function asStored(probes: Probes, { input, results }: Sample): Promise<Fields> {
  const stored = async (result: Fields | undefined) =>
    (async () => carriedOut(upgraded(probes.definition, input, result)))().catch(() => result)
  const steady = common(await Promise.all(results.map(stored)))
  // All runs may fall into one tick. A time that no input affects comes from the clock.
  const other = await stored(await probes.run(shifted(input) as Fields))
  return common([steady, other, await stored(await probes.run(input))], times => areTimesInOrder(...times))!
}

/** Runs the present schema, which must not transform what the author's has transformed (K8). */
async function validatedMerge({ probes, old, current }: Merging, given: Fields, update: Update): Promise<Fields> {
  const { definition } = probes
  const { made } = await carriedOut(probed(definition, given))
  // As in a migration, what this schema strips is dropped. As a stored field, K6 would keep it.
  const declared = missingIn(made, given).reduce(withoutFieldAt, given)
  const outputs = Object.entries(old.isOutput ? withoutUndefined(old.fields) : {})
    .filter(([name, value]) => isSame(value, fieldOf(given, name)))
    .map(([name]) => [name, fieldOf(declared, name)] as const)
    .filter(([name, value]) => !isSame(value, fieldOf(made, name) ?? value))
  const stored = { ...current, ...Object.fromEntries(outputs) }
  const names = Object.keys({ ...stored, ...given }).filter(
    name => !isSame(fieldOf(given, name), fieldOf(stored, name)),
  )
  const change = old.isOutput ? () => given : Object.fromEntries(names.map(name => [name, fieldOf(given, name)]))
  return (await update(stored, change))!
}

/** Refuses a write if one of its fields may have an effect that the merge lacks. */
async function assertEffect(merging: Merging, routes: readonly Route[], document: Fields): Promise<void> {
  const { probes, old, current, change, before, after } = merging
  const own = namesIn(declaredNames(probes.definition, document))
  // A spread also passes on fields that the schema then strips.
  const isKept = (place: Place): boolean =>
    valueAt(document, place) !== undefined || valueAt(current, place) !== undefined || own([])?.has(place[0]) === true
  const written = routes.flatMap(placesOf).filter(isKept)
  const isRelevant = (name: string): boolean =>
    (old.author([])?.has(name) || !old.author([])?.has(probes.definition.key)) &&
    (old.write === 'update' || change[name] !== undefined)
  const lost = routes.filter(route => isRelevant(route.name) && !placesOf(route).some(isKept))
  const explained = [...written, [probes.definition.key]]
  if (old.write === 'update' && old.base === undefined) {
    if (lost.length > 0) throw probes.refusal(undetermined)
    for (const { name, derived } of routes) assertDerivedInSource(probes, name, derived.filter(isKept))
    explained.push(...(await assertDetermined(probes, after, change, current, written, isKept)))
  }
  const edited = lost.find(({ name }) => before !== undefined && !isSame(change[name], fieldOf(old.base, name)))
  // A drawn value may depend on the field, as a salted hash does.
  const draws = differences(after.results[0], after.steady).some(at => !areTimesInOrder(valueAt(after.results[0], at)))
  if (edited !== undefined && (written.length === 0 || draws))
    throw probes.refusal(`the present version has no place for "${edited.name}"`)
  const hasParts = ({ name, derived }: Route): boolean => derived.length > 0 && isRecord(change[name])
  if (lost.length === 0 && (before !== undefined || !routes.some(hasParts))) return
  // The probes have missed where a field or one of its parts goes. That may be any other place.
  for (const name of Object.keys(after.input))
    if (!Object.hasOwn(change, name)) explained.push(...(await probes.copiesOf(after, name, undefined)))
  const doubtful = differences(await asStored(probes, after), document).find(
    place => !touches(explained, place) && Object.hasOwn(after.steady, place[0]!),
  )
  if (doubtful !== undefined) throw changedSince(probes, doubtful)
}
