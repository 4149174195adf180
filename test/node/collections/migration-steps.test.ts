/** Declared steps run at each place that an older document can reach. */

import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import {
  collection,
  convertField,
  generateSecret,
  openDatabase,
  renameField,
  testRules,
} from '../../../platform/node/entry.ts'
import { createHost, testHost } from '../../../platform/node/hosting/entry.ts'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, OpenOptions } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { deploy } from '../../support/next-release.ts'
import { strict } from '../../support/open-rules.ts'
import { linesOf, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

let folder: TemporaryFolder
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(() => folder.remove())

const [id, price, text] = [z.string(), z.number(), z.string()]
const first = {
  items: collection({
    schema: z.object({ id, title: text, price, parts: z.array(z.object({ text, seen: z.boolean() })) }),
    key: 'id',
  }),
}
/** It has forgotten to drop `seen`. */
const second = {
  items: collection({
    schema: z.object({ id, name: text, price, parts: z.array(z.object({ text })) }),
    key: 'id',
    indexes: { byName: ['name'] },
    migrations: { 2: [renameField('title', 'name'), convertField('price', (euros: number) => euros * 100)] },
  }),
}
const parts = [
  { text: 'x', seen: true },
  { text: 'y', seen: false },
]
const old = { id: 'a', title: 'Lamp', price: 12.5, parts }
const migrated = { id: 'a', name: 'Lamp', price: 1250, parts }

const openIn = <C extends typeof first | typeof second>(name: string, collections: C) =>
  openDatabase({
    name,
    storage: { dir: folder.in(name) },
    collections,
    onEvent() {},
  } as OpenOptions) as unknown as Promise<Database<C>>

const rulesOf = (version: number, collections: typeof first | typeof second): Rules => ({
  version,
  strict: true,
  collections,
  authenticate,
  access: ({ id }) => (id === 'token:member' ? 'member' : 'guest'),
  members: { write: 'deny' },
  read: () => [{ items: true }],
  write: { items: { collection: 'items', allow: () => true } },
})

async function upgradedHost() {
  const hosted = await startHosted(rulesOf(1, first))
  await hosted.host.rooms.create('a')
  await hosted.host.use('a', db => Reflect.get(db.collections, 'items').insert(old))
  await hosted.restart(undefined, rulesOf(2, second))
  return hosted
}

test.each(['guest', 'member'])('a %s reads what its host migrates, and its writes keep a leftover', async user => {
  await using hosted = await upgradedHost()
  const options = { collections: second, offline: true, onEvent() {} }
  const db = (await hosted.guest('a', { token: () => `good:${user}` }, options)) as unknown as Database<typeof second>
  const { items } = db.collections
  const stored = () => hosted.host.use('a', room => Reflect.get(room.collections, 'items').get('a'))
  expect(await items.find({ index: 'byName', eq: ['Lamp'] })).toEqual([migrated])
  const bare = { ...migrated, parts: [{ text: 'x' }, { text: 'y' }] }
  const writes = [
    (price: number) => items.update('a', { price }),
    (price: number) => items.update('a', item => ({ ...item, price })),
    (price: number) => items.put({ ...migrated, price }),
    (price: number) => items.put({ ...bare, price }),
    (price: number) => items.updateMany({}, { price }),
    (price: number) => db.draft.items.update('a', { price }).committed,
    (price: number) => db.draft.items.put({ ...migrated, price }).committed,
    (price: number) => db.draft.items.put({ ...bare, price }).committed,
  ]
  for (const [price, write] of writes.entries()) {
    await write(price)
    expect(await stored()).toEqual({ ...migrated, price })
  }
  await items.update('a', { parts: [parts[1]!, { text: 'z' }] })
  expect((await stored()).parts).toEqual([parts[1], { text: 'z' }])
  expect(hosted.reports.map(String)).toEqual([expect.stringContaining("dropField('parts.*.seen')")])
})

test('K15: a member that merges a leftover into a host is told, and keeps the document', async () => {
  await using hosted = await upgradedHost()
  {
    await using before = await openIn('guest', first)
    await before.collections.items.insertMany([
      { ...old, id: 'b', parts: [] },
      { ...old, id: 'c' },
    ])
  }
  const options = { collections: second, storage: { dir: folder.in('guest') }, onEvent() {} }
  const db = await hosted.guest('a', { token: () => 'good:member', onConflict: 'merge' }, options)
  const stored = () => hosted.host.use('a', room => Reflect.get(room.collections, 'items').get('b'))
  await expect.poll(stored).toEqual({ ...migrated, id: 'b', parts: [] })
  await expect.poll(() => db.cluster.status().merge).toBeUndefined()
  const conflicts = []
  for await (const conflict of db.cluster.conflicts()) conflicts.push(conflict)
  expect(conflicts).toMatchObject([{ id: 'c', code: 'VALIDATION', value: { parts } }])
})

test('a host records the version of its steps, and then refuses the former rules', async () => {
  const options = { dir: folder.in('host'), key: generateSecret() }
  {
    await using host = await createHost({ ...options, rules: { ...strict, version: 1, collections: second } })
    await host.rooms.create('a')
    await host.use('a', db => db.collections.items.insert(migrated))
  }
  await expect(createHost({ ...options, rules: { ...strict, version: 1, collections: first } })).rejects.toThrow(
    'version 2 of "items", not 1',
  )
})

test.each([
  ['lacks version 3', { migrations: { 2: [], 4: [] } }],
  ['remove version, and add 2: []', { version: 2 }],
  ['remove migrate, and add 2: [convertDocument(migrate)]', { migrate: () => old, migrations: { 3: [] } }],
])('each way to start checks the versions: %s', async (message, versions) => {
  const collections = { items: { ...first.items, ...versions } }
  const rules = { ...strict, version: 1, collections }
  const starts = [
    () => openIn('wrong', collections),
    () => createHost({ dir: folder.in('host'), key: generateSecret(), rules }),
    () => testHost(rules),
    () => testRules(rules, { who: 'ada', write: { type: 'put', key: ['k'], value: 1 } }),
    async () => simulate('steps').peer('a', { collections }),
  ]
  for (const start of starts) await expect(start()).rejects.toThrow(message)
})

test('a host warns once of a step that looks misspelt', async () => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const items = collection({
    schema: z.looseObject({ id, name: text }),
    key: 'id',
    migrations: { 2: [renameField('title', 'nmae')] },
  })
  await using host = await createHost({
    dir: folder.in('host'),
    key: generateSecret(),
    rules: { ...strict, version: 1, collections: { items } },
  })
  for (const room of ['a', 'b']) {
    await host.rooms.create(room)
    await host.use(room, db => db.collections.items.count())
  }
  expect(warn.mock.calls).toEqual([[expect.stringContaining('did you mean "name"?')]])
})

test.each(['binary', 'jsonl'] as const)('a %s backup of the former release is migrated', async format => {
  await using before = await openIn('before', first)
  await before.collections.items.insert(old)
  await using after = await openIn('after', second)
  await after.import(before.export({ format }))
  expect(await after.collections.items.find({ index: 'byName', eq: ['Lamp'] })).toEqual([migrated])
})

test('the command line takes the version of its rules from their steps', async () => {
  const zod = JSON.stringify(createRequire(import.meta.url).resolve('zod'))
  const steps = JSON.stringify([renameField('title', 'name')])
  const items = `{ key: 'id', schema: z.object({ id: z.string(), name: z.string() }), migrations: { 2: ${steps} } }`
  const rules = folder.in('rules.mjs')
  writeFileSync(
    rules,
    `import { z } from ${zod}\nexport default { version: 1, strict: true, access: 'guest', collections: { items: ${items} } }`,
  )
  const command = (dir: string, ...args: string[]) =>
    runHere([...args, '--collection', 'items', '--dir', folder.in(dir), '--rules', rules])
  {
    await using before = await openIn('before', first)
    await before.collections.items.insert(old)
  }
  expect((await command('before', 'scan')).err).toContain('has version 1, and the rules have version 2')
  writeFileSync(folder.in('rows.csv'), 'id,name\nb,Desk')
  expect((await command('new', 'import', folder.in('rows.csv'))).status).toBe(0)
  const { out } = await command('new', 'scan', '--json')
  expect(linesOf(out).map(line => JSON.parse(line).document)).toEqual([{ id: 'b', name: 'Desk' }])
})

test('a simulated peer merges its older documents into a room', async () => {
  const cluster = simulate('steps')
  const room = cluster.peer('room', { collections: second })
  const phone = cluster.peer('phone', { collections: first })
  await room.open()
  await room.join()
  await cluster.run(room.db.collections.items.insert({ ...migrated, id: 'b', parts: [] }))
  await phone.open()
  await cluster.run(phone.db.collections.items.insert(old))
  phone.crash()
  deploy(phone, second)
  await phone.open()
  await phone.join({ onConflict: 'merge' })
  await cluster.advance(15_000)
  expect(await cluster.run(room.db.collections.items.get('a'))).toEqual(migrated)
})
