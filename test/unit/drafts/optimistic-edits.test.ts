/** What components render between the call of a draft and its preview. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import type { Draft, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { LiveResult } from '../../../src/kv/database/live/live-result.ts'
import { offlineDevice, shownBy } from './device.ts'

const notes = collection({ schema: z.object({ id: z.number(), title: z.string(), text: z.string() }), key: 'id' })
type Tx = Transaction<{ notes: typeof notes }>
const [first, second] = [
  { id: 1, title: '', text: '' },
  { id: 2, title: '', text: '' },
]

async function rendered(onPreview = (): void => {}) {
  const start = await offlineDevice(
    { notes },
    {
      save: (tx: Tx, title: string) => tx.collections.notes.put({ ...first, title }),
      rename: (tx: Tx, title: string) => tx.collections.notes.update(1, { title }).then(onPreview),
      fail(tx: Tx) {
        tx.collections.notes.update(1, { title: 'never' }).catch(() => {})
        throw new Error('no')
      },
    },
  )
  const { db, connect } = await start()
  await db.collections.notes.putMany([first, second])
  const list = db.collections.notes.live()
  const { view } = list as unknown as LiveResult
  view.subscribe(() => {})
  await list.ready
  return { db, connect, list, view }
}

it('a put is rendered during its call', async () => {
  const { db, list, view } = await rendered()
  db.mutate.save('by a mutator')
  db.draft.notes.put({ ...second, title: 'built in' })
  expect(list.current).toEqual([first, second])
  expect(view.current()).toMatchObject([{ title: 'by a mutator' }, { title: 'built in' }])
})

it('the edit of a mutator that throws at once is not rendered', async () => {
  const { db, connect, view } = await rendered()
  const draft = db.mutate.fail()
  expect(view.current()).toEqual([first, second])
  connect()
  await expect(draft.committed).rejects.toMatchObject({ code: 'REFUSED' })
})

it('edits that are newer than a preview stay rendered over it', async () => {
  let hasTyped = false
  const { db, list, view } = await rendered(() => {
    if (!hasTyped) for (const id of [1, 2]) db.draft.notes.update(id, { text: 'typed' })
    hasTyped = true
  })
  const frames: unknown[] = []
  list.subscribe(rows => void (rows?.[0]?.title === 'new' && frames.push([rows[0].text, view.current()])))
  db.mutate.rename('new')
  await shownBy(list, rows => rows[1]!.text === 'typed')
  expect(frames[0]).toMatchObject(['', [{ title: 'new', text: 'typed' }, { text: 'typed' }]])
})

it('draftOf finds no draft for a value that cannot be stored', async () => {
  const { db, list } = await rendered()
  const { id } = db.mutate.save('new')
  const [row] = await shownBy(list, rows => rows[0]!.title === 'new')
  expect([db.draftOf(row)?.id, db.draftOf({ ...row, onClick() {} })]).toEqual([id, undefined])
})

async function renderedAbsent() {
  const schema = z.object({
    id: z.string(),
    home: z.string().trim(),
    theme: z.string().default('light'),
    parent: z.string().optional(),
  })
  const settings = collection({ schema, key: 'id', references: { parent: 'settings' } })
  type Tx = Transaction<{ settings: typeof settings }>
  const start = await offlineDevice(
    { settings },
    {
      put: (tx: Tx, home: string) => tx.collections.settings.put({ id: 'ada', home }),
      upsert: (tx: Tx, home: string) => tx.collections.settings.upsert('ada', { home }),
      insert: (tx: Tx, home: string) => tx.collections.settings.insert({ id: 'ada', home }),
    },
  )
  const { db } = await start()
  await db.collections.settings.put({ id: 'bob', home: 'Thun' })
  async function viewOf(id: string, options?: { include: { parent: true } }) {
    const live = options ? db.collections.settings.liveOne(id, options) : db.collections.settings.liveOne(id)
    const { view } = live as unknown as LiveResult
    view.subscribe(() => {})
    await live.ready
    return view
  }
  return { db, viewOf, view: await viewOf('ada') }
}

type Absent = Awaited<ReturnType<typeof renderedAbsent>>['db']
const creations: Record<string, (db: Absent) => Draft> = {
  'a put': db => db.draft.settings.put({ id: 'ada', home: 'Bern ' }),
  'an insert': db => db.draft.settings.insert({ id: 'ada', home: 'Bern ' }),
  'an upsert': db => db.draft.settings.upsert('ada', { home: 'Bern ' }),
  "a mutator's upsert": db => db.mutate.upsert('Bern '),
  "a mutator's put": db => db.mutate.put('Bern '),
  "a mutator's insert": db => db.mutate.insert('Bern '),
}

it.each(Object.entries(creations))(
  'liveOne renders the document that %s creates during its call',
  async (_, create) => {
    const { db, view, viewOf } = await renderedAbsent()
    const [other, including] = [await viewOf('eve'), await viewOf('ada', { include: { parent: true } })]
    db.draft.settings.update('ada', { theme: 'of no document' })
    const { id } = create(db)
    expect([view.current(), other.current(), including.current()]).toEqual([
      { id: 'ada', home: 'Bern', theme: 'light' },
      null,
      null,
    ])
    expect(view.current()).toBe(view.current())
    expect(db.draftOf(view.current() as object)?.id).toBe(id)
    db.draft.settings.update('ada', { home: 'Biel' })
    expect(view.current()).toEqual({ id: 'ada', home: 'Biel', theme: 'light' })
    db.draft.settings.delete('ada')
    await expect.poll(view.current).toBeNull()
  },
)

it('an insert changes no document that exists, and an invalid one creates none', async () => {
  const { db, view, viewOf } = await renderedAbsent()
  const other = await viewOf('bob')
  const before = other.current()
  db.draft.settings.insert({ id: 'bob', home: 'Bern' })
  db.mutate.put(7 as never)
  expect([other.current() === before, view.current()]).toEqual([true, null])
})
