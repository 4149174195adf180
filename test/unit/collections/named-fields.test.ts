/** An update is refused if it names a field that the schema would strip. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { AuthorFields } from '../../../src/app/collections/drafted/author-fields.ts'
import { increment, patch } from '../../../src/app/collections/operators.ts'
import { encodeFields } from '../../../src/app/collections/schema/declared-fields.ts'
import { updateOf } from '../../../src/app/collections/write/edits.ts'
import { TransactionDefaults } from '../../../src/kv/database/transaction/defaults.ts'
import { committed, definitionOf, draftOf, type Row, ways } from './update-ways.ts'

const id = z.string()
const look = z.object({ size: z.int().optional() })
const note = z.object({ id, body: id.optional(), views: z.int().optional(), look: look.optional() })
const notes = definitionOf(note)
const stored = { id: 'a' }
const refused = (...path: string[]) => ({ code: 'VALIDATION', issues: [{ path }] })

describe.each(Object.entries(ways))('%s', (name, write) => {
  it.each<[string, StandardSchemaV1]>([
    ['zod', note],
    ['zod 3', z3.object({ id: z3.string() })],
    ['valibot', v.object({ id: v.string() })],
    ['ArkType', type({ '+': 'delete', id: 'string' })],
    ['a transform', note.transform(row => ({ ...row, isChecked: true }))],
    ['a union', z.union([z.strictObject({ id, n: z.int() }), note])],
    ['an intersection', note.and(z.object({ n: z.int().optional() }))],
  ])('refuses a misspelt field with %s', async (_, schema) => {
    for (const before of name.endsWith('upsert') ? [stored, undefined] : [stored])
      await expect(write(definitionOf(schema), before, { boddy: 'x' })).rejects.toMatchObject(refused('boddy'))
  })

  const kinds = [z.object({ id, kind: z.literal('text') }), z.object({ id, kind: z.literal('link'), url: id })] as const
  const renaming = z.preprocess(({ text, ...rest }: Row) => ({ body: text, ...rest }), note)
  it.each<[string, StandardSchemaV1, Row, Row]>([
    ['a loose object', note.loose(), { x: 1 }, { x: 1 }],
    ['a catchall', note.catchall(z.int()), { x: 1 }, { x: 1 }],
    ['a rest of valibot', v.objectWithRest({ id: v.string() }, v.number()), { x: 1 }, { x: 1 }],
    ['ArkType', type({ id: 'string' }), { x: 1 }, { x: 1 }],
    ['a map', z.object({ id, m: z.record(id, id).optional() }), { m: patch({ x: 'y' }) }, { m: { x: 'y' } }],
    ['a preprocessing step', renaming, { text: 'x' }, { body: 'x' }],
    ['a computed field', note.transform(row => ({ ...row, n: 1 })), { n: 1 }, { n: 1 }],
    ['another variant', z.discriminatedUnion('kind', kinds), { kind: 'text', url: 'x' }, { kind: 'text' }],
    ['a loose variant', z.union([note.loose(), note]), { x: 1 }, { x: 1 }],
    ['a whole nested value', note, { look: { size: 1, x: 1 } }, { look: { size: 1 } }],
    ['a removal', note, { former: undefined }, {}],
  ])('takes the names of %s', async (title, schema, change, made) => {
    const before = title === 'a computed field' ? { ...stored, n: 1 } : stored
    expect(await write(definitionOf(schema), before, change)).toEqual({ id: 'a', ...made })
  })

  it('passes on the stored field of a newer release, also beside an operator', async () => {
    const newer = { id: 'a', color: 'red' }
    expect(await write(notes, newer, { ...newer, views: increment(1) })).toEqual({ ...newer, views: 1 })
  })
})

it('the function of an update may return only declared and stored fields', () => {
  const newer = { id: 'a', color: 'red' }
  const adding = (fields: Row) => updateOf(notes, 'a', (old: Row) => ({ ...old, ...fields })).decide(newer)
  expect(adding({ body: 'x' })).toEqual({ ...newer, body: 'x' })
  expect(() => adding({ boddy: 'x' })).toThrow('boddy: is not in the schema')
})

it.each<[string, Row]>([
  ['boddy', { boddy: 'x' }],
  ['veiws', { veiws: increment(1) }],
  ['lok', { lok: patch({ size: 1 }) }],
  ['look.sise', { look: patch({ sise: 1 }) }],
])('a draft with %s throws at its call', (field, change) => {
  expect(() => draftOf(notes, 'update', change)).toThrow(`${field}: is not in the schema`)
})

it('a stored draft with such a field commits', async () => {
  const draft = { ...draftOf(notes, 'update', { body: 'x' }), change: { body: 'x', boddy: 'y' } }
  expect(await committed(notes, draft, stored)).toEqual({ id: 'a', body: 'x' })
})

it('the call of a mutator is refused only if it is of the present version', () => {
  const second = { ...notes, version: 2, migrations: [{ version: 2, steps: [], keptMutators: undefined }] }
  const runFor = (author: AuthorFields | undefined) => () => {
    const defaults = Object.assign(new TransactionDefaults(), { author })
    return updateOf(second, 'a', { former: 1 }, { defaults, space: '' }).decide(stored)
  }
  expect(runFor(AuthorFields.of([second], encodeFields([notes]), 'draft'))()).toEqual(stored)
  expect(runFor(AuthorFields.of([second], undefined, 'unsigned draft'))()).toEqual(stored)
  expect(runFor(AuthorFields.of([second], encodeFields([second]), 'draft'))).toThrow('is not in the schema')
})
