/**
 * The store for Keyv in `docs/reference/level.md` works under Keyv itself. Keyv's own test suite
 * would bring a native build of SQLite into every install.
 */
// @vitest-environment-options { "isolated": "integrations/keyv" }
import { writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import Keyv, { type KeyvStoreAdapter } from 'keyv'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { type Database, openDatabase } from '../../../platform/node/entry.ts'
import { asJavaScript, readExamples } from '../../manual/markdown.ts'
import { temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
let db: Database
let HarmonyStore: new (db: Database) => KeyvStoreAdapter

beforeAll(async () => {
  const example = readExamples('ts').find(({ text }) => text.includes('class HarmonyStore'))
  const [, definition = ''] = /^(class HarmonyStore [\s\S]*?\n\}\n)/m.exec(example?.text ?? '') ?? []
  const path = folder.in('store.mjs')
  writeFileSync(path, asJavaScript(`import { EventEmitter } from 'node:events'\nexport ${definition}`))
  HarmonyStore = (await import(pathToFileURL(path).href)).HarmonyStore
})
afterAll(() => folder.remove())

beforeEach(async () => {
  db = await openDatabase({ name: 'keyv', storage: 'memory' })
})
afterEach(async () => {
  vi.restoreAllMocks()
  await db.close()
})

const cacheOf = (namespace = 'app') => new Keyv({ store: new HarmonyStore(db), namespace, throwOnErrors: true })

it.each([
  ['false', false],
  ['null', null],
  ['undefined', undefined],
  ['zero', 0],
  ['an empty text', ''],
  ['quotation marks', `'a' "b"`],
  ['an object', { list: [1, { a: 'b' }] }],
  ['a Buffer', Buffer.from([0, 255])],
  ['a Buffer in an object', { bytes: Buffer.from('a') }],
  ['a long text', '€'.repeat(100_000)],
])('replaces a value by %s, which another Keyv reads', async (_, value) => {
  await cacheOf().set('a', 'former')
  expect(await cacheOf().set('a', value)).toBe(true)
  expect(await cacheOf().get('a')).toEqual(value)
})

it('stores what a serializer of the app returns', async () => {
  const cache = new Keyv({
    store: new HarmonyStore(db),
    serialize: ({ value }) => String(value),
    deserialize: text => ({ value: BigInt(text) as never }),
  })
  await cache.set('a', 2n ** 70n)
  expect(await cache.get('a')).toBe(2n ** 70n)
})

it('stores no symbol', async () => {
  await expect(cacheOf().set('a', Symbol())).rejects.toThrow('symbol')
  expect(await cacheOf().has('a')).toBe(false)
})

it.each(['a', `'`, '"', 'a:b', '\0', '🔑'])('finds and deletes the key %j', async key => {
  const cache = cacheOf()
  const use = async () => [await cache.has(key), await cache.get(key), await cache.delete(key)]
  await cache.set(key, 1)
  expect(await use()).toEqual([true, 1, true])
  expect(await use()).toEqual([false, undefined, false])
})

it('reads and deletes several keys', async () => {
  const cache = cacheOf()
  for (const key of 'abc') await cache.set(key, key)
  expect(await cache.get(['c', 'x', 'a'])).toEqual(['c', undefined, 'a'])
  expect(await cache.delete(['a', 'b'])).toBe(true)
  expect(await cache.delete(['a', 'b'])).toBe(false)
  expect(await cache.get(['a', 'b'])).toEqual([undefined, undefined])
  expect(await cache.get('c')).toBe('c')
})

it('reports success for only one of two concurrent deletes', async () => {
  await cacheOf().set('a', 1)
  expect((await Promise.all([cacheOf().delete('a'), cacheOf().delete('a')])).sort()).toEqual([false, true])
})

it('deletes expired entries when they are read', async () => {
  const [cache, hourMs] = [cacheOf(), 3_600_000]
  for (const key of 'ab') await cache.set(key, 1, hourMs)
  await cache.set('c', 1)
  expect(await cache.get(['a', 'b'])).toEqual([1, 1])
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 2 * hourMs)
  expect(await cache.get('a')).toBeUndefined()
  expect(await cache.get(['b', 'c'])).toEqual([undefined, 1])
  const keys = []
  for await (const { key } of db.scan({ prefix: 'keyv' })) keys.push(key)
  expect(keys).toEqual([['keyv', 'app:c']])
})

it('keeps namespaces apart, also if one name begins with the other', async () => {
  const caches = ['app', 'app2', 'apple'].map(cacheOf)
  const read = (key: string) => Promise.all(caches.map(cache => cache.get(key)))
  for (const [at, cache] of caches.entries()) for (const key of 'abc') await cache.set(key, at)
  expect(await read('a')).toEqual([0, 1, 2])
  await cacheOf().delete('a')
  expect(await read('a')).toEqual([undefined, 1, 2])
  expect(await cacheOf().clear()).toBeUndefined()
  for (const key of 'bc') expect(await read(key)).toEqual([undefined, 1, 2])
})

it('without a namespace, clears all entries of Keyv and no other key', async () => {
  await cacheOf().set('a', 1)
  await db.put('own', 1)
  await new HarmonyStore(db).clear()
  expect([await cacheOf().get('a'), await db.get('own')]).toEqual([undefined, 1])
})
