/**
 * The store for Keyv in `docs/keys/node.md` works under Keyv itself. Keyv's own test suite
 * would bring a native build of SQLite into every install.
 */
// @vitest-environment-options { "isolated": "integrations/keyv" }
import { writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import Keyv, { type KeyvStorageAdapter } from 'keyv'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { type Database, openDatabase } from '../../../platform/node/entry.ts'
import { asJavaScript, readExamples } from '../../manual/markdown.ts'
import { temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
let db: Database
let HarmonyStore: new (db: Database) => KeyvStorageAdapter

beforeAll(async () => {
  const example = readExamples('ts').find(({ text }) => text.includes('class HarmonyStore'))
  const [, definition = ''] = /^(class HarmonyStore [\s\S]*?\n\}\n)/m.exec(example?.text ?? '') ?? []
  const path = folder.in('store.mjs')
  const keyv = JSON.stringify(import.meta.resolve('keyv'))
  writeFileSync(path, asJavaScript(`import { KeyvBridgeAdapter } from ${keyv}\nexport ${definition}`))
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

const cacheOf = (namespace = 'app') => new Keyv({ store: new HarmonyStore(db), namespace })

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
    serialization: {
      stringify: (entry: unknown) => String((entry as { value: bigint }).value),
      parse: (text: string) => ({ value: BigInt(text) }) as never,
    },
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
  expect(await cache.delete(['a', 'b'])).toEqual([true, true])
  expect(await cache.delete(['a', 'b'])).toEqual([false, false])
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
  const store = new HarmonyStore(db)
  store.namespace = undefined
  await store.clear()
  expect([await cacheOf().get('a'), await db.get('own')]).toEqual([undefined, 1])
})

it('lists the entries of its namespace', async () => {
  for (const key of 'ab') await cacheOf().set(key, key.toUpperCase())
  await cacheOf('app2').set('c', 'C')
  const entries = []
  for await (const entry of cacheOf().iterator()) entries.push(entry)
  expect(entries).toEqual([
    ['a', 'A'],
    ['b', 'B'],
  ])
})

it('reads the entries that Keyv 5 has written, with and without a namespace', async () => {
  await db.put(['keyv', 'keyv:a'], '{"value":":base64:AP8="}')
  await db.put(['keyv', 'app:a'], '{"value":"::text"}')
  expect(await new Keyv({ store: new HarmonyStore(db) }).get('a')).toEqual(Buffer.from([0, 255]))
  expect(await cacheOf().get('a')).toBe(':text')
})
