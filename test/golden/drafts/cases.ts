/**
 * The writes behind `arguments.txt`. A recorded case never changes, and neither does its schema.
 */
import { z } from 'zod'
import { arrayRemove, arrayUnion, editText, increment, patch } from '../../../src/index.ts'
import type { Fields } from '../../simulation/laws/model/values.ts'
import type { Handle } from '../../simulation/laws/paths.ts'

/** @param title The next version renames this field. */
export function schemaOf(form: Case['form'], title = 'title'): z.ZodType {
  const common = { id: z.string(), [title]: z.string().trim() }
  if (form === 'union')
    return z.discriminatedUnion('kind', [
      z.object({ ...common, kind: z.literal('text'), size: z.number(), font: z.string().optional() }),
      z.object({ ...common, kind: z.literal('image'), size: z.string(), zoom: z.number().default(1) }),
    ])
  return z.object({
    ...common,
    likes: z.number().default(0),
    due: z.coerce.date().optional(),
    cents: z
      .number()
      .transform(euros => euros * 100)
      .optional(),
    tags: z.array(z.string()).default([]),
    items: z.array(z.object({ text: z.string(), isDone: z.boolean().default(false) })).optional(),
    place: z.object({ city: z.string(), visits: z.number().default(1) }).optional(),
  })
}

/** The document that is committed before a case begins. */
export const storedOf = (form: Case['form']): Fields =>
  form === 'union'
    ? { id: 'd0', title: 'Hike', kind: 'text', size: 12, font: 'serif' }
    : { id: 'd0', title: 'Hike', likes: 3, tags: ['rain'], due: new Date(0) }

type Write = (db: Handle) => unknown

export interface Case {
  /** The first release that has these calls. Default: 0.3. */
  readonly since?: string
  /** The last release that takes these calls. Later ones throw, and store no draft. */
  readonly until?: string
  readonly form?: 'union'
  /** The page has read nothing. */
  readonly isBlind?: true
  /** Each is on the screen before the next one is made. */
  readonly writes: readonly Write[]
}

const call =
  (method: keyof Handle['draft']['things'], ...args: unknown[]): Write =>
  db =>
    db.draft.things[method](...args)
const update = (change: Fields): Write => call('update', 'd0', change)
const insert = call('insert', { id: 'd1', title: ' Swim ' })
const put = call('put', { id: 'd0', title: 'Walk', place: { city: 'Bern' } })
const insertNext: Write = db => db.mutate.run({ method: 'insertNext', document: { title: 'Swim' } })
const addItem: Write = db => db.mutate.run({ method: 'update', id: 'd0', change: { items: [{ text: 'Map' }] } })
const editsOfNew = [call('update', 'd1', { likes: 1 }), call('put', { id: 'd1', title: 'Dive' })]

export const cases: Readonly<Record<string, Case>> = {
  insert: { writes: [insert] },
  put: { writes: [put] },
  'blind put': { isBlind: true, writes: [put] },
  update: { writes: [update({ title: 'Walk' })] },
  'blind update': { isBlind: true, writes: [update({ title: 'Walk' })] },
  delete: { writes: [call('delete', 'd0')] },
  'blind delete': { isBlind: true, writes: [call('delete', 'd0')] },
  'removed field': { writes: [update({ due: undefined })] },
  'removed field with a default': { writes: [update({ likes: undefined })] },
  'undeclared field': { until: '0.10', writes: [update({ likes: 4, typo: 1 })] },
  'trimmed and coerced values': { writes: [update({ title: ' Walk ', due: '2020-01-01' })] },
  'transformed value': { writes: [update({ cents: 2 })] },
  'nested defaults': { writes: [update({ place: { city: 'Bern' }, items: [{ text: 'Map' }] })] },
  'union without its tag': { form: 'union', writes: [update({ font: 'mono' })] },
  'value that the other variant refuses': { form: 'union', writes: [update({ size: 14 })] },
  'value that the stored variant refuses': {
    since: '0.6',
    form: 'union',
    isBlind: true,
    writes: [update({ size: 'A4' })],
  },
  'update to another variant': { form: 'union', writes: [update({ kind: 'image', size: 'A4' })] },
  'put of another variant': {
    form: 'union',
    writes: [call('put', { id: 'd0', title: 'Map', kind: 'image', size: 'A4' })],
  },
  'edits of a pending insert': { writes: [insert, ...editsOfNew] },
  'delete of a pending insert': { writes: [insert, call('delete', 'd1')] },
  'edits of a computed id': { writes: [insertNext, ...editsOfNew] },
  increment: { since: '0.5', writes: [update({ title: 'Walk', likes: increment(2) })] },
  arrayUnion: { since: '0.5', writes: [update({ tags: arrayUnion('sun'), items: arrayUnion({ text: 'Map' }) })] },
  arrayRemove: { since: '0.5', writes: [update({ tags: arrayRemove('rain') })] },
  'arrayRemove of a previewed element': {
    since: '0.5',
    writes: [addItem, update({ items: arrayRemove({ text: 'Map', isDone: false }) })],
  },
  'patch that creates its object': { since: '0.5', writes: [update({ place: patch({ city: 'Bern' }) })] },
  'operator in a patch': { since: '0.5', writes: [put, update({ place: patch({ visits: increment(1) }) })] },
  'upsert of a new document': { since: '0.7', writes: [call('upsert', 'd1', { title: ' Swim ' })] },
  'upsert with an operator': { since: '0.7', writes: [call('upsert', 'd0', { title: 'Walk', likes: increment(1) })] },
  editText: { since: '0.8', writes: [update({ title: editText('Hike', 'Long hike') })] },
  'editText of a pending text': {
    since: '0.8',
    writes: [update({ title: editText('Hike', 'Hike up') }), update({ title: editText('Hike up', 'Hike far up ') })],
  },
  'editText in a patch': {
    since: '0.8',
    writes: [put, update({ place: patch({ city: editText('Bern', 'Old Bern') }) })],
  },
  'upsert with editText': { since: '0.8', writes: [call('upsert', 'd0', { title: editText('Hike', 'Hike up') })] },
}

const isInOrder = (a: string, b: string): boolean => a.localeCompare(b, 'en', { numeric: true }) <= 0

export const casesOf = (release: string): [string, Case][] =>
  Object.entries(cases).filter(
    ([, { since = '0.3', until = release }]) => isInOrder(since, release) && isInOrder(release, until),
  )
