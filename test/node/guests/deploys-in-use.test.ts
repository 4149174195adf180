/** Guests beside a new release of their app, and mutators beside direct writes that wait. */
import { expect } from 'vitest'
import type { Reader, Transaction } from '../../../src/api/types.ts'
import { until } from '../../released/board-content.ts'
import { test } from '../site-kit.ts'
import { type App, ada, deployed } from './deploy-site.ts'

/** A call with this limit outlasts the test if it waits for a quarter of its time. */
const patient = { timeoutMs: 3_600_000 }

test("an old page shows another collection, and calls a function that is not kept under 'run'", async ({ site }) => {
  const app = await deployed(site, { outdatedCalls: 'run' })
  await app.deploy()
  const db = await app.page(1)
  expect(await db.collections.news.live().ready).toEqual([])
  await db.call.write!('old')
  expect(await app.text()).toBe('old')
  expect(app.events).not.toContain('outdated')
  expect(site.errors).toEqual([])
})

test('a long migration delays no refusal, and opens no documents of others', async ({ site }) => {
  const app = await deployed(site)
  await app.use(db => db.collections.notes.put({ id: 'misfit', owner: ada, text: '' }))
  const finish = await app.deploySlowly()
  const [old, db] = [await app.page(1), await app.page(2)]
  for (const id of ['missing', 'foreign', 'misfit'])
    await expect(old.draft.notes.update(id, { text: 'a' }).committed).rejects.toMatchObject({
      cause: { code: 'ABSENT' },
    })
  const codeOf = () => db.collections.notes.find({ where: { user: 'bob' } }).catch(({ code }) => code)
  const during = codeOf()
  await app.use(db => db.collections.notes.delete('misfit'))
  finish()
  expect(['FORBIDDEN', 'TIMEOUT']).toContain(await during)
  await until('the query is forbidden', async () => (await codeOf()) === 'FORBIDDEN')
})

test('a user for whom read throws joins a team behind an edit, which then commits', async ({ site }) => {
  const read = async (_: unknown, state: Reader) => ({ notes: (await state.get<string>('team'))!.length > 0 })
  const db = await (await deployed(site, { read })).page(1)
  const edit = db.draft.notes.update('own', { text: 'a' })
  await db.call.join!(undefined)
  await edit.committed
})

test('an operator knows a lookup by a missing value from the beginning of its error', async ({ site }) => {
  const run = ({ collections }: App) => collections.notes.find({ where: { owner: undefined as never } })
  const app = await deployed(site, { calls: { mine: { args: null, run } } })
  await expect((await app.page(1)).call.mine!()).rejects.toMatchObject({ code: 'REFUSED' })
  const told = (site.errors as Error[]).map(({ message, cause }) => `${message} ${cause}`).join()
  expect(told).toContain('where.owner is undefined in a lookup of "notes"; check the value first, ')
})

test('a mutator may await an earlier write behind a draft, and the reverse', async ({ site }) => {
  let writing: Promise<unknown> | undefined
  const mutators = { write: () => writing, join() {} }
  const db = await (await deployed(site)).page(1, { cluster: undefined, mutators })
  const { notes } = db.collections
  await notes.put({ id: 'own', owner: ada, text: '' })
  db.draft.notes.update('own', { text: 'a' })
  writing = notes.update('own', { text: 'b' }, patient)
  await db.mutate.write('').committed

  db.draft.notes.update('own', { text: 'c' })
  const afterJoining = (note: object) => joining.committed.then(() => ({ ...note, text: 'd' }))
  writing = notes.update('own', afterJoining as never, patient)
  const joining = db.mutate.join(undefined)
  await Promise.all([writing, joining.committed])
  expect(await notes.get('own')).toMatchObject({ text: 'd' })
})

test('offline, a mutator is kept and shown behind a write that waits for a draft', async ({ site }) => {
  const app = await deployed(site, { access: () => 'member' })
  const db = await app.page(1, { mutators: { join: (tx: Transaction) => tx.put('team', 'red') } })
  const team = db.live(['team'], state => state.get('team'))
  team.subscribe(() => {})
  await team.ready
  await app.stop()
  await until('the page is offline', () => db.cluster.status().health === 'no-quorum')
  db.draft.notes.update('own', { text: 'a' })
  db.collections.notes.update('own', { text: 'b' }, patient).catch(() => {})
  await db.mutate.join(undefined).kept
  await until('the mutator is shown', () => team.current === 'red')
})

test('a forbidden query in a snapshot stays forbidden when a migration ends', async ({ site }) => {
  const app = await deployed(site)
  const finish = await app.deploySlowly()
  const db = await app.page(2)
  const snapshot = await db.snapshot()
  finish()
  const codeIn = ({ collections }: App | typeof snapshot) =>
    collections.notes.find({ where: { user: 'bob' } }).catch(({ code }) => code)
  await until('the query is forbidden', async () => (await codeIn(db)) === 'FORBIDDEN')
  expect(await codeIn(snapshot)).toBe('FORBIDDEN')
  await snapshot.close()
})
