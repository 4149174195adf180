/** A device that has never had the data of its room does not say that there are none. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection, joinOnOpen, type Live, type Transaction } from '../../../src/index.ts'
import { codeOf } from '../../support/outcomes.ts'
import { via } from '../witnesses/witness-world.ts'

const schema = z.object({ id: z.string() })
const collections = { players: collection({ key: 'id', schema }), teams: collection({ key: 'id', schema }) }
const mutators = { buy: (tx: Transaction, seat: number) => tx.put(['seat', seat], 'bob') }
const drafts = { collections, mutators, offline: true }

/** Ada has sold seat 12, and is off. Bob opens her link, and reaches the witness after `arrive`. */
async function hall(app: object, isReachable = false) {
  const cluster = simulate('hall', { network: { delayMsMin: 20, delayMsMax: 30 } })
  cluster.addWitness()
  const ada = await cluster.peer('ada', { collections }).open()
  await cluster.run(ada.put(['seat', 12], 'ada'))
  await cluster.run(ada.collections.players.insert({ id: 'ada' }))
  const link = await cluster.run(ada.cluster.share({ via, witness: true }))
  await cluster.advance(5000)
  if (isReachable) await cluster.run(ada.close())
  const peer = cluster.peer('bob', app as typeof drafts)
  if (!isReachable) cluster.isolate('bob')
  const bob = await peer.open()
  const open = () => cluster.run(joinOnOpen(coreOf(peer), link))
  const seat = (n: number) => valuesOf(bob.live([n], async state => (await state.get(['seat', n])) ?? 'free'))
  async function arrive(): Promise<void> {
    cluster.heal()
    await cluster.advance(60_000)
  }
  return { cluster, ada, bob, link, open, seat, arrive }
}

/** Everything that a result shows from now on. */
function valuesOf(live: Live<unknown>): readonly unknown[] {
  const values: unknown[] = []
  live.subscribe(value => void values.push(value === undefined ? 'loading' : value))
  return values
}

describe.each([
  ['without drafts', { collections }],
  ['with mutators', { collections, mutators }],
  ['with offline', drafts],
])('%s', (_, app) => {
  test('D12 reads fail until the data have arrived, unless they ask for the local copy', async () => {
    const { cluster, bob, open, arrive } = await hall(app)
    await open()
    const { players } = bob.collections
    const read = () => [
      bob.get(['seat', 12]),
      bob.scan({ prefix: 'seat' }).toArray(),
      bob.snapshot(),
      bob.history(['seat', 12]).next(),
      players.get('ada'),
      players.find({}),
      players.count({}),
    ]
    for (const _ of ['while the peer looks for its room', 'once it has no quorum']) {
      const codes = await cluster.run(Promise.all(read().map(codeOf)))
      expect(codes.filter(code => code !== 'NO_QUORUM' && code !== 'TIMEOUT')).toEqual([])
    }
    expect(bob.peek(['seat', 12])).toBeUndefined()
    expect(await cluster.run(bob.get(['seat', 12], { consistency: 'local' }))).toBeUndefined()
    await arrive()
    expect(await cluster.run(players.count({}))).toBe(1)
  })

  test.each([true, false])('L8 live results load until then; the room is in reach: %s', async isReachable => {
    const { cluster, bob, open, seat, arrive } = await hall(app, isReachable)
    await open()
    const { players, teams } = bob.collections
    const shown = [seat(12), seat(13), ...[players.live(), players.liveCount(), teams.live()].map(valuesOf)]
    await cluster.advance(20_000)
    await arrive()
    expect(shown).toEqual(['ada', 'free', [{ id: 'ada' }], 1, []].map(value => ['loading', value]))
  })
})

test('D12 with offline, the error of such a read says what to do', async () => {
  const { cluster, bob, open } = await hall(drafts)
  await open()
  await expect(cluster.run(bob.get(['seat', 12]))).rejects.toThrow(/no copy of its room yet: show a loading state/)
})

test('L8 a draft shows in the results that read it, and the others go on loading', async () => {
  const { cluster, bob, open, seat, arrive } = await hall(drafts)
  await open()
  const { players, teams } = bob.collections
  const shown = [seat(12), seat(13), ...[players.live(), teams.live()].map(valuesOf)]
  await cluster.advance(1000)
  bob.mutate.buy(13)
  bob.draft.teams.insert({ id: 'red' })
  await cluster.advance(1000)
  expect(shown.map(values => values.at(-1))).toEqual(['loading', 'bob', 'loading', [{ id: 'red' }]])
  await arrive()
  expect([shown[0], shown[2]]).toEqual(['ada', [{ id: 'ada' }]].map(value => ['loading', value]))
  expect([shown[1], shown[3]].map(values => values!.lastIndexOf('loading'))).toEqual([0, 0])
})

test('L8 a result loads again once its only draft is withdrawn', async () => {
  const { cluster, bob, open, seat, arrive } = await hall(drafts)
  await open()
  const shown = [seat(12), valuesOf(bob.collections.players.live())]
  const made = [bob.mutate.buy(12), bob.draft.players.insert({ id: 'bob' })]
  await cluster.advance(1000)
  for (const draft of made) await cluster.run(draft.withdraw())
  await arrive()
  expect(shown).toEqual([
    ['loading', 'bob', 'loading', 'ada'],
    ['loading', [{ id: 'bob' }], 'loading', [{ id: 'ada' }]],
  ])
})

test('L8 results outlast a failed join, and end their wait when the app goes on alone', async () => {
  const { cluster, bob, link, seat } = await hall(drafts)
  const joining = codeOf(bob.cluster.join(link, { timeoutMs: 3000 }))
  const shown = seat(12)
  expect(await cluster.run(joining)).toBe('TIMEOUT')
  expect(await cluster.run(codeOf(bob.get(['seat', 12])))).toBe('NOT_MEMBER')
  await cluster.advance(10_000)
  expect(shown).toEqual(['loading'])
  await cluster.run(bob.cluster.leave())
  await cluster.advance(1000)
  expect(shown).toEqual(['loading', 'free'])
})

describe('the error of a call names the cause', () => {
  const messageOf = (call: Promise<unknown>) => call.then(String, error => error.message)

  test('on a new device whose link is dead', async () => {
    const { cluster, ada, bob, open, arrive } = await hall({})
    await cluster.run(ada.cluster.move())
    await arrive()
    await open()
    for (const _ of ['while the peer looks for its room', 'once it has no quorum']) {
      const messages = await cluster.run(Promise.all([bob.put('a', 1), bob.get('a')].map(messageOf)))
      expect(messages).toEqual(Array(2).fill(expect.stringContaining('needs its new link')))
    }
  })

  test('on the device that moves the room, and on one that follows', async () => {
    const { cluster, ada, bob, open, arrive } = await hall({})
    await open()
    await arrive()
    async function refusalsDuring<T>(db: Pick<typeof bob, 'put'>, change: Promise<T>): Promise<T> {
      const messages: Promise<string>[] = []
      let isOver = false
      void change.finally(() => (isOver = true))
      for (await cluster.advance(1); !isOver; await cluster.advance(10)) messages.push(messageOf(db.put('a', 1)))
      const all = (await cluster.run(Promise.all(messages))).join()
      expect(all).not.toMatch(/force|join by that link/)
      return change
    }
    const link = await refusalsDuring(ada, ada.cluster.move())
    await cluster.advance(5000)
    expect(await cluster.run(messageOf(bob.put('a', 1)))).toContain('join by that link')
    await refusalsDuring(bob, bob.cluster.join(link))
  })
})
