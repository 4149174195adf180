/** The sentence that `serve` gives for each state of a declared server. */
import { expect, it, onTestFinished } from 'vitest'
import { coreOf, insideOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { JoinOptions } from '../../../src/api/types.ts'
import { reasonOf, shownServers } from '../../../tools/cli/readiness.ts'
import { advanceUntil } from '../../support/virtual-time.ts'
import { initialise } from './init.ts'

const serversOf = (peer: SimulatedPeer) => coreOf(peer)!.statusSnapshot().servers
const reasonAt = (peer: SimulatedPeer) => reasonOf(serversOf(peer))

function site() {
  const cluster = simulate(1)
  const told: string[] = []
  const disagreements: unknown[] = []
  onTestFinished(() => expect(disagreements).toEqual([]))
  const peer = (name: string) =>
    cluster.peer(name, {
      onEvent: event => {
        if (event.type === 'error') told.push(`${name}: ${event.error.message}`)
        if (event.type === 'quorumMissing') told.push(`${name}: ${event.message}`)
      },
    })
  const [a, b, c] = [peer('a'), peer('b'), peer('c')]
  async function start(peers: SimulatedPeer[], options?: Partial<JoinOptions>): Promise<void> {
    for (const one of peers) {
      await one.close()
      await one.open()
      coreOf(one)!.subscribe(({ cluster: { health }, servers }) => {
        if (servers?.declared && (health === 'ok') !== (servers.unready === undefined)) disagreements.push(servers)
      }, false)
      one.enter({ servers: 3, ...options }).catch(() => {})
    }
  }
  const says = (one: SimulatedPeer, text: string) =>
    advanceUntil(cluster, () => reasonAt(one)?.includes(text) === true, 40_000, 20)
  const ready = (...peers: SimulatedPeer[]) =>
    advanceUntil(cluster, () => peers.every(({ db }) => db.cluster.status().health === 'ok'), 30_000, 20)
  async function three(): Promise<void> {
    await start([a, b, c])
    await initialise(cluster, a)
    await ready(a, b, c)
    await cluster.run(a.db.put('seat', 'ada'))
    await cluster.advance(1000)
  }
  return { cluster, told, a, b, c, start, says, ready, three }
}

it('servers count each other until all have met', async () => {
  const { cluster, a, b, c, start, says, ready } = site()
  await start([a, b])
  await says(a, 'only 2 of 3 servers are connected')
  expect(reasonAt(a)).toContain('"harmonydb init" on one server')
  await start([c])
  await says(a, 'no connected server is in the room')
  expect(reasonAt(a)).toContain('"harmonydb init" on one server')
  await c.close()
  await initialise(cluster, b)
  await cluster.advance(5000)
  for (const one of [a, b]) expect(reasonAt(one)).toMatch(/^only 2 of 3 servers are connected(?!.*init)/)
  await start([c])
  await ready(a, b, c)
  expect(serversOf(a)).toEqual({ declared: 3, vacant: 0 })
})

it('a removed server says so, and the others show its vote as vacant', async () => {
  const { cluster, a, c, says, three } = site()
  await three()
  await cluster.run(a.db.cluster.remove(c.db.cluster.status().self))
  await says(c, 'was removed')
  expect(shownServers(serversOf(a)!)).toMatch(/^3 declared, this one is ready; 1 vote is vacant/)
})

it('a replacement that has half a vote names the voter that it still needs', async () => {
  const { cluster, a, b, c, start, says, three } = site()
  await three()
  const [leader, follower] = a.db.cluster.status().role === 'leader' ? [a, b] : [b, a]
  await cluster.run(leader.db.cluster.remove(c.db.cluster.status().self))
  await says(c, 'was removed')
  await c.close()
  c.wipe()
  await start([c])
  const isChanging = () => insideOf(leader)!.progress().raft.configuration.outgoing.length > 0
  await advanceUntil(cluster, isChanging, 30_000, 0.2)
  const { self } = follower.db.cluster.status()
  follower.crash('lost')
  await says(leader, `there is no majority: this server cannot reach the voter ${self}`)
})

it('the last server advises a recovery only after a while, and then keeps its data', async () => {
  const { cluster, told, a, b, c, start, says, three } = site()
  await three()
  for (const one of [b, c]) one.crash('kept')
  await says(a, 'there is no majority')
  expect(reasonAt(a)).not.toContain('recover')
  c.wipe()
  await start([c])
  await says(c, 'no leader has admitted')
  await c.close()
  await says(a, 'run "harmonydb recover"')
  await cluster.run(a.db.cluster.recover({ confirmDataLoss: true }))
  await says(a, 'they must start empty')
  told.length = 0
  await start([a, b])
  await says(a, "from which this one was recovered. Keep this server's data")
  await says(b, 'To follow it, start this server with an empty directory')
  expect(told.join()).not.toContain('discard')
})

it('the third server does not advise starting two that run with full disks', async () => {
  const { cluster, a, b, c, says, ready, three } = site()
  await three()
  for (const one of [b, c]) one.diskFull = true
  a.db.put('seat', 'bob').catch(() => {})
  for (const one of [b, c]) await says(one, 'the disk of this server is full')
  await says(a, 'paused by a full disk')
  await cluster.advance(20_000)
  expect(reasonAt(a)).not.toMatch(/Start the/)
  for (const one of [b, c]) one.diskFull = false
  await ready(a, b, c)
})

it('servers that all have data are told that two must start empty', async () => {
  const { cluster, told, a, b, c, says } = site()
  const all = [a, b, c]
  for (const one of all) await cluster.run((await one.open()).put('seat', one.name))
  for (const one of all) one.enter({ servers: 3 }).catch(() => {})
  for (const one of all) await says(one, 'two must start empty')
  await cluster.advance(10_000)
  expect(told.length).toBeGreaterThan(0)
  for (const text of told) expect(text).toMatch(/harmonydb init.*must start empty/)
})

it('a wrong secret counts if it came before the outage, and only while its server runs', async () => {
  const { cluster, told, a, b, c, start, three } = site()
  await three()
  await start([c], { secret: 'hs1_zyxwvutsrqponmlkjihgfedcba' })
  await cluster.advance(5000)
  await b.close()
  await cluster.advance(200_000)
  expect(reasonAt(a)).toContain('Give all peers the same secret')
  expect(told.join()).not.toContain('recover')
  c.crash()
  // A peer counts as present until it has been silent for a minute.
  await cluster.advance(65_000)
  expect(reasonAt(a)).toContain('harmonydb recover')
})

it('a wrong secret is no reason to recover', async () => {
  const { cluster, told, a, b, c, start, three } = site()
  await three()
  await b.close()
  await start([c], { secret: 'hs1_zyxwvutsrqponmlkjihgfedcba' })
  await cluster.advance(60_000)
  for (const one of [a, c]) expect(reasonAt(one)).toContain('Give all peers the same secret')
  expect(told.filter(text => text.includes('voters cannot be reached'))).toHaveLength(2)
  expect(told.join()).not.toContain('recover')
})
