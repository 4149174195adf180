/** The rules that `docs/hosts/rules.md` prints hold for batches and for racing users. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { exportsOf, sampleOf } from './guide-kit.ts'

const rulesUnder = (heading: string): Rules =>
  exportsOf<{ default: Rules }>(sampleOf('docs/hosts/rules.md', heading)).default

/** After `meet`, the rule `name` holds back its first verdict until another run has one, too. */
async function start(heading: string, name: string) {
  const rules = rulesUnder(heading)
  const rule = rules.write![name]!
  let meeting: { arrived: number; end: () => void; ended: Promise<void> } | undefined
  const allow: WriteRule['allow'] = async (...args) => {
    const verdict = await rule.allow(...args)
    if (meeting !== undefined && ++meeting.arrived === 2) meeting.end()
    await meeting?.ended
    return verdict
  }
  const write = { ...rules.write, [name]: { ...rule, allow } }
  const test = await testHost({ ...rules, write, guests: { limits: { ruleMs: 120_000 } } })
  onTestFinished(test.close)
  function meet(): void {
    let end = (): void => {}
    const ended = new Promise<void>(resolve => (end = resolve))
    meeting = { arrived: 0, end, ended }
  }
  return { test, meet, ada: await test.as('app:ada'), bob: await test.as('app:bob') }
}

const refused = (reason: string) => ({ code: 'FORBIDDEN', reason })
const outcomesOf = async (...writes: Promise<unknown>[]): Promise<string[]> =>
  (await Promise.allSettled(writes)).map(one => (one.status === 'fulfilled' ? 'done' : one.reason.reason)).sort()

describe('a quota', () => {
  const full = 'you may borrow three books'
  const loansOf = (...books: string[]) => books.map(book => ({ book, owner: 'app:ada' }))

  it('holds for a batch, and frees a place when a book is returned', async () => {
    const { test, ada, bob } = await start('Set a quota', 'loans')
    const { loans } = ada.collections
    await expect(loans!.insertMany(loansOf('a', 'b', 'c', 'd'))).rejects.toMatchObject(refused(full))
    await loans!.insertMany(loansOf('a', 'b', 'c'))
    await bob.collections.loans!.insert({ book: 'e', owner: 'app:bob' })
    await expect(loans!.put({ book: 'e', owner: 'app:ada' })).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(loans!.update('a', { owner: 'app:bob' })).rejects.toMatchObject(refused('this is not your loan'))
    const exchange = ada.transaction(async tx => {
      await tx.collections.loans!.delete('a')
      await tx.collections.loans!.insertMany(loansOf('d'))
    })
    await expect(exchange).rejects.toMatchObject(refused(full))
    await loans!.delete('a')
    await loans!.insertMany(loansOf('d'))
    expect(await test.db.collections.loans!.find()).toMatchObject(['b', 'c', 'd', 'e'].map(book => ({ book })))
  })

  it('holds for two devices of a user', async () => {
    const { test, ada } = await start('Set a quota', 'loans')
    const phone = await test.as('app:ada')
    const borrow = (db: typeof ada, ...books: string[]) => db.collections.loans!.insertMany(loansOf(...books))
    expect(await outcomesOf(borrow(ada, 'a', 'b'), borrow(phone, 'c', 'd'))).toEqual(['done', full])
    expect(await test.db.collections.loans!.count()).toBe(2)
  })
})

describe('bookings', () => {
  const heading = 'Keep bookings from overlapping'
  const taken = 'this desk is taken then'
  const booking = (user: string, from: number, to: number, desk = 'window') => ({
    id: `${user} ${desk} ${from}`,
    owner: `app:${user}`,
    ...{ desk, from, to },
  })

  it('may touch and grow, but not overlap, even within a batch', async () => {
    const { ada, bob } = await start(heading, 'bookings')
    const [hers, his] = [ada.collections.bookings!, bob.collections.bookings!]
    await expect(hers.insertMany([booking('ada', 9, 12), booking('ada', 11, 13)])).rejects.toMatchObject(refused(taken))
    await hers.insertMany([booking('ada', 9, 12), booking('ada', 12, 13), booking('ada', 9, 12, 'door')])
    for (const other of [
      booking('bob', 8, 10),
      booking('bob', 10, 11),
      booking('bob', 12.5, 14),
      booking('bob', 0, 24),
    ])
      await expect(his.insert(other)).rejects.toMatchObject(refused(taken))
    await expect(his.insert(booking('bob', 20, 5))).rejects.toMatchObject(refused('a booking must end after it begins'))
    await his.insert(booking('bob', 15, 16))
    await hers.update('ada window 12', { to: 15 })
    await expect(hers.update('ada window 12', { to: 16 })).rejects.toMatchObject(refused(taken))
    await hers.delete('ada window 12')
    await his.update('bob window 15', { from: 12 })
  })

  it('go to one of two users whom the rule has both allowed', async () => {
    const { test, meet, ada, bob } = await start(heading, 'bookings')
    meet()
    const hers = ada.collections.bookings!.insert(booking('ada', 9, 12))
    const his = bob.collections.bookings!.insert(booking('bob', 11, 14))
    expect(await outcomesOf(hers, his)).toEqual(['done', taken])
    expect(await test.db.collections.bookings!.count()).toBe(1)
  })
})

describe('a project with its first member', () => {
  const heading = 'Create a project with its first member'
  type Device = Awaited<ReturnType<typeof start>>['ada']
  const found = (db: Device, user: string, project: string) =>
    db.transaction(async tx => {
      await tx.collections.projects!.insert({ id: project, owner: user })
      await tx.collections.memberships!.insert({ id: `${project} ${user}`, project, user })
    })

  it('is created and deleted in one write, and admits no stranger', async () => {
    const { test, ada, bob } = await start(heading, 'memberships')
    await found(ada, 'app:ada', 'garden')
    await found(bob, 'app:bob', 'shed')
    const { memberships } = bob.collections
    const join = (project: string) => memberships!.insert({ id: 'new', project, user: 'app:bob' })
    await expect(join('garden')).rejects.toMatchObject(refused('ask the owner'))
    await expect(join('kitchen')).rejects.toMatchObject({ code: 'ABSENT' })
    const moved = memberships!.update('shed app:bob', { project: 'garden' })
    await expect(moved).rejects.toMatchObject(refused('ask the owner'))
    await expect(found(bob, 'app:bob', 'garden')).rejects.toThrow()
    await ada.transaction(async tx => {
      await tx.collections.memberships!.delete('garden app:ada')
      await tx.collections.projects!.delete('garden')
    })
    expect(await test.db.collections.memberships!.find()).toMatchObject([{ project: 'shed', user: 'app:bob' }])
  })

  it('belongs to one of two users who create it at once, and has only that member', async () => {
    const { test, meet, ada, bob } = await start(heading, 'memberships')
    meet()
    const outcomes = await outcomesOf(found(ada, 'app:ada', 'garden'), found(bob, 'app:bob', 'garden'))
    expect(outcomes.filter(one => one === 'done')).toHaveLength(1)
    const { projects, memberships } = test.db.collections
    const { owner } = (await projects!.get('garden')) as { owner: string }
    expect(await memberships!.find()).toMatchObject([{ user: owner }])
  })
})
