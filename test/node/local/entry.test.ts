/** `harmonydb/local` in Node: what it refuses, its way into a room, and its types (LOCAL5). */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import type { useCluster } from '../../../integrations/bindings/react.ts'
import type * as vue from '../../../integrations/bindings/vue.ts'
import type { mountDevtools } from '../../../integrations/devtools/entry.ts'
import { HarmonyLevel } from '../../../integrations/level/entry.ts'
import { locksOf } from '../../../integrations/locks/entry.ts'
import * as main from '../../../platform/node/entry.ts'
import * as local from '../../../platform/node/local-entry.ts'
import { secret } from '../../support/room-secret.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const notes = local.collection({ schema: z.object({ id: z.string(), text: z.string() }), key: 'id' })
const stored = () => ({ name: 'notes', storage: { dir: folder.path }, collections: { notes }, offline: true })
const refusal = { code: 'VALIDATION', message: expect.stringContaining("from 'harmonydb'") }

const files = (): [string, Buffer][] =>
  readdirSync(folder.path, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name))])

test('it has the objects of the main entry, less those of rooms, guests and servers', () => {
  const own = new Map<string, unknown>(Object.entries(local))
  const differing = Object.entries(main).flatMap(([name, value]) => (own.get(name) === value ? [] : name))
  const ofRooms = ['defineRules', 'generateSecret', 'openRoom', 'startSignalingServer', 'testRules']
  expect(differing.sort()).toEqual([...ofRooms, 'openDatabase'].sort())
  expect(Object.keys(main)).toHaveLength(own.size + ofRooms.length)
})

test('LOCAL2 a store goes into a room by a change of the import, and not back', async () => {
  {
    await using db = await local.openDatabase(stored())
    await db.draft.notes.insert({ id: 'a', text: 'milk' }).committed
  }
  {
    await using db = await main.openDatabase(stored())
    await db.cluster.share({ via: [] })
    expect(await db.collections.notes.find()).toEqual([{ id: 'a', text: 'milk' }])
  }
  const before = files()
  await expect(local.openDatabase(stored())).rejects.toMatchObject(refusal)
  expect(files()).toEqual(before)
  await local.deleteDatabase(stored())
  await using db = await local.openDatabase(stored())
  expect(await db.collections.notes.count()).toBe(0)
})

test('a database that the main entry has kept alone opens', async () => {
  {
    await using db = await main.openDatabase(stored())
    await db.collections.notes.insert({ id: 'a', text: 'milk' })
    await db.import(await new Response(db.export()).blob(), { replace: true })
    await db.compact()
  }
  await using db = await local.openDatabase(stored())
  expect(await db.collections.notes.count()).toBe(1)
})

test.each([
  { cluster: { room: 'kitchen', secret } },
  { cluster: { guest: 'ws://127.0.0.1:1' } },
  { tabs: 'separate' },
  { adopt: true },
  { leaseReads: true },
])('LOCAL3 %j is refused, and nothing is stored', async option => {
  await expect(local.openDatabase({ ...stored(), ...(option as object) })).rejects.toMatchObject(refusal)
  expect(files()).toEqual([])
})

test('LOCAL3 its types lack rooms, and the integrations take its database', async () => {
  await using db = await local.openDatabase({
    name: 'notes',
    storage: 'memory',
    collections: { notes },
    mutators: { count: (tx, text: string) => tx.collections.notes.count().then(count => count + text.length) },
    actions: { look: (_, { db }) => db.collections.notes.count() },
  })
  expectTypeOf(await db.mutate.count('a').committed).toExtend<{ result?: number }>()
  expectTypeOf<keyof typeof db.cluster>().toEqualTypeOf<'status' | 'members' | 'subscribe'>()
  expectTypeOf(db).not.toHaveProperty('call')
  expectTypeOf<local.OpenOptions>().not.toHaveProperty('cluster')
  expectTypeOf<local.OpenOptions['tabs']>().toEqualTypeOf<'shared' | undefined>()
  expectTypeOf<main.Database>().toExtend<local.Database>()
  expectTypeOf(db).toExtend<Parameters<typeof useCluster>[0]>()
  expectTypeOf(db).toExtend<Parameters<typeof vue.useCluster>[0]>()
  expectTypeOf(db).toExtend<Parameters<typeof mountDevtools>[0]>()

  expect(db.cluster.status()).toMatchObject({ health: 'solo', room: undefined })
  await locksOf(db).request('report', lock => lock.transaction(tx => tx.collections.notes.put({ id: 'a', text: '' })))
  const level = new HarmonyLevel(db)
  await level.put('key', 'value')
  expect([await level.get('key'), await db.collections.notes.count()]).toEqual(['value', 1])
  await level.close()
})
