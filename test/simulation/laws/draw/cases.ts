/**
 * The part of a case that fast-check draws and shrinks. What depends on the schema or on the stored
 * documents is only a seed here. Each list of choices begins with the simplest one.
 *
 * The cases have these limits:
 *
 * - The host's rules allow everything. There are no references, totals, words or `fold`.
 * - A fallback is drawn only for an enum, a list of them, or a list's element. No other user writes
 *   while drafts with such values are pending.
 * - Schemas are synchronous, strip unknown fields, and leave their own output alone.
 * - A dotted name has the same type in all variants. Otherwise a draft may be completed by the one
 *   variant that accepts its value, and then succeed where a direct call fails.
 * - A default may differ from the shown one if a change switches the variant.
 * - An older tab only sends drafts. It gets no mutator that replaces an object with a new field or
 *   switches its variant, because it would keep that field.
 * - Drafts stay pending because the test withholds the outbox's lock. No connection is cut.
 * - The last release runs only on a lone device.
 *
 * A rare case breaks Effect, such as seed 8830069. Two elements have the same id, and an update
 * both changes and swaps them. They are paired by position, so one gets the fallback.
 */
import * as fc from 'fast-check'
import type { Release } from '../model/app.ts'
import type { Call } from '../model/collection.ts'
import type { Field, Library, ObjectShape, Shape } from '../model/schema.ts'

export type Path = 'direct' | 'transaction' | 'by query' | 'draft' | 'mutator'
export type Role = 'alone' | 'follower' | 'member' | 'guest'

export interface Step {
  readonly method: Call['method']
  readonly path: Path
  readonly seed: number
}

export interface Case {
  readonly library: Library
  readonly role: Role
  /** Whether the page has a live query of all documents. */
  readonly isWatched: boolean
  /** The seeds of the documents that another user has stored before. */
  readonly documents: readonly number[]
  /** Whether a newer release has stored them, whose enums have more values. */
  readonly areNewer?: boolean
  readonly online: readonly Step[]
  /** Drafts that stay pending, and queries of their screen. */
  readonly offline: readonly Step[]
  /** What another user writes while those are pending. */
  readonly rival: readonly Step[]
  readonly sender: 'same page' | 'reloaded page' | 'next release' | 'older tab'
  readonly later: readonly Step[]
  readonly release: {
    readonly kind: Release['kind']
    readonly form?: 'conditional' | 'merged'
    readonly fails: boolean
    readonly seed: number
  }
  readonly indexes: readonly { readonly kind: 'single' | 'compound' | 'unique'; readonly seed: number }[]
  /** Without the id. */
  readonly shape: ObjectShape
}

const seed = fc.noShrink(fc.noBias(fc.nat()))

const weighted = <T extends string>(weights: Readonly<Partial<Record<T, number>>>): fc.Arbitrary<T> =>
  fc.noBias(
    fc.constantFrom(...Object.entries(weights).flatMap(([one, weight]) => Array<T>(weight as number).fill(one as T))),
  )

const scalar = fc.constantFrom<Shape[]>(
  { type: 'text' },
  { type: 'text', tidy: 'trim' },
  { type: 'text', tidy: 'lower' },
  { type: 'number' },
  { type: 'number' },
  { type: 'number', coerces: true },
  { type: 'date' },
  { type: 'date', coerces: true },
  { type: 'boolean' },
  { type: 'set' },
)

function fieldsOf(names: string, shape: fc.Arbitrary<Shape>): fc.Arbitrary<Field[]> {
  const presence = weighted<Field['presence']>({ required: 3, optional: 3, nullable: 1, constant: 1, generated: 2 })
  const field = fc.record({ name: fc.noShrink(fc.constantFrom(...names)), shape, presence }).map((one): Field => {
    const canGenerate = one.shape.type === 'text' || one.shape.type === 'date'
    return { ...one, presence: one.presence === 'generated' && !canGenerate ? 'constant' : one.presence }
  })
  return fc.uniqueArray(field, { minLength: 1, maxLength: names.length - 1, selector: ({ name }) => name })
}

/** Two variants share a name only for equal fields, or for objects that share no name. */
function beside(variant: readonly Field[], field: Field): Field {
  const [twin, { shape }] = [variant.find(({ name }) => name === field.name), field]
  if (twin?.shape.type !== 'object' || shape.type !== 'object') return { ...(twin ?? field) }
  const fields = shape.fields.map(one => ({ ...one, name: one.name.toUpperCase() }))
  return { ...field, shape: { type: 'object', fields } }
}

const listOf = (element: fc.Arbitrary<Shape>): fc.Arbitrary<Shape> =>
  fc
    .tuple(element, weighted({ none: 1, min: 1, refine: 1 }))
    .map(([of, check]) => ({ type: 'list', of, ...(check !== 'none' && { check }) }))

function objectOf(
  names: string,
  inner: fc.Arbitrary<Shape>,
  plainPerUnion: number,
  ownNames = 'xyz',
): fc.Arbitrary<ObjectShape> {
  const own = fieldsOf(ownNames, inner)
  return fc
    .tuple(weighted({ plain: plainPerUnion, union: 1 }), fieldsOf(names, inner), own, own)
    .map(([form, fields, one, two]) => {
      const other = two.map(field => beside(one, field))
      return { type: 'object', fields, ...(form === 'union' && { variants: [one, other] }) }
    })
}

function shapeOf(depth: number): fc.Arbitrary<Shape> {
  if (depth === 0) return scalar
  const object = objectOf('pqrs', shapeOf(depth - 1), 2)
  const element = fc.oneof({ withCrossShrink: true }, scalar, object, object)
  const list = listOf(element)
  const record = element.map((of): Shape => ({ type: 'record', of }))
  const scalars = { arbitrary: scalar, weight: depth === 1 ? 16 : 5 }
  return fc.oneof({ withCrossShrink: true }, scalars, object, object, list, list, list, record)
}

const flat = objectOf('pqr', scalar, 4)
const key: Field = { name: 'key', shape: { type: 'text' }, presence: 'generated' }
const keyed = flat.map(shape => ({ ...shape, fields: [{ ...key }, ...shape.fields] }))

/** Many faults need several calls on one feature, so half of the schemas have little else. */
const schema = fc.oneof(
  { arbitrary: objectOf('abcde', shapeOf(2), 9), weight: 4 },
  { arbitrary: objectOf('ab', listOf(fc.oneof(flat, keyed)), 9), weight: 2 },
  objectOf('ab', flat, 0, 'xy'),
  objectOf('abc', scalar, 9),
)

const single = { update: 12, insert: 1, put: 2, delete: 1, rewrite: 1 }
const anyMethod = weighted<Step['method']>({ ...single, updateMany: 4, deleteMany: 3, find: 5, count: 1 })
const anyPath = weighted<Path>({ direct: 2, transaction: 1, 'by query': 1, draft: 3, mutator: 1 })

const stepsOf = (method: fc.Arbitrary<Step['method']>, path: fc.Arbitrary<Path>, maxLength: number) =>
  fc.array(fc.record({ method, path, seed }), { maxLength })

export const cases: fc.Arbitrary<Case> = fc.noBias(
  fc.record({
    role: weighted<Role>({ alone: 35, follower: 1, member: 2, guest: 2 }),
    later: stepsOf(anyMethod, anyPath, 3),
    online: stepsOf(anyMethod, anyPath, 5),
    rival: stepsOf(weighted({ update: 4, put: 1, insertNext: 2, delete: 1 }), fc.constant('direct'), 1),
    offline: stepsOf(
      weighted({ ...single, insertNext: 2, updateMany: 1, deleteMany: 1, find: 2 }),
      weighted({ draft: 3, mutator: 1 }),
      5,
    ),
    sender: weighted<Case['sender']>({ 'same page': 3, 'reloaded page': 1, 'next release': 4, 'older tab': 1 }),
    documents: fc.array(seed, { minLength: 1, maxLength: 4 }),
    indexes: fc.array(fc.record({ kind: weighted({ single: 2, compound: 1, unique: 1 }), seed }), { maxLength: 3 }),
    shape: schema,
    release: fc.record({
      kind: weighted<Release['kind']>({ 'new optional field': 1, 'new default': 2, rename: 2, 'number to text': 1 }),
      fails: fc.constantFrom(false, false, false, true),
      seed,
    }),
    isWatched: fc.constantFrom(false, true, true),
    library: fc.constantFrom<Library[]>('zod', 'valibot', 'arktype'),
  }),
)

/** A mutator leaves a default to the schema that runs it, so these fields have none. */
const clearable = (names: string, shape: fc.Arbitrary<Shape>): fc.Arbitrary<ObjectShape> =>
  fieldsOf(names, shape).map(fields => ({
    type: 'object',
    fields: fields.map(one => ({ ...one, presence: one.presence === 'nullable' ? 'nullable' : 'optional' })),
  }))
const flag = fc.constantFrom<Shape[]>({ type: 'boolean' }, { type: 'text' }, { type: 'number' })

/** Pending writes meet a conversion whose result hides some values of a field. */
export const casesOverRenames: fc.Arbitrary<Case> = fc.noBias(
  fc.record({
    role: weighted<Role>({ alone: 2, guest: 1 }),
    later: fc.constant([]),
    online: fc.constant([]),
    rival: stepsOf(fc.constant('update'), fc.constant('direct'), 1),
    offline: stepsOf(weighted({ update: 8, put: 1, insert: 1, rewrite: 1 }), weighted({ draft: 1, mutator: 1 }), 4),
    sender: fc.constant('next release'),
    documents: fc.array(seed, { minLength: 1, maxLength: 2 }),
    indexes: fc.constant([]),
    shape: fc.oneof(
      clearable('abc', flag),
      clearable('ab', clearable('pqr', fc.oneof(flag, flag, clearable('xy', flag)))),
    ),
    release: fc.record({
      kind: fc.constant('rename'),
      form: fc.constantFrom('conditional', 'merged'),
      fails: fc.constant(false),
      seed,
    }),
    isWatched: fc.boolean(),
    library: fc.constantFrom<Library[]>('zod', 'valibot', 'arktype'),
  }),
)

const choice: Shape = { type: 'choice' }
const catching = (shape: Shape): Shape => ({ ...shape, catches: true })
const many = (of: Shape): Shape => ({ type: 'list', of })
const item: readonly Field[] = [
  { name: 'id', shape: { type: 'text' }, presence: 'generated' },
  { name: 'done', shape: { type: 'boolean' }, presence: 'required' },
]

function withEnums(hasFallbacks: boolean): fc.Arbitrary<ObjectShape> {
  const lenient = hasFallbacks ? catching : (shape: Shape) => shape
  const entry: Shape = { type: 'object', fields: [{ name: 'p', shape: choice, presence: 'required' }] }
  const leaf = fc.constantFrom<Shape[]>(
    lenient(choice),
    lenient(choice),
    lenient(many(choice)),
    many(lenient(choice)),
    many(lenient(entry)),
    { type: 'record', of: lenient(choice) },
    { type: 'text', tidy: 'trim' },
    { type: 'number' },
  )
  // Validators differ in whether a fallback fills an optional field.
  const filled = (fields: readonly Field[]): Field[] =>
    fields.map(one => (one.shape.catches ? { ...one, presence: 'constant' } : one))
  const objectWith = (names: string, shape: fc.Arbitrary<Shape>, first: readonly Field[] = []) =>
    fieldsOf(names, shape).map((fields): ObjectShape => ({ type: 'object', fields: [...first, ...filled(fields)] }))
  const lists = fc.oneof(objectWith('pqr', leaf), objectWith('pqr', leaf, item)).map(many)
  return objectWith('abcd', fc.oneof(leaf, leaf, objectWith('pqr', leaf), lists, lists))
}

const edits = weighted<Step['method']>({ update: 8, put: 1, rewrite: 1 })

/** Old code edits documents with enum values that it lacks. ArkType declares no fallbacks. */
export const casesOverValues: fc.Arbitrary<Case> = fc.noBias(
  fc.constantFrom<Library[]>('zod', 'zod', 'valibot', 'valibot', 'arktype').chain(library =>
    fc.record({
      role: weighted<Role>({ alone: 8, member: 1, guest: 1 }),
      later: fc.constant([]),
      online: stepsOf(edits, anyPath, 5),
      rival: fc.constant([]),
      offline: stepsOf(edits, weighted({ draft: 3, mutator: 1 }), 3),
      sender: fc.constant('same page'),
      documents: fc.array(seed, { minLength: 1, maxLength: 2 }),
      areNewer: fc.constant(true),
      indexes: fc.constant([]),
      shape: withEnums(library !== 'arktype'),
      release: fc.constant({ kind: 'new optional field', fails: false, seed: 0 } as const),
      isWatched: fc.constant(true),
      library: fc.constant(library),
    }),
  ),
)

const upserting = (steps: readonly Step[]): Step[] =>
  steps.map(step => (step.method === 'update' && step.seed % 3 > 0 ? { ...step, method: 'upsert' } : step))

/** Most updates become upserts. As a further method, they would change the kept cases. */
export const casesWithUpserts: fc.Arbitrary<Case> = fc
  .noBias(fc.oneof({ arbitrary: cases, weight: 4 }, casesOverRenames))
  .map(drawn => ({
    ...drawn,
    online: upserting(drawn.online),
    offline: upserting(drawn.offline),
    rival: upserting(drawn.rival),
    later: upserting(drawn.later),
  }))
