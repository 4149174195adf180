/** What opening a database refuses in `migrations`, and the correct programs next to that. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import {
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../src/app/collections/migrations/define.ts'

const same = (value: string) => value
const none = () => ({})
const [id, item] = [z.string(), z.object({ count: z.number() })]
const schemas = {
  zod: z.object({
    id,
    name: id.optional(),
    items: z.array(item),
    map: z.record(id, item),
    or: z.union([id, item, z.array(item)]),
    any: z.any(),
  }),
  valibot: v.object({
    id: v.string(),
    name: v.optional(v.string()),
    items: v.array(v.object({ count: v.number() })),
    map: v.record(v.string(), v.object({ count: v.number() })),
    or: v.union([v.string(), v.object({ count: v.number() }), v.array(v.object({ count: v.number() }))]),
    any: v.any(),
  }),
  ArkType: type({
    id: 'string',
    'name?': 'string',
    items: type({ count: 'number' }).array(),
    map: { '[string]': { count: 'number' } },
    or: type({ count: 'number' })
      .or('string')
      .or(type({ count: 'number' }).array()),
    any: 'unknown',
  }),
}

function open(options: object, warnings: string[] = []) {
  const rows = { schema: schemas.zod, key: 'id', ...options }
  return collectionLayer({ rows }, undefined, true, message => warnings.push(message)).declared[0]!
}
const refusal = (part: string) =>
  expect.objectContaining({ code: 'VALIDATION', message: expect.stringContaining(part) })

it.each([
  [{ migrations: [[]] }, 'must be an object'],
  [{ migrations: new Map() }, 'must be a plain object'],
  ...['0', '1', '-2', '2.5', '02', 'v2'].map(key => [{ migrations: { [key]: [] } }, `has the key "${key}"`]),
  [{ migrations: { 2: [], 4: [] } }, 'lacks version 3; add its steps, or 3: []'],
  [{ migrations: { 3: [] } }, 'lacks version 2; add its steps, or 2: []'],
  [{ migrations: { 2: dropField('a') } }, 'must be a list of steps'],
] as [object, string][])('the versions are checked: %#', (options, message) => {
  expect(() => open(options)).toThrow(refusal(message))
})

it.each([
  ...[same, undefined, null, 'name', [dropField('a')], {}].map(step => [step, 'migrations.2[0] must be a step']),
  ...['', 'a..b', '.a', 'a.', '__proto__', 'a.__proto__.b', 'items[].a', 1].map(path => [
    dropField(path as string),
    'cannot take the path',
  ]),
  [dropField('items.*'), 'needs the name of a field'],
  [renameField('items.*', 'a'), 'needs the name of a field'],
  ...['a.b', '', '*', '__proto__', undefined].map(to => [
    renameField('a', to as string),
    'takes only the new last name',
  ]),
  [renameField('name', 'name'), 'the name that it has'],
  ...[
    renameField('id', 'name'),
    renameField('a', 'id'),
    dropField('id'),
    convertField('id', same),
    convertField('*', same),
    deriveFields(['id'], ['id'], none),
  ].map(step => [step, 'writes the key "id"']),
  [convertField('name', undefined as never), 'needs a function'],
  [convertField('name', async () => 1), 'needs a synchronous function'],
  [deriveFields([], ['name'], (async () => ({})) as never), 'needs a synchronous function'],
  [deriveFields('a' as never, ['name'], none), 'takes its inputs as a list'],
  [deriveFields(['a'], [], none), 'has no outputs'],
  [deriveFields(['map.a'], ['name'], none), "takes only top-level names; write 'map'"],
  [keepMutators(['a'] as never), 'takes each name as an argument'],
] as [unknown, string][])('a step is checked: %#', (step, message) => {
  expect(() => open({ migrations: { 2: [step] } })).toThrow(refusal(message))
})

describe('an input that its own version has removed', () => {
  const derive = deriveFields(['old'], ['name'], none)

  it.each([dropField('old'), renameField('old', 'any')])('is refused: %#', removal => {
    expect(() => open({ migrations: { 2: [removal, derive] } })).toThrow(refusal('reads "old" after'))
  })

  it.each([
    { 2: [dropField('old')], 3: [derive] },
    { 2: [dropField('old.part'), derive] },
    { 2: [dropField('old'), renameField('other', 'old'), derive, dropField('old')] },
    { 2: [dropField('old'), deriveFields([], ['old'], none), derive, dropField('old')] },
    { 2: [dropField('name'), deriveFields(['name'], ['name'], none)] },
  ])('is taken if it may be there, or is an output: %#', migrations => {
    expect(() => open({ migrations })).not.toThrow()
  })
})

describe.each(Object.entries(schemas))('the targets in a schema of %s', (_, schema) => {
  it.each([
    [[renameField('title', 'nmae')], 'write "name" for "nmae"'],
    [[convertField('items.*.cuont', same)], 'write "count" for "cuont"'],
    [[convertField('items.count', same)], 'write "items.*" for the elements'],
    [[renameField('itmes.*.qty', 'count')], 'write "items" for "itmes"'],
    [[convertField('map.*.weight', same)], 'write one of count for "weight"'],
    [[convertField('name.first', same)], '"name" has no fields'],
    [[deriveFields([], ['author'], none)], "add dropField('author')"],
    [[renameField('a', 'name'), renameField('name', 'label')], 'leads to "label"'],
  ])('must exist: %#', (steps, message) => {
    expect(() => open({ schema, migrations: { 2: steps } })).toThrow(refusal(message))
  })

  it.each([
    [renameField('a', 'b'), renameField('b', 'name')],
    [renameField('a', 'b'), dropField('b')],
    [renameField('list.*.qty', 'count'), renameField('list', 'items')],
    [convertField('list.*.qty', same), dropField('list')],
    [convertField('map.one.qty', same), renameField('map.*.qty', 'count')],
    [convertField('items.*.qty', same), convertField('items.*', same)],
    [convertField('name.first', same), deriveFields(['name'], ['name'], none)],
    [convertField('or.count', same), convertField('or.*.count', same)],
    [convertField('any.a.*.b', same), deriveFields(['id'], ['name'], none)],
    [dropField('name'), dropField('never.there')],
  ])('are followed through later steps: %#', (first, second) => {
    expect(open({ schema, migrations: { 2: [first], 3: [second] } }).version).toBe(3)
  })
})

it.each([
  z.looseObject({ id }),
  z.object({ id }).transform(one => ({ ...one, extra: 1 })),
  z.preprocess(same, z.object({ id })),
  z.union([z.object({ id }), z.object({ id, extra: id })]),
  z.object({ id }).and(z.object({ extra: id })),
  v.objectWithRest({ id: v.string() }, v.string()),
  type({ id: 'string', '[string]': 'string' }),
  { '~standard': { version: 1, vendor: 'own', validate: (value: unknown) => ({ value }) } },
])('a schema that may have the target is not refused: %#', schema => {
  expect(open({ schema, migrations: { 2: [renameField('a', 'extra')] } }).version).toBe(2)
})

const nothingElse = (names: string) => new RegExp(`; remove ${names}$`)

it.each([
  [{ version: 1 }, nothingElse('version')],
  [{ version: '2' }, nothingElse('version')],
  [{ migrate: same }, nothingElse('migrate')],
  [{ version: 3, migrations: { 2: [], 3: [] } }, nothingElse('version')],
  [{ version: 2 }, 'remove version, and add 2: [] to migrations. If a version has renamed'],
  [{ version: 3, migrations: {} }, 'add 2: [], 3: [] to migrations'],
  [{ version: 2024 }, 'add 2: [], …, 2023: [], 2024: [] to migrations'],
  [{ version: 3, migrate: same }, 'remove version and migrate, and add 2: [], 3: [convertDocument(migrate)] to'],
  [{ migrate: same, migrations: { 3: [] } }, 'remove migrate, and add 2: [convertDocument(migrate)] to'],
  [{ version: 6, migrate: same, migrations: { 5: [], 6: [] } }, 'add 2: [], 3: [], 4: [convertDocument(migrate)] to'],
])('version and migrate are refused, with the migrations that replace them: %j', (options, advice) => {
  expect(() => open(options)).toThrow(refusal('collections.rows takes its version from migrations alone'))
  expect(() => open(options)).toThrow(advice)
})

it('a version or a migrate that is undefined counts as absent, and a field may have either name', () => {
  const schema = z.object({ id, version: id, migrate: id })
  expect(open({ schema, indexes: { version: ['version'] }, version: undefined, migrate: undefined }).version).toBe(1)
})

it('a target that a loose schema merely takes gets a warning if it looks misspelt', () => {
  const warnings: string[] = []
  const steps = ['items.*.cuont', 'items.*.count', 'items.*.weight'].map(path => convertField(path, same))
  open({ schema: z.looseObject({ id, items: z.array(item.loose()) }), migrations: { 2: steps } }, warnings)
  expect(warnings).toEqual([expect.stringContaining('did you mean "items.*.count"?')])
})
