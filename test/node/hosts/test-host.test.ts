// @vitest-environment-options { "isolated": "hosts/test-host" }
import { describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, type Rules, type Transaction, testRules } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { sleep } from '../../support/waiting.ts'

const day = 86_400_000
const forbidden = { code: 'FORBIDDEN' }
const collections = { cards: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
const open: Rules = {
  ...strict,
  version: 1,
  collections,
  read: () => [[]],
  write: { all: { prefix: [], allow: () => true } },
}
const bug = (): never => {
  throw new TypeError('a bug')
}

describe('advance', () => {
  test('runs chains and retries in order, each at its time, until live results show them', async () => {
    const runs: [string, number][] = []
    const tick = (tx: Transaction, n: number) => {
      runs.push(['tick', tx.nowMs])
      tx.put('n', n)
      tx.schedule('tick', n + 1, { afterMs: 10 * day })
      if (n === 1) tx.schedule('mail')
    }
    const mail = async () => {
      await sleep(5)
      if (runs.push(['mail', Date.now()]) < 4) throw new Error('no answer')
    }
    await using host = await testHost({ ...open, jobs: { tick }, actions: { mail } }, { onError() {} })
    const bob = await host.as('app:bob')
    await (await host.as('app:gone')).close()
    const live = bob.live(['n'], read => read.get('n'))
    live.subscribe(() => {})
    await live.ready
    const atMs = Date.now() + 10 * day
    await host.db.transaction(tx => [tx.schedule('tick', 1, { atMs }), tx.schedule('unknown')])
    await Promise.all([host.advance(15 * day), host.advance(16 * day)])
    expect(live.current).toBe(3)
    expect(runs.map(([name, ms]) => `${name} ${ms - atMs}`).join()).toBe(
      `tick 0,mail 0,mail 1000,mail 3000,tick ${10 * day},tick ${20 * day}`,
    )
    await host.db.timers.pause()
    await host.advance(31 * day)
    expect(await bob.get('n')).toBe(3)
    await expect(host.advance(-1)).rejects.toMatchObject({ code: 'VALIDATION' })
  })

  test('moves the time of its own rules, and of nothing else', async () => {
    const global = Object.getOwnPropertyDescriptor(globalThis, 'Date')
    const endMs = Date.now() + day
    const isEarly = () => Date.now() < endMs
    const rules = defineRules({
      ...strict,
      version: 1,
      access: who => (who.id !== 'app:trial' || isEarly() || Date.now() > endMs + 40 * day) && 'guest',
      read: () => [[isEarly() ? 'bid' : 'result']],
      write: { bid: { prefix: 'bid', allow: isEarly } },
      calls: { today: { args: null, run: () => new Date() } },
    })
    const [host, other] = [await testHost(rules), await testHost(rules)]
    const [bob, trial] = [await host.as('app:bob'), await host.as('app:trial')]
    await bob.put('bid', 1)
    await host.advance(31 * day)
    await expect(bob.put('bid', 2)).rejects.toMatchObject(forbidden)
    await expect(bob.get('bid')).rejects.toMatchObject(forbidden)
    await expect(trial.get('result')).rejects.toMatchObject(forbidden)
    expect(await bob.get('result')).toBeUndefined()
    expect((await bob.call.today()).getTime()).toBeGreaterThan(endMs)
    await host.advance(0)
    await host.advance(31 * day)
    expect(await trial.get('result')).toBeUndefined()
    await (await other.as('app:bob')).put('bid', 1)
    expect(isEarly()).toBe(true)
    await Promise.all([host.close(), other.close()])
    expect(Object.getOwnPropertyDescriptor(globalThis, 'Date')).toEqual(global)
    for (const late of [() => host.as('app:bob'), () => host.advance(1), () => bob.get('bid')])
      await expect(late()).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test('begins after the drafts that were made before it', async () => {
    const calls = { hold: { args: null, run: (tx: Transaction) => tx.schedule('ring', null, { afterMs: day }) } }
    const ring = vi.fn()
    await using host = await testHost({ ...strict, version: 1, calls, actions: { ring } })
    const bob = await host.as('app:bob')
    for (let i = 0; i < 20; i++) bob.mutate.hold()
    await host.advance(day)
    expect(ring).toHaveBeenCalledTimes(20)
  })

  test('is exact to the millisecond under fake timers', async ({ onTestFinished }) => {
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const ring = vi.fn()
    await using host = await testHost({ ...strict, version: 1, actions: { ring } })
    await host.db.transaction(tx => tx.schedule('ring', null, { afterMs: 1000 }))
    await host.advance(999)
    expect(ring).not.toHaveBeenCalled()
    await host.advance(1)
    expect(ring).toHaveBeenCalledOnce()
  })
})

test('users keep their claims, presence and reasons for a month', async () => {
  await using host = await testHost(
    defineRules({
      ...strict,
      version: 1,
      collections,
      claims: z.object({ card: z.string().optional() }),
      read: () => ({ cards: true }),
      presence: ({ claims }) => ({ claims }),
      write: {
        cards: { collection: 'cards', allow: (who, { value }) => value?.id === who.claims.card || 'not yours' },
      },
    }),
  )
  const claims = { card: 'b' }
  const [ada, bob] = [await host.as('app:ada'), await host.as('app:bob', { claims })]
  const tabs = ada.presence.live()
  tabs.subscribe(() => {})
  bob.presence.set('here')
  await host.advance(31 * day)
  await expect.poll(() => tabs.current).toMatchObject([{ who: { id: 'app:bob', claims }, state: 'here' }])
  await expect(ada.collections.cards.put({ id: 'b' })).rejects.toMatchObject({ ...forbidden, reason: 'not yours' })
  await expect(ada.draft.cards.put({ id: 'b' }).committed).rejects.toMatchObject({ reason: 'not yours' })
  await bob.collections.cards.put({ id: 'b' })
  expect(await host.db.collections.cards.find()).toEqual([{ id: 'b' }])
})

test('rates do not hold, and sizes do', async () => {
  const limits = { writesBurst: 1, writesPerSecond: 0.001, valueBytes: 100 }
  await using host = await testHost({ ...open, guests: { limits } })
  const bob = await host.as('app:bob')
  await Promise.all(Array.from({ length: 150 }, (_, i) => [bob.put(i, i), bob.get(i)]).flat())
  await expect(bob.put('large', 'x'.repeat(200))).rejects.toMatchObject({ code: 'TOO_LARGE' })
})

describe('a bug is no refusal', () => {
  const write = { all: { prefix: [], allow: bug } }
  test.each<[string, object, string]>([
    ['access', { access: bug }, 'a bug'],
    ['read', { read: bug }, 'a bug'],
    ['the name of a collection', { read: () => ({ crads: true }) }, 'crads'],
    ['allow', { write }, 'a bug'],
    ['a call', { calls: { go: { args: null, run: bug } } }, 'a bug'],
    ['a job', { jobs: { bug }, setUp: (tx: Transaction) => tx.schedule('bug', 0, { afterMs: day }) }, 'a bug'],
  ])('in %s', async (_, broken, text) => {
    const host = await testHost({ ...open, calls: { go: { args: null, run() {} } }, ...broken })
    const visit = async () => {
      const bob = await host.as('app:bob')
      await bob.get('k')
      await bob.put('k', 1)
      await bob.call.go()
      await host.advance(day)
    }
    const crash = { code: 'VALIDATION', message: expect.stringContaining(text) }
    await expect(visit()).rejects.toMatchObject(crash)
    await expect(host.close()).rejects.toMatchObject(crash)
  })

  test('in a draft, and the next draft goes on', async () => {
    const write = { cards: { collection: 'cards', allow: bug } } as const
    const calls = { bug: { args: null, run: bug }, go: { args: null, run() {} } }
    const host = await testHost(
      defineRules({ ...strict, version: 1, collections, access: () => 'member', write, calls }),
    )
    const bob = await host.as('app:bob')
    const drafts = [bob.draft.cards.insert({ id: 'a' }), bob.mutate.bug()]
    await bob.mutate.go().committed
    for (const draft of drafts) {
      await expect(draft.committed).rejects.toThrow('a bug')
      expect(draft.code).toBe('VALIDATION')
    }
    await expect(host.close()).rejects.toThrow('a bug')
  })

  test('in create', () =>
    expect(testHost({ ...strict, version: 1, create: bug }, { creator: 'app:bob' })).rejects.toThrow('a bug'))

  test('but an error that the rule has thrown on purpose is one, as in production', async () => {
    using logged = vi.spyOn(console, 'error').mockReturnValue()
    const allow = () => Promise.reject(new Error('not yours'))
    await using host = await testHost({ ...strict, version: 1, write: { all: { prefix: [], allow } } })
    await expect((await host.as('app:bob')).put('k', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(logged).toHaveBeenCalledOnce()
  })

  test('unless onError takes it', async () => {
    const onError = vi.fn()
    await using host = await testHost({ ...open, write }, { onError })
    await expect((await host.as('app:bob')).put('k', 1)).rejects.toMatchObject(forbidden)
    expect(onError).toHaveBeenCalledOnce()
  })
})

describe('testRules gives no verdict', () => {
  const write = { type: 'put', key: 'k', value: 1 } as const
  const card = { key: ['cards', 'a'], value: { id: 'a' } }
  test.each<[string, object, object, string]>([
    ['on a document', {}, { write: { ...write, ...card } }, 'testHost'],
    ['on a named collection', {}, { write: { ...write, collection: 'crads' } }, 'testHost'],
    ['with a document in the state', {}, { state: [[card.key, card.value]] }, 'testHost'],
    ['on an unknown operation', {}, { write: { ...write, type: 'insert' } }, 'insert'],
    ['without a user', {}, { who: undefined }, 'who'],
    ['if access crashes', { access: bug }, {}, 'a bug'],
    ['if a rule rejects with nothing', { write: { k: { prefix: 'k', allow: () => Promise.reject() } } }, {}, 'thrown'],
  ])('%s', (_, rules, given, text) =>
    expect(
      testRules({ ...strict, version: 1, collections, ...rules }, { who: 'app:bob', write, ...given }),
    ).rejects.toThrow(text),
  )
})
