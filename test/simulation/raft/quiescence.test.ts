/**
 * An idle cluster: which messages it still sends, and that it responds when a client needs it. The
 * protocol is in `test/golden/raft/quiescence.txt`.
 */

import { describe, expect, it } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { World } from '../../../platform/simulation/world.ts'
import { membersOf } from '../../../src/engine/raft/configuration.ts'
import { lastRelease } from '../../released/fixture.ts'
import { Host, type HostOptions, hosts } from '../hosts/simulated-host.ts'
import { MixedRoom, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'

/** Counts the consensus messages sent since the last call. */
class Counted {
  sent = 0
  readonly options: HostOptions = { trace: () => void this.sent++ }
  take(): number {
    const { sent } = this
    this.sent = 0
    return sent
  }
}

function quiesced(seed: number): { world: World; all: Host[]; leader: Host; others: Host[]; counted: Counted } {
  const world = new World(seed)
  const counted = new Counted()
  const all = hosts(world, 3, undefined, counted.options)
  for (const host of all) expect(host.join()).toBeUndefined()
  expect(world.runUntil(() => all.every(({ status }) => status.raft.configuration.voters.length === 3), 30_000)).toBe(
    true,
  )
  expect(all[0]!.put('x', '1')).toBe('ok')
  expect(world.runUntil(() => all.every(({ status }) => status.raft.quiesced), 45_000)).toBe(true)
  const leader = all.find(({ status }) => status.raft.role === 'leader')!
  return { world, all, leader, others: all.filter(host => host !== leader), counted }
}

describe('an idle cluster', () => {
  it('sends no message of consensus, and sleeps', () => {
    const { world, all, counted } = quiesced(1)
    world.run(1000)
    counted.take()
    world.run(60_000)
    const eventsBefore = world.events
    world.run(240_000)
    expect(counted.take()).toBe(0)
    // Three peers that tick would have 100 times as many.
    expect(world.events - eventsBefore).toBeLessThan(1000)
    expect(all.map(({ status }) => [status.health, status.raft.configuration.voters.length])).toEqual([
      ['ok', 3],
      ['ok', 3],
      ['ok', 3],
    ])
    // Awake for half a minute.
    expect(all[0]!.put('x', '2')).toBe('ok')
    counted.take()
    world.run(10_000)
    expect(counted.take()).toBeGreaterThan(350)
  })

  it('answers a client of any peer at once', () => {
    for (let seed = 1; seed <= 6; seed++) {
      const { world, all, leader, others } = quiesced(seed)
      const asks = [leader, others[0]!, others[1]!][seed % 3]!
      const fromMs = world.nowMs
      expect(seed < 4 ? asks.get('x') : asks.put('y', '1')).toBe(seed < 4 ? '1' : 'ok')
      expect(world.nowMs - fromMs).toBeLessThan(200)
      expect(all.every(({ status }) => status.health === 'ok')).toBe(true)
    }
  })

  it('elects another leader while a write waits, if its own has died unnoticed', () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { world, leader, others } = quiesced(seed)
      // The process is suspended like a frozen tab, so no link breaks.
      leader.process.freeze()
      world.run(100)
      const fromMs = world.nowMs
      const [asks] = others
      expect(asks!.put('y', '1')).toBe('ok')
      expect(world.nowMs - fromMs, `seed ${seed}`).toBeLessThan(3000)
      leader.process.thaw()
      expect(leader.get('y')).toBe('1')
    }
  })

  it('has another leader half a minute after its own has died, even without any client', () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { world, leader, others } = quiesced(seed)
      leader.crash()
      expect(
        world.runUntil(() => others.some(({ status }) => status.raft.role === 'leader'), 32_000),
        `seed ${seed}`,
      ).toBe(true)
    }
  })

  it('keeps its voters when it wakes after a long sleep', () => {
    const { world, all, leader } = quiesced(1)
    const { lastIndex } = leader.status.raft
    world.run(315_000)
    expect(leader.get('x')).toBe('1')
    world.run(5000)
    for (const { status } of all) expect(status.raft).toMatchObject({ lastIndex, term: leader.status.raft.term })
  })

  it('rests without a learner that is gone, and removes it in time', () => {
    const { world, leader } = quiesced(1)
    const learner = new Host(world, 'learner').open()
    expect(learner.join()).toBeUndefined()
    const members = () => membersOf(leader.status.raft.configuration)
    world.run(100_000)
    const gone = learner.peer.id
    learner.process.freeze()
    expect(world.runUntil(() => !leader.peer.links.adverts.has(gone), 30_000)).toBe(true)
    world.run(50_000)
    expect([leader.status.raft.quiesced, members().length]).toEqual([true, 4])
    world.run(30_000)
    expect(members()).not.toContain(gone)
  })

  it.each(['leader', 'follower'])('takes an order at a sleeping %s', role => {
    const { world, all, leader, others } = quiesced(1)
    world.run(15_000)
    const { peer } = role === 'leader' ? leader : others[0]!
    const answers: unknown[] = []
    peer.room!.order('everyone', peer.id, error => answers.push(error))
    expect(world.runUntil(() => answers.length > 0, 30_000)).toBe(true)
    expect(answers).toEqual([undefined])
    expect(world.runUntil(() => all.every(({ status }) => status.raft.configuration.everyone === true), 1000)).toBe(
      true,
    )
  })

  it('admits a newcomer, and lets a member leave', () => {
    for (let seed = 1; seed <= 4; seed++) {
      const { world, all, others } = quiesced(seed)
      const [left] = others
      left!.leave()
      const newcomer = new Host(world, 'n').open()
      expect(newcomer.join()).toBeUndefined()
      expect(newcomer.get('x')).toBe('1')
      const here = [...all.filter(host => host !== left), newcomer]
      expect(
        world.runUntil(
          () => here.every(({ status }) => status.raft.configuration.voters.includes(newcomer.peer.id)),
          30_000,
        ),
      ).toBe(true)
    }
  })
})

it('QUIET5 an idle room with the last release keeps its leader, whichever build leads', async () => {
  const released = await releasedBuild(lastRelease)
  for (const builds of [
    [thisBuild, released, thisBuild],
    [released, thisBuild, thisBuild],
  ]) {
    const room = new MixedRoom(1)
    const devices = await room.start(builds)
    await room.cluster.advance(5000)
    const seen = () => devices.map(({ status: { term, leader, health } }) => [term, leader, health])
    const before = seen()
    const eventsBefore = devices.map(({ events }) => events.length)
    await room.cluster.advance(120_000)
    expect(seen()).toEqual(before)
    expect(devices.map(({ events }) => events.length)).toEqual(eventsBefore)
  }
})

it.each(['crash', 'partition'])('QUIET5 a resting leader that loses its majority by a %s says so', async how => {
  const cluster = simulate(1)
  const peers = await cluster.peers(3)
  await cluster.run(peers[0]!.db.space('notes').put('k', 1))
  await cluster.advance(45_000)
  const spaceIn = (peer: SimulatedPeer) => insideOf(peer)!.spaces.list()[0]!
  const leader = peers.find(peer => spaceIn(peer).raft?.role === 'leader')!
  if (how === 'partition') insideOf(leader)!.room!.partition(true)
  else for (const peer of peers) if (peer !== leader) peer.crash()
  await cluster.advance(how === 'partition' ? 4000 : 35_000)
  expect([leader.db.cluster.status().health, spaceIn(leader).health]).toEqual(['no-quorum', 'no-quorum'])
})

it('a long chain of promises takes no virtual time beside a sleeping peer', async () => {
  const cluster = simulate(1)
  await cluster.peer('alone').open()
  await cluster.advance(45_000)
  const sinceMs = cluster.nowMs
  await cluster.run(async () => {
    for (let i = 0; i < 200; i++) await undefined
  })
  expect(cluster.nowMs).toBe(sinceMs)
})
