/** `members.write`: by default, members write only what a rule covers. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import {
  collection,
  type Database,
  defineRules,
  openDatabase,
  type Transaction,
  testRules,
} from '../../../platform/node/entry.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { authenticate, post, startHosted } from '../hosts/hosted-kit.ts'

const texts = () => collection({ schema: z.object({ id: z.string(), text: z.string() }), key: 'id' })
const collections = { roles: texts(), notes: texts() }
type App = Database<typeof collections>
const allow = () => true
const rules: Rules = {
  version: 1,
  strict: true,
  collections,
  authenticate,
  access: () => 'member',
  write: { likes: { prefix: ['like'], allow }, notes: { collection: 'notes', allow } },
  calls: withAnyArgs({ visit: (tx: Transaction) => tx.add('visits', 1) }),
}
const token = 'good:eve'
const viewer = { id: 'eve', text: 'viewer' }
const admin = { id: 'new', text: 'admin' }

test('a member writes only what a rule allows, or a call', async () => {
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('room')
  await hosted.host.use('room', db => (db as unknown as App).collections.roles.put(viewer))
  const db = (await hosted.guest('room', { token }, { collections, offline: true })) as unknown as App
  const { roles, notes } = db.collections
  for (const write of [
    () => db.put('key', 1),
    () => db.delete('key'),
    () => db.add('key', 1),
    () => db.batch(['like', 'key'].map(key => ({ type: 'put', key, value: 1 }))),
    () => db.transaction(tx => tx.add('key', 1)),
    () => db.transaction(tx => tx.collections.roles.put(admin)),
    () => roles.insert(admin),
    () => roles.update('eve', { text: 'admin' }),
    () => roles.delete('eve'),
    () => db.draft.roles.insert(admin).committed,
    () => db.draft.roles.update('eve', { text: 'admin' }).committed,
    () => db.draft.roles.delete('eve').committed,
  ])
    await expect(write(), String(write)).rejects.toThrow('no rule lets members write')
  const call = async (name: string) =>
    (await post(`${hosted.url}/rooms/room/calls/${name}`, admin, { authorization: `Bearer ${token}` })).status
  expect([await call('visit'), await call('roles.insert')]).toEqual([200, 403])
  await db.add('like', 5)
  await db.draft.notes.insert(admin).committed
  expect(await db.getMany(['key', 'like', 'visits'])).toEqual([undefined, 5, 1])
  expect([await roles.find(), await notes.find()]).toEqual([[viewer], [admin]])
})

test('a merge keeps as conflicts what no rule allows', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('room')
  const device = { name: 'app', storage: { dir: folder.in('app') }, collections }
  {
    await using own = await openDatabase(device)
    await Promise.all([own.put('key', 1), own.put('like', 1), own.collections.roles.put(admin)])
  }
  await using db = await openDatabase({
    ...device,
    cluster: { host: hosted.url, room: 'room', token, onConflict: 'merge' },
  })
  const codes: unknown[] = []
  for await (const { code } of db.cluster.conflicts()) codes.push(code)
  expect(codes).toEqual(['FORBIDDEN', 'FORBIDDEN'])
  expect([await db.getMany(['key', 'like']), await db.collections.roles.find()]).toEqual([[undefined, 1], []])
})

test('testRules follows the option, and a misspelled one is refused', async () => {
  const attempt = { who: 'token:eve', state: [], write: { type: 'put', key: 'key', value: 1 } } as const
  expect((await testRules(rules, attempt)).allowed).toBe(false)
  expect((await testRules({ ...rules, members: { write: 'allow' } }, attempt)).allowed).toBe(true)
  for (const write of ['Deny', false, null])
    expect(() =>
      defineRules({ version: 1, strict: true, access: 'member', members: { write: write as never } }),
    ).toThrow('members.write must be')
})
