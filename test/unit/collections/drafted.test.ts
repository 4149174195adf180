/** Drafts of documents whose schemas throw, wait, or copy values. */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import { z } from 'zod'
import type { Live } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { RecentDocuments } from '../../../src/app/collections/drafted/recent-documents.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { decodeDraft } from '../../../src/kv/database/draft-format/decode.ts'
import type { LiveResult } from '../../../src/kv/database/live/live-result.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { valueBytesMax } from '../../../src/kv/options/limits.ts'
import { offlineDevice, shownBy } from '../drafts/device.ts'

type Row = { id: string } & Partial<Record<'text' | 'n' | 'link', unknown>>
const row = z.object({ id: z.string() })
const release = (schema: StandardSchemaV1) => ({
  rows: collection({ schema: schema as z.ZodType<Row, Row>, key: 'id' }),
})

/** A device that has the document "a", and sends no drafts until `connect`. */
async function deviceWith(schema: StandardSchemaV1, fields: object) {
  const start = await offlineDevice(release(schema), {})
  const device = await start()
  await device.db.collections.rows.insert({ id: 'a', ...fields })
  return device
}

/** Returns a function that reads the result as a component does. */
async function rendered<T>(live: Live<T>): Promise<() => unknown> {
  const { view } = live as unknown as LiveResult
  view.subscribe(() => {})
  await live.ready
  return view.current
}

it('components get the plain values of an update at once, although the schema is asynchronous', async () => {
  const schema = row.extend({ text: z.string(), n: z.unknown().transform(async n => Number(n)) })
  const { db, connect } = await deviceWith(schema, { text: '', n: 1 })
  const shown = await rendered(db.collections.rows.liveOne('a'))
  const draft = db.draft.rows.update('a', { text: 'tea', n: '2' })
  expect(shown()).toEqual({ id: 'a', text: 'tea', n: 1 })
  connect()
  await draft.committed
  expect(await db.collections.rows.get('a')).toEqual({ id: 'a', text: 'tea', n: 2 })
})

it('an update on which the schema throws is not shown, and is refused when it runs', async () => {
  const link = v.pipe(
    v.string(),
    v.transform(text => new URL(text).href),
  )
  const stored = { id: 'a', link: 'https://example.com/' }
  const { db, connect } = await deviceWith(v.object({ id: v.string(), link }), stored)
  const shown = await rendered(db.collections.rows.liveOne('a'))
  const draft = db.draft.rows.update('a', { link: 'nowhere' })
  expect(shown()).toEqual(stored)
  connect()
  await expect(draft.committed).rejects.toThrow('Invalid URL')
  expect(await db.collections.rows.get('a')).toEqual(stored)
})

it('a result that is too large to be stored does not become the base of later drafts', async () => {
  const targetOf = collectionLayer(release(row.loose())).draftTargets({ mayWrite: () => true, mayCreate: () => true })
  const target = () => targetOf('rows', decodeDraft('update', { version: 1, id: 'a', change: {} }))!
  target().remember({ id: 'a', n: 1 })
  target().remember({ id: 'a', file: new Uint8Array(valueBytesMax) })
  expect(await target().takeShown()()).toEqual({ id: 'a', n: 1 })
})

it('an id that a transform copies is the same in both fields, as shown and as stored', async () => {
  const schema = z
    .object({ id: z.string().default(() => crypto.randomUUID()) })
    .transform(({ id }) => ({ id, thread: id }))
  const start = await offlineDevice(
    { posts: collection({ schema, key: 'id' }) },
    { post: (tx, _: null) => tx.collections.posts.insert({}) },
  )
  const { db, connect } = await start()
  const draft = db.mutate.post(null)
  const shown = await shownBy(db.collections.posts.live(), posts => posts.length === 1)
  connect()
  await draft.committed
  expect(shown[0]!.thread).toBe(shown[0]!.id)
  expect(await db.collections.posts.find()).toEqual(shown)
})

it('a page evicts the oldest bases of drafts, and does not take those documents for unseen', () => {
  const recent = new RecentDocuments()
  recent.start({ mayWrite: () => true, mayCreate: () => false })
  expect(recent.isUnseen('rows', 0)).toBe(true)
  const megabyte = new Uint8Array(1024 * 1024)
  const ids = [0, 1, 2, 3, 4, 5, 6, 7, 8]
  for (const id of ids) recent.remember('rows', id, () => megabyte, 'commit')
  expect(ids.filter(id => recent.recall('rows', id) !== undefined)).toEqual([4, 5, 6, 7, 8])
  expect(recent.isUnseen('rows', 0)).toBe(false)
})

it('the screen gets no layout, and no error, from a catalog of a newer format', () => {
  const { layoutOf } = collectionLayer(release(row))
  const catalog = { next: 16, collections: [] }
  expect(layoutOf(encodeValue({ ...catalog, format: 2 }))).toBeDefined()
  expect(layoutOf(encodeValue({ ...catalog, format: 99 }))).toBeUndefined()
})
