/** What results and components show of drafts with operators. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { arrayRemove, arrayUnion, collection, increment, patch } from '../../../src/index.ts'
import { offlineDevice, shownBy } from './device.ts'

const place = z.object({ city: z.string(), zip: z.string() })
const schema = z.object({ id: z.string(), likes: z.number(), tags: z.array(z.string()), place })
const collections = { posts: collection({ schema, key: 'id' }) }
const post = { id: 'a', likes: 0, tags: ['old'], place: { city: 'Oslo', zip: '1' } }

it('components get patches and elements during the call, and each increment once', async () => {
  const { db, connect } = await (await offlineDevice(collections, {}))()
  await db.collections.posts.put(post)
  const live = db.collections.posts.liveOne('a')
  await live.ready
  const { view } = live as unknown as { view: { current(): typeof post; subscribe(listener: () => void): void } }
  const likes: number[] = []
  view.subscribe(() => likes.push(view.current().likes))
  db.draft.posts.update('a', { likes: increment(1), tags: arrayUnion('new'), place: patch({ city: 'Rome' }) })
  const last = db.draft.posts.update('a', { likes: increment(1), tags: arrayRemove('old'), place: patch({ zip: '2' }) })
  const edited = { ...post, tags: ['new'], place: { city: 'Rome', zip: '2' } }
  expect(view.current()).toEqual(edited)
  await shownBy(live, one => one?.likes === 2)
  connect()
  await last.committed
  expect(view.current()).toEqual({ ...edited, likes: 2 })
  expect(likes).toEqual([...likes].sort())
})

it('they are shown after a restart, on top of later commits', async () => {
  const start = await offlineDevice(collections, {})
  const first = await start()
  await first.db.collections.posts.put(post)
  for (let n = 0; n < 50; n++) first.db.draft.posts.update('a', { likes: increment(1) })
  await first.db.close()
  const { db, connect } = await start()
  await db.transaction(tx => tx.collections.posts.update('a', { likes: increment(100) }))
  expect(await db.collections.posts.liveOne('a').ready).toMatchObject({ likes: 150 })
  connect()
  await db.drafts.current!.at(-1)!.committed
  expect(await db.collections.posts.get('a')).toMatchObject({ likes: 150 })
})
