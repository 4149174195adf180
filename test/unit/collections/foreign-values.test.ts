/** K23: an update leaves the rest alone, also the values that its schema does not allow. */

import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { arrayRemove, arrayUnion, collection, openDatabase, patch } from '../../../platform/node/entry.ts'
import { draftedEdit } from '../../../src/app/collections/drafted/edit.ts'
import { intendedEdit } from '../../../src/app/collections/drafted/intended.ts'
import { newDraft } from '../../../src/app/collections/drafted/new-draft.ts'
import { RecentDocuments } from '../../../src/app/collections/drafted/recent-documents.ts'
import { encodeDocument } from '../../../src/app/collections/format/stored-document.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'
import { acceptedOutput } from '../../../src/app/collections/revision/revision.ts'
import type { Definition } from '../../../src/app/collections/schema/definitions.ts'
import { carriedOut } from '../../../src/app/collections/schema/validation.ts'
import { putOf, updateOf } from '../../../src/app/collections/write/edits.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import { encodeDraft } from '../../../src/kv/database/draft-format/encode.ts'
import { writtenFields } from '../../../src/kv/database/draft-format/types.ts'
import { emptyMigrations } from '../../support/migrations.ts'

type Row = Record<string, unknown>
type Update = (definition: Definition, stored: Row, change: Row) => Promise<unknown>

const definitionOf = (schema: StandardSchemaV1) => definitionsOf({ rows: { schema, key: 'id' } } as never, true)[0]!
const rowOf = (field: z.ZodType) => definitionOf(z.object({ id: z.string(), title: z.string().optional(), field }))
const row = (field: unknown): Row => ({ id: 'a', field })

const direct: Update = async (definition, stored, change) => updateOf(definition, 'a', change).decide(stored)
const asDraft: Update = async (definition, stored, change) => {
  const argument = encodeDraft(newDraft(definition, 'update', ['a', change], new RecentDocuments()))
  return (await draftedEdit(definition, decodeDraft('update', argument))).decide(stored)
}

const label = z.enum(['home', 'work'])
const vLabel = v.picklist(['home', 'work'])
const lenient = label.catch('home')
const label3 = z3.enum(['home', 'work'])

const tasks = {
  zod: z.object({
    id: z.string(),
    title: z.string(),
    state: lenient,
    labels: z.array(label).catch([]),
    flag: label.nullable().catch(null),
    people: z.array(z.object({ name: z.string().trim(), place: lenient, done: z.boolean().default(false) })),
  }),
  'zod 3': z3.object({
    id: z3.string(),
    title: z3.string(),
    state: label3.catch('home'),
    labels: z3.array(label3).catch([]),
    flag: label3.nullable().catch(null),
    people: z3.array(
      z3.object({ name: z3.string().trim(), place: label3.catch('home'), done: z3.boolean().default(false) }),
    ),
  }),
  valibot: v.object({
    id: v.string(),
    title: v.string(),
    state: v.fallback(vLabel, 'home'),
    labels: v.fallback(v.array(vLabel), []),
    flag: v.fallback(v.nullable(vLabel), null),
    people: v.array(
      v.object({
        name: v.pipe(v.string(), v.trim()),
        place: v.fallback(vLabel, 'home'),
        done: v.optional(v.boolean(), false),
      }),
    ),
  }),
}
const ada = { name: 'ada', place: 'away', done: false }
const bob = { name: 'bob', place: 'work', done: false }
const task = { id: 'a', title: 'Tax', state: null, labels: ['home', 'away'], flag: 'away', people: [ada, bob] }

describe.each(Object.entries(tasks))('K23 with %s', (_, schema) => {
  const definition = definitionOf(schema)
  const renamed = { ...task, title: 'Taxes' }

  describe.each(Object.entries({ direct, asDraft }))('%s', (_, update) => {
    it.each<[string, Row, Row]>([
      ['another field', { title: 'Taxes' }, { title: 'Taxes' }],
      ['all fields of a form', renamed, renamed],
      [
        'a new element',
        { people: arrayUnion({ name: 'cy ', place: 'work' }) },
        { people: [ada, bob, { ...bob, name: 'cy' }] },
      ],
      ['a stored element', { people: arrayUnion(ada), labels: arrayUnion('home') }, {}],
      ['a removal', { people: arrayRemove(bob), labels: arrayRemove('away') }, { people: [ada], labels: ['home'] }],
      [
        'a moved and ticked element',
        { people: [bob, { ...ada, done: true }] },
        { people: [bob, { ...ada, done: true }] },
      ],
      ['an allowed value', { flag: 'work' }, { flag: 'work' }],
      ['another invalid value', { flag: 'gone' }, { flag: null }],
    ])('keeps the rest beside %s', async (_, change, changed) => {
      expect(await update(definition, task, change)).toEqual({ ...task, ...changed })
    })

    it('refuses an operator for which the fallback would replace the whole list', async () => {
      for (const labels of [arrayUnion('work'), arrayRemove('home')])
        await expect(update(definition, task, { labels })).rejects.toThrow('would replace all of it')
    })
  })

  it('keeps them in a function, a put, and the write of a guest', async () => {
    expect(await updateOf(definition, 'a', () => renamed).decide(task)).toEqual(renamed)
    expect(await (await putOf(definition, renamed)).decide(task)).toEqual(renamed)
    expect(await carriedOut(acceptedOutput(definition, renamed, task))).toEqual(renamed)
  })

  it('does not leave such a put to a host, which would get only the fallbacks', async () => {
    expect(intendedEdit(definition, await putOf(definition, renamed))).toBeUndefined()
    const valid = { ...task, state: 'home', labels: [], flag: null, people: [] }
    expect(intendedEdit(definition, await putOf(definition, valid))).toBeDefined()
  })
})

describe.each(Object.entries({ direct, asDraft }))('K23 %s', (_, update) => {
  const tree: z.ZodType = z.lazy(() => z.object({ tag: label.optional().catch(undefined), kids: z.array(tree) }))

  it.each<[string, z.ZodType, unknown]>([
    ['a sorted list', z.array(label.catch('work')).overwrite(list => list.toSorted()), ['away', 'home']],
    ['a list without duplicates', z.array(lenient).overwrite(list => [...new Set(list)]), ['home', 'away']],
    ['a tree', tree, { kids: [{ tag: 'away', kids: [] }] }],
    ['a tuple', z.tuple([z.number(), lenient]), [1, 2]],
    ['an object', z.object({ label }).catch({ label: 'home' }), { label: 'away', since: 1 }],
    ['a step before it', z.preprocess(value => value, z.object({ lenient })), { lenient: 1 }],
    [
      'an asynchronous check',
      z
        .number()
        .refine(async n => n < 5)
        .nullable()
        .catch(null),
      7,
    ],
  ])('keeps a value in %s', async (_, field, value) => {
    expect(await update(rowOf(field), row(value), { title: 'x' })).toEqual({ ...row(value), title: 'x' })
    expect(await update(rowOf(field), row(value), { field: value })).toEqual(row(value))
  })

  it('keeps the other fields of a patch, or refuses it', async () => {
    const [place, stored] = [z.object({ kind: label, note: z.string() }), row({ kind: 'away', note: 'a' })]
    const change = { field: patch({ note: '' }) }
    expect(await update(rowOf(place.extend({ kind: lenient })), stored, change)).toEqual(
      row({ kind: 'away', note: '' }),
    )
    const whole = rowOf(place.catch({ kind: 'home', note: '' }))
    await expect(update(whole, stored, change)).rejects.toThrow('would replace all of it')
    expect(await update(whole, stored, { field: patch({ kind: 'work' }) })).toEqual(row({ kind: 'work', note: 'a' }))
  })

  it('gives a value its fallback if the write switches the variant', async () => {
    const [text, count] = [z.string(), z.number().catch(0)]
    const field = z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('text'), value: text }),
      z.object({ kind: z.literal('count'), value: count }),
    ])
    const change = { field: patch({ kind: 'count' }) }
    expect(await update(rowOf(field), row({ kind: 'text', value: 'x' }), change)).toEqual(
      row({ kind: 'count', value: 0 }),
    )
  })

  it('does not take a stored element for its fallback', async () => {
    const [definition, stored] = [rowOf(z.array(lenient).max(2)), row(['away'])]
    expect(await update(definition, stored, { field: arrayUnion('home') })).toEqual(row(['away', 'home']))
    expect(await update(definition, stored, { field: arrayRemove('home') })).toEqual(stored)
    await expect(update(definition, row(['away', 'work']), { field: arrayUnion('home') })).rejects.toThrow(
      'does not fit',
    )
  })

  it('loses no element of a list that the schema sorts by its fallbacks', async () => {
    const definition = rowOf(z.array(label.catch('work')).overwrite(list => list.toSorted()))
    const { field } = (await update(definition, row(['away']), { field: arrayUnion('home') })) as Row
    expect((field as []).toSorted()).toEqual(['away', 'home'])
  })

  it('moves no value to another element of a list that the schema both sorts and trims', async () => {
    const person = z.object({ id: z.number(), name: z.string().trim(), place: lenient })
    const definition = rowOf(z.array(person).overwrite(list => list.toSorted((a, b) => a.name.localeCompare(b.name))))
    const [first, second] = [
      { id: 1, name: 'ada', place: 'away' },
      { id: 2, name: 'bob', place: 'home' },
    ]
    const change = { field: [{ ...first, name: 'cy ' }, second] }
    await expect(update(definition, row([first, second]), change)).rejects.toThrow('its fallback would replace it')
  })

  it('removes an object as the app has shown it, with a fallback inside', async () => {
    const change = { people: arrayRemove({ ...ada, place: 'home' }) }
    expect(await update(definitionOf(tasks.zod), task, change)).toEqual({ ...task, people: [bob] })
  })

  it('refuses to remove an element without its generated id, if that has to be parsed too', async () => {
    const person = z.object({ id: z.string().default(randomUUID), name: z.string().trim(), place: lenient })
    const [definition, stored] = [rowOf(z.array(person)), row([{ id: 'p', name: 'ada', place: 'away' }])]
    const remove = (place: string) => update(definition, stored, { field: arrayRemove({ name: 'ada ', place }) })
    await expect(remove('away')).rejects.toThrow('lacks a value that the schema generates')
    expect(await remove('gone')).toEqual(stored)
  })

  it('normalizes only the elements that an operator names', async () => {
    const [definition, stored] = [rowOf(z.array(z.string().toLowerCase())), row(['A', 'B'])]
    expect(await update(definition, stored, { field: arrayUnion('C') })).toEqual(row(['A', 'B', 'c']))
    expect(await update(definition, stored, { field: arrayUnion('b') })).toEqual(row(['A', 'b']))
    expect(await update(definition, stored, { field: arrayRemove('a') })).toEqual(row(['B']))
  })

  it.each([
    z.object({ id: z.string(), title: z.string().optional(), field: label }),
    v.object({ id: v.string(), title: v.optional(v.string()), field: vLabel }),
    type({ id: 'string', 'title?': 'string', field: "'home' | 'work'" }),
  ])('says what to do about a stored value without a fallback (%#)', async schema => {
    const definition = definitionOf(schema)
    await expect(update(definition, row('away'), { title: 'x' })).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringMatching(/stored value of "field".*version.*catch/),
      issues: [{ path: ['field'] }],
    })
    for (const stored of ['home', 'away'])
      await expect(update(definition, row(stored), { field: 'gone' })).rejects.not.toThrow('stored value')
    expect(await update(definition, row('away'), { field: 'work' })).toEqual(row('work'))
  })
})

it('does not run the functions of a field again to find the fallback of another one', async () => {
  const check = vi.fn((text: string) => text)
  const field = z.union([z.string().transform(check).pipe(z.string()), z.number()])
  await putOf(definitionOf(z.object({ id: z.string(), field, state: lenient })), { ...row('x'), state: 'away' })
  expect(check).toHaveBeenCalledOnce()
})

it.each([
  ['a draft has replaced one', ['away', 'away'], ['work', 'away']],
  ['another user has added one', ['away', 'work'], ['away', 'away']],
])('a draft carries the stored values and the defaults of a list after %s', (_, commit, screen) => {
  const definition = rowOf(z.array(z.object({ id: z.number(), place: lenient, done: z.boolean().default(false) })))
  const listOf = (places: string[], rest = {}) => places.map((place, id) => ({ id, place, ...rest }))
  const recent = new RecentDocuments()
  recent.start({ mayWrite: () => true, mayCreate: () => false })
  recent.remember('rows', 'a', () => encodeDocument(row(listOf(commit)), definition), 'commit')
  recent.remember('rows', 'a', () => encodeDocument(row(listOf(screen)), definition), 'screen')
  const [field, parsed] = [listOf(['away', 'away']), listOf(['away', 'away'], { done: false })]
  expect(writtenFields(newDraft(definition, 'put', [row(field)], recent))).toEqual(row(parsed))
  expect(writtenFields(newDraft(definition, 'update', ['a', { field }], recent))).toEqual({ field: parsed })
})

describe('after a newer release has added an enum value', () => {
  async function olderRelease(state: z.ZodType<string, string>, newerVersion: number) {
    const dir = mkdtempSync(join(tmpdir(), 'harmonydb-values-'))
    const events: string[] = []
    const open = (state: z.ZodType<string, string>, version: number) => {
      const schema = z
        .object({ id: z.number(), title: z.string(), state })
        .refine(task => task.state !== 'work' || task.title !== '', 'work needs a title')
      const tasks = collection({ schema, key: 'id', migrations: emptyMigrations(version) })
      const onEvent = ({ type }: { type: string }) => void events.push(type)
      return openDatabase({ name: 'board', storage: { dir }, collections: { tasks }, offline: true, onEvent })
    }
    const newer = await open(z.enum(['home', 'work', 'away']), newerVersion)
    await newer.collections.tasks.put({ id: 1, title: '', state: 'away' })
    await newer.close()
    const db = await open(state, 1)
    onTestFinished(async () => {
      await db.close()
      rmSync(dir, { recursive: true })
    })
    return { db, events }
  }

  it('old code with a fallback keeps it in the drafts of a form', async () => {
    const { db } = await olderRelease(label.nullable().catch(null) as never, 1)
    const shown = (await db.collections.tasks.get(1))!
    await db.draft.tasks.put({ ...shown, title: 'a' }).committed
    await db.draft.tasks.update(1, { ...shown, title: 'b' }).committed
    expect(await db.collections.tasks.get(1)).toEqual({ id: 1, title: 'b', state: 'away' })
  })

  it.each(['put', 'update'])('a drafted %s keeps it after a draft that has failed to replace it', async write => {
    const { db } = await olderRelease(lenient as never, 1)
    const { tasks } = db.draft
    const saved = { ...(await db.collections.tasks.get(1))!, title: 'a' }
    await expect(tasks.update(1, { state: 'work' }).committed).rejects.toThrow('needs a title')
    await (write === 'put' ? tasks.put(saved) : tasks.update(1, saved)).committed
    expect(await db.collections.tasks.get(1)).toEqual({ id: 1, title: 'a', state: 'away' })
  })

  it('a drafted update does not bring it back after a draft that has replaced it', async () => {
    const { db } = await olderRelease(lenient as never, 1)
    const shown = (await db.collections.tasks.get(1))!
    await db.draft.tasks.update(1, { title: 'a', state: 'work' }).committed
    await db.draft.tasks.update(1, shown).committed
    expect(await db.collections.tasks.get(1)).toEqual({ ...shown, state: 'home' })
  })

  it('old code learns from a higher version that it is outdated', async () => {
    const { db, events } = await olderRelease(label, 2)
    await expect(db.collections.tasks.update(1, { title: 'a' })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    await vi.waitFor(() => expect(events).toContain('outdated'), 60_000)
  })
})
