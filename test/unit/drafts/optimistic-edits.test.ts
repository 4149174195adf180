/** What components render between the call of a draft and its preview. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import type { Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/collections/define.ts'
import type { LiveResult } from '../../../src/database/live-result.ts'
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
