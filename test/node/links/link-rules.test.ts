/** The option `rules` of `openRoom`: what guests get from them, and owners whose rules differ. */
import { expect, expectTypeOf, test, vi } from 'vitest'
import { z } from 'zod'
import type * as browser from '../../../platform/browser/page/entry.ts'
import {
  collection,
  type Database,
  defineRules,
  type GuestLinkInfo,
  type GuestLinkOptions,
  openRoom,
  type RoomOptions,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { backgroundOf } from '../../../src/kv/ports/peers-only.ts'
import { codeOf } from '../../support/outcomes.ts'
import { refusal } from '../../support/refusal.ts'
import { sleep } from '../../support/waiting.ts'
import { type Device, errorsOf, game, healthOf, shownBy, startRoom } from './link-kit.ts'

const note = z.object({ id: z.string(), by: z.string() })
const collections = { notes: collection({ schema: note, key: 'id', indexes: { byAuthor: ['by'] } }) }
const add = async (tx: Transaction<typeof collections>, id: string) =>
  void (await tx.collections.notes.insert({ id, by: tx.who.id }))

const rules = defineRules({
  version: 1,
  strict: true,
  visitors: true,
  access: 'member',
  collections,
  calls: {
    add: { args: z.string(), run: add },
    count: { args: null, run: tx => tx.collections.notes.count() },
  },
})

const withNotes = (db: Device) => db as unknown as Database<typeof collections, { add: string }>

test.each(['member', 'guest'] as const)(
  'a %s gets the collections from the rules, with documents, live queries and drafts',
  async access => {
    const given = access === 'member' ? rules : { ...rules, access, read: () => [{ notes: true }] }
    const { ada, open, reopenAda } = await startRoom({ rules: given })
    await withNotes(ada).collections.notes.insert({ id: 'a', by: 'ada' })
    const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
    const rita = withNotes(await open('rita', { link, rules: given, mutators: { add } }))
    expect(await rita.collections.notes.get('a')).toEqual({ id: 'a', by: 'ada' })
    const own = rita.collections.notes.live({ where: { by: 'invite:rita' } })
    own.subscribe(() => {})
    const ids = () => expect.poll(() => own.current?.map(({ id }) => id))
    await rita.call['add']!('b')
    await ids().toEqual(['b'])

    await ada.close()
    const draft = rita.mutate.add('c')
    await ids().toEqual(['b', 'c'])
    const again = withNotes(await reopenAda())
    await draft.committed
    expect(await again.collections.notes.get('c')).toEqual({ id: 'c', by: 'invite:rita' })
  },
)

test('without rules, a reader gets the documents of the collections of its owner', async () => {
  const { ada, open } = await startRoom({ rules: undefined, collections })
  await withNotes(ada).collections.notes.insert({ id: 'a', by: 'ada' })
  const view = withNotes(await open('view', { link: await ada.cluster.guestLink({ as: 'reader' }), collections }))
  expect(await view.collections.notes.find({ where: { by: 'ada' } })).toEqual([{ id: 'a', by: 'ada' }])
  expect(await codeOf(view.collections.notes.delete('a'))).toBe('FORBIDDEN')
})

const quiz = defineRules({
  version: 1,
  strict: true,
  visitors: true,
  access: 'guest',
  read: who => (who.id === 'invite:master' ? [[]] : [['title']]),
})

test('the rules hide data from a reader', async () => {
  const { ada, open } = await startRoom({ rules: quiz })
  await ada.put('answer', 42)
  const view = await open('view', { link: await ada.cluster.guestLink({ as: 'reader', name: 'poster' }) })
  const master = await open('master', { link: await ada.cluster.guestLink({ as: 'user', name: 'master' }) })
  expect([await view.get('title'), await master.get('answer')]).toEqual(['Final', 42])
  expect([await codeOf(view.get('answer')), await codeOf(view.scan().toArray())]).toEqual(['FORBIDDEN', 'FORBIDDEN'])
})

test('GRANT6 an owner without rules stops serving, in silence, once the room has some', async () => {
  const { ada: bot, full, open } = await startRoom({ rules: undefined })
  const link = await bot.cluster.guestLink({ as: 'reader' })
  const view = await open('view', { link, storage: 'memory' })
  expect(await view.get('title')).toBe('Final')

  const app = await open('app', { link: full, rules: quiz, role: 'learner' })
  expect(await app.cluster.guestLink({ as: 'reader' })).toBe(link)
  await app.put('answer', 42)
  await expect.poll(() => [bot, app].map(db => db.cluster.guests().length)).toEqual([0, 1])
  expect(await codeOf(view.get('answer'))).toBe('FORBIDDEN')

  await app.close()
  const late = await open('late', { link })
  await expect(late.get('answer', { timeoutMs: 100 })).rejects.toMatchObject(refusal('TIMEOUT', 'no owner'))
  expect(await codeOf(bot.cluster.guestLink({ as: 'reader', name: 'other' }))).toBe('VERSION_MISMATCH')
  expect(bot.told.filter(({ type }) => type === 'outdated' || type === 'error')).toEqual([])
})

test('an owner with older rules is told once that it is outdated, and leaves its guests to the other', async () => {
  const { ada, full, open } = await startRoom()
  const rita = await open('rita', { link: await ada.cluster.guestLink({ as: 'user', name: 'rita' }) })
  const newer = { ...game, version: 2, calls: { version: { args: null, run: () => 2 } } }
  const bob = await open('bob', { link: full, rules: newer })
  await expect.poll(() => [ada, bob].map(db => db.cluster.guests().length)).toEqual([0, 1])
  expect(await rita.call['version']!()).toBe(2)
  await expect(ada.cluster.guestLink({ as: 'reader' })).rejects.toMatchObject(
    refusal('VERSION_MISMATCH', 'newer rules'),
  )
  await ada.put('title', 'An owner still writes')
  expect([ada, bob].map(({ told }) => told.filter(({ type }) => type === 'outdated').length)).toEqual([1, 0])
  expect([ada, bob].flatMap(errorsOf)).toEqual([])
})

test.each(['onEvent', 'the console'])('an error in the rules goes to %s of the owner, not to the guest', async to => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const run = () => {
    throw new TypeError('a bug in the rules')
  }
  const broken = { ...game, calls: { broken: { args: null, run } } }
  const { ada, open } = await startRoom({ rules: broken, ...(to !== 'onEvent' && { onEvent: undefined }) })
  const rita = await open('rita', { link: await ada.cluster.guestLink({ as: 'user', name: 'rita' }) })
  await expect(rita.call['broken']!()).rejects.toMatchObject({ message: expect.not.stringContaining('a bug') })
  const counts = () => [errorsOf(ada), warn.mock.calls].map(all => all.filter(one => /a bug in/.test(`${one}`)).length)
  await expect.poll(counts).toEqual(to === 'onEvent' ? [1, 0] : [0, 1])
  await healthOf(rita).toBe('ok')
})

/** Never called. The compiler checks it for both platforms. */
async function typed(open: typeof openRoom & typeof browser.openRoom, inPage: typeof browser.openRoom): Promise<void> {
  const link = 'guest1_'
  const options = { link, rules, mutators: { add } }
  for (const db of [await openRoom(options), await inPage(options)]) {
    expectTypeOf(db.collections.notes.get('a')).resolves.toEqualTypeOf<z.infer<typeof note> | undefined>()
    expectTypeOf(db.call.count()).resolves.toEqualTypeOf<number>()
    void db.mutate.add('a')
    // @ts-expect-error The argument is a text.
    await db.call.add(1)
    // @ts-expect-error The rules have no such call.
    await db.call.remove('a')
    // @ts-expect-error The rules have no such collection.
    void db.collections.tasks
  }
  await open({ via: '/signal', witness: true, rules, create: tx => tx.collections.notes.insert({ id: 'a', by: 'b' }) })

  // Code for 0.10 names two type arguments, or none, and its calls have no types.
  const former: RoomOptions<typeof collections, { add: string }> = { link, collections, mutators: { add } }
  const named: Database<typeof collections, { add: string }> = await open<typeof collections, { add: string }>(former)
  await (await open({ link })).call['anything']!(1)

  const { cluster } = named
  expectTypeOf(cluster.guestLink).parameter(0).toEqualTypeOf<GuestLinkOptions>()
  expectTypeOf(cluster.guestLinks()).resolves.toEqualTypeOf<GuestLinkInfo[]>()
  expectTypeOf(cluster.guestLink({ as: 'user', name: 'rita', claims: { a: 1 } })).resolves.toEqualTypeOf<string>()
  // @ts-expect-error There is no default kind.
  await cluster.guestLink({})
  // @ts-expect-error A user has a name.
  await cluster.guestLink({ as: 'user' })
  // @ts-expect-error Only a user has claims.
  await cluster.guestLink({ as: 'visitor', claims: {} })
  // @ts-expect-error `share` gives all rights.
  await cluster.share({ as: 'reader' })
}

test('the types of calls and collections come from the rules', () => expect(typed).toBeTypeOf('function'))

test("GRANT11 an owner's first write comes after its rules, which hide it from an earlier reader", async () => {
  const { ada: bot, full, open } = await startRoom({ rules: undefined, collections })
  const view = await open('view', { link: await bot.cluster.guestLink({ as: 'reader' }), collections })
  const [shown, titles] = [shownBy(view, 'solution'), shownBy(view, 'title')]
  await expect.poll(() => shown).toEqual(['nothing'])
  // The device has the room already, so only the rules can delay its write.
  const earlier = await open('master', { link: full, collections, role: 'learner' })
  await earlier.put('warm', true, { timeoutMs: Infinity })
  await earlier.close()
  const hiding = defineRules({
    version: 1,
    strict: true,
    visitors: true,
    access: 'guest',
    collections,
    read: () => [['title']],
  })
  const master = await open('master', { link: full, rules: hiding, role: 'learner' })
  await master.put('solution', 'Jupiter', { timeoutMs: Infinity })
  await master.put(['title'], 'Quiz')
  await expect.poll(() => view.cluster.status().guest?.rules).toBe(1)
  expect([titles[0], shown.includes('Jupiter')]).toEqual(['Final', false])
})

/** An owner that has just opened with newer rules. Its write of them is stuck until `release`. */
async function withStuckRules() {
  const { full, open } = await startRoom({ rules: undefined })
  const earlier = await open('master', { link: full, role: 'learner' })
  await earlier.put('solution', 'Jupiter', { timeoutMs: Infinity })
  const backup = await new Response(earlier.export()).blob()
  await earlier.close()
  const master = await open('master', { link: full, rules: game, role: 'learner' })
  const { database } = spaceRefOf(master)
  const background = backgroundOf(database)
  const { write } = background
  const [stuck, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  vi.spyOn(background, 'write').mockImplementationOnce(async request => {
    stuck.resolve()
    await released.promise
    return write(request)
  })
  await stuck.promise
  return { master, backup, appWrites: vi.spyOn(database, 'write'), release: released.resolve }
}

test('GRANT11 an import right after openRoom waits for the newer rules', async () => {
  const { master, backup, appWrites, release } = await withStuckRules()
  const importing = master.import(backup, { replace: true })
  await Promise.race([importing, sleep(500)])
  expect(appWrites).not.toHaveBeenCalled()
  release()
  await importing
  expect(await master.get('solution')).toBe('Jupiter')
})

test('GRANT11 a write that times out behind newer rules says so, and a signal ends an import there', async () => {
  const { master, backup, release } = await withStuckRules()
  const [options, message] = [{ timeoutMs: 20 }, expect.stringMatching(/rules.*was not sent/)]
  for (const write of [() => master.put('k', 1, options), () => master.space('s').put('k', 1, options)])
    await expect(write()).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false, message })
  const importing = master.import(backup, { replace: true, signal: AbortSignal.timeout(50) })
  await expect(importing).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  release()
  await master.put('k', 2)
})
