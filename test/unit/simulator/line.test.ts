/** The lines of simulated processes: round trip, bandwidth, queue and loss. */
import { expect, it } from 'vitest'
import { NetworkConditions } from '../../../platform/simulation/conditions.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { Scheduler } from '../../../platform/simulation/scheduler.ts'

function network() {
  const scheduler = new Scheduler(1)
  const conditions = new NetworkConditions(scheduler, { delayMsMin: 0, delayMsMax: 0 })
  const passed: string[] = []
  const links = new Map<string, object>()
  const send = (from: string, to: string, bytes: number): void => {
    const link = links.get(from + to) ?? {}
    links.set(from + to, link)
    conditions.carry(from, to, link, bytes, () => passed.push(`${from}${to} ${scheduler.nowMs}`))
  }
  const all = (): readonly string[] => {
    while (scheduler.step());
    return passed
  }
  return { conditions, send, all }
}

it('the links of a process share its bandwidth, and take turns', () => {
  const { conditions, send, all } = network()
  conditions.shape('a', { bytesPerMs: 100 })
  for (const to of ['b', 'b', 'b', 'c']) send('a', to, 1000)
  send('b', 'a', 500)
  send('b', 'c', 1_000_000)
  expect(all()).toEqual(['bc 0', 'ba 5', 'ab 10', 'ac 20', 'ab 30', 'ab 40'])
})

it('a link with small messages gets as many bytes as one with large messages', () => {
  const { conditions, send, all } = network()
  conditions.shape('a', { bytesPerMs: 100 })
  for (let n = 0; n < 2; n++) send('a', 'b', 1000)
  for (let n = 0; n < 3; n++) send('a', 'c', 100)
  expect(all()).toEqual(['ab 10', 'ac 11', 'ac 12', 'ac 13', 'ab 23'])
})

it('a lost packet delays its message by a round trip and a timeout, and longer if it is lost again', () => {
  const { conditions } = network()
  conditions.shape('a', { roundTripMs: 100, lossChance: 0.2 })
  conditions.shape('b', { roundTripMs: 200 })
  const delays = Array.from({ length: 2000 }, () => conditions.lossMs('a', 'b', 100))
  const share = (ms: number): number => delays.filter(one => one === ms).length / delays.length
  expect([share(0), share(500), share(1500)]).toEqual([0.8, 0.16, 0.032].map(one => expect.closeTo(one, 1.3)))
  expect(conditions.lossMs('b', 'c', 100)).toBe(0)
})

it('a write of the leader takes the round trips of two lines', async () => {
  const cluster = simulate(1)
  const peers = await cluster.peers(3)
  const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
  await cluster.run(leader.db.put('k', 0))
  for (const { name } of peers) cluster.shape(name, { roundTripMs: 100 })
  const beganMs = cluster.nowMs
  await cluster.run(leader.db.put('k', 1))
  expect(Math.floor((cluster.nowMs - beganMs) / 100)).toBe(2)
})

it.each<[string, object, string]>([
  ['p9', {}, 'no peer "p9"'],
  ['p0', { rtt: 5 }, 'no option "rtt"'],
  ['p0', { bytesPerMs: 0 }, 'bytesPerMs must be a number'],
  ['p0', { lossChance: 1 }, 'from 0 to 0.5, not 1'],
])('shape(%s, %j) is refused', (name, line, message) => {
  const cluster = simulate(1)
  cluster.peer('p0')
  expect(() => cluster.shape(name, line)).toThrow(message)
})
