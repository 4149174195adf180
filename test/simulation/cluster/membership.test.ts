/** Administrative requests about members, while the cluster serves writes. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import type { HarmonyError } from '../../../src/base/errors.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'
import { agree } from '../left-behind.ts'

const leaderOf = (all: readonly Host[]): Host => all.find(host => host.status.raft.role === 'leader')!

function order(by: Host, what: 'promote' | 'remove', id: PeerId): HarmonyError | undefined {
  let answer: { error: HarmonyError | undefined } | undefined
  by.peer.room!.order(what, id, error => {
    answer = { error }
  })
  expect(by.world.runUntil(() => answer !== undefined, 30_000)).toBe(true)
  return answer?.error
}

function cluster(seed: number, count: number): { world: World; all: Host[] } {
  const world = new World(seed)
  const all = hosts(world, count)
  for (const host of all) expect(host.join()).toBeUndefined()
  const seats = count % 2 === 1 ? count : count - 1
  expect(
    world.runUntil(() => all.every(({ status }) => status.raft.configuration.voters.length === seats), 30_000),
  ).toBe(true)
  expect(all[0]!.put('x', '1')).toBe('ok')
  return { world, all }
}

describe('administrative requests', () => {
  it('promote a learner from any peer, which takes the seat of a voter', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const { world, all } = cluster(seed, 4)
      const learner = all.find(({ status, peer }) => status.raft.configuration.learners.includes(peer.id))!
      const by = all[seed % 4]!
      expect(order(by, 'promote', learner.peer.id)).toBeUndefined()
      const { voters } = by.status.raft.configuration
      expect(voters).toHaveLength(3)
      expect(voters).toContain(learner.peer.id)
      expect(all[seed % 3]!.put('y', '2')).toBe('ok')
      // The group becomes quiescent.
      world.run(10_000)
      expect(by.status.raft.configuration.voters).toEqual(voters)
    }
  })

  it('remove any member from any peer, the leader too; it stays away until it joins again', () => {
    for (let seed = 11; seed <= 18; seed++) {
      const { world, all } = cluster(seed, 5)
      const leader = leaderOf(all)
      const victim = seed % 2 === 0 ? leader : all.find(host => host !== leader)!
      const others = all.filter(host => host !== victim)
      const by = seed % 4 < 2 ? victim : others[seed % 4]!
      const { id } = victim.peer
      const error = order(by, 'remove', id)
      // A peer that removes itself leaves the room before it can see the result.
      if (by !== victim) expect(error).toBeUndefined()
      expect(world.runUntil(() => victim.status.health === 'left', 20_000)).toBe(true)
      expect(others[0]!.put('y', '2')).toBe('ok')
      world.run(5000)
      for (const host of others) {
        const { voters, learners, outgoing } = host.status.raft.configuration
        expect([...voters, ...learners, ...outgoing]).not.toContain(id)
        expect(voters).toHaveLength(3)
      }
      expect(victim.put('z', '3')).toMatchObject({ code: 'NOT_MEMBER' })
      expect(victim.join()).toBeUndefined()
      expect(world.runUntil(() => agree(all), 30_000)).toBe(true)
    }
  })

  it('remove a member that joins again at once, and stays', () => {
    for (let seed = 41; seed <= 44; seed++) {
      const { world, all } = cluster(seed, 4)
      const victim = all.find(host => host !== leaderOf(all))!
      expect(order(all.find(host => host !== victim)!, 'remove', victim.peer.id)).toBeUndefined()
      expect(world.runUntil(() => victim.status.health === 'left', 20_000)).toBe(true)
      expect([seed, victim.join()]).toEqual([seed, undefined])
      world.run(3000)
      expect([seed, victim.status.health]).toEqual([seed, 'ok'])
    }
  })

  it('remove a dead member at once, but nothing without a majority', () => {
    const { world, all } = cluster(21, 3)
    const gone = all.find(host => host !== leaderOf(all))!
    const others = all.filter(host => host !== gone)
    const { id } = gone.peer
    gone.crash()
    expect(order(others[1]!, 'remove', id)).toBeUndefined()
    expect(others[0]!.status.raft.configuration).toMatchObject({ voters: [leaderOf(others).peer.id] })
    expect(others[1]!.put('y', '2')).toBe('ok')
    leaderOf(others).crash()
    const left = others.find(host => host.isOpen)!
    expect(world.runUntil(() => left.status.health === 'no-quorum', 30_000)).toBe(true)
    expect(order(left, 'remove', left.status.raft.configuration.voters[0]!)).toMatchObject({ code: 'NO_QUORUM' })
    expect(order(left, 'promote', left.peer.id)).toMatchObject({ code: 'NO_QUORUM' })
  })

  it('explain why a request failed', () => {
    const { all } = cluster(31, 2)
    const learner = all.find(({ status, peer }) => status.raft.configuration.learners.includes(peer.id))!
    expect(order(all[0]!, 'promote', learner.peer.id)).toMatchObject({ code: 'TIMEOUT' })
    expect(order(all[0]!, 'remove', 'f'.repeat(32) as PeerId)).toMatchObject({ code: 'VALIDATION' })
  })
})

it('a member that reaches all others but the leader gets a leader that it reaches', () => {
  for (let seed = 51; seed <= 53; seed++) {
    const { world, all } = cluster(seed, 4)
    const leader = leaderOf(all)
    const apart = all.filter(host => host !== leader)[seed % 3]!
    world.network.partition([leader.name], [apart.name])
    expect(world.runUntil(() => apart.status.health === 'no-quorum', 10_000)).toBe(true)
    expect([seed, world.runUntil(() => apart.status.health === 'ok', 20_000)]).toEqual([seed, true])
    expect(apart.put('y', '2')).toBe('ok')
    const { term } = apart.status.raft
    world.run(30_000)
    expect(all.map(({ status }) => [status.health, status.raft.term])).toEqual(all.map(() => ['ok', term]))
  }
})

it('a newcomer that reaches all members but the leader is admitted by one that it reaches', () => {
  for (let seed = 61; seed <= 63; seed++) {
    const world = new World(seed)
    const [newcomer, ...members] = hosts(world, 4) as [Host, ...Host[]]
    for (const host of members) expect(host.join()).toBeUndefined()
    world.network.partition([leaderOf(members).name], [newcomer.name])
    expect([seed, newcomer.join()]).toEqual([seed, undefined])
    expect(newcomer.put('y', '2')).toBe('ok')
    const { term } = newcomer.status.raft
    world.run(30_000)
    expect(members.map(({ status }) => [status.health, status.raft.term])).toEqual(members.map(() => ['ok', term]))
  }
})
