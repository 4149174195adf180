/** Founding, joining, partitioning and leaving rooms, with complete peers on simulated hosts. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { encodeText } from '../../../src/base/text.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { answerOrCode } from '../../support/errors.ts'
import { Host, hosts } from '../hosts/simulated-host.ts'
import { someOf } from '../seeds.ts'

function joined(seed: number, count: number): { world: World; all: Host[] } {
  const world = new World(seed)
  const all = hosts(world, count)
  for (const host of all) expect(host.join()).toBeUndefined()
  return { world, all }
}

const leaderOf = (all: readonly Host[]): Host => all.find(host => host.status.raft.role === 'leader') as Host

/** Two pairs of hosts without a way to each other, of which each is told to found the room. */
function foundApart(world: World, all: readonly Host[]): void {
  world.network.partition(['h0', 'h1'], ['h2', 'h3'])
  for (const [i, host] of all.entries()) host.startJoin({ bootstrap: i % 2 === 0 })
  expect(world.runUntil(() => all.every(host => host.joinError === undefined), 60_000)).toBe(true)
}

describe('rooms', () => {
  for (const profile of [undefined, 'tabs of one origin']) {
    it(`ten peers that open at the same moment found one cluster (${profile ?? 'strangers'})`, () => {
      for (const seed of someOf(1, 5)) {
        const world = new World(seed)
        const all = hosts(world, 10, profile)
        for (const host of all) host.startJoin()
        expect(world.runUntil(() => all.every(host => host.joinError !== 'pending'), 60_000)).toBe(true)
        expect(all.map(host => host.joinError)).toEqual(all.map(() => undefined))
        expect(new Set(all.map(host => host.status.cluster)).size).toBe(1)
        world.run(3000)
        expect(all.filter(host => host.status.raft.role === 'leader').length).toBe(1)
        expect(leaderOf(all).status.raft.configuration.voters.length).toBe(5)
      }
    })
  }

  it('tabs of one browser that open a new room at the same moment do not wait for each other', () => {
    for (const seed of someOf(1, 4)) {
      const world = new World(seed)
      const all = hosts(world, 3, 'browser')
      for (const host of all) host.startJoin()
      expect(world.runUntil(() => all.every(host => host.joinError === undefined), 3000)).toBe(true)
      expect(new Set(all.map(host => host.status.cluster)).size).toBe(1)
    }
  })

  it('found one cluster over a rendezvous that loses half of its messages', () => {
    // The last four seeds once left a learner behind in a cluster whose only voter had moved to
    // another one.
    for (const seed of [1, 2, 3, 4, 5, 11, 103, 128, 245]) {
      const world = new World(seed, { network: { rendezvousLossChance: 0.5 } })
      const all = hosts(world, 5)
      for (const host of all) host.startJoin()
      expect(world.runUntil(() => all.every(host => host.joinError !== 'pending'), 120_000)).toBe(true)
      expect(world.runUntil(() => new Set(all.map(host => host.status.cluster)).size === 1, 60_000)).toBe(true)
      expect(world.runUntil(() => all.every(host => host.status.health === 'ok'), 60_000)).toBe(true)
      expect(all[0]?.put('a', '1')).toBe('ok')
    }
  })

  it('merge two clusters without data when they meet', () => {
    const world = new World(3)
    const all = hosts(world, 4)
    foundApart(world, all)
    expect(new Set(all.map(host => host.status.cluster)).size).toBe(2)
    world.network.heal()
    expect(world.runUntil(() => new Set(all.map(host => host.status.cluster)).size === 1, 60_000)).toBe(true)
    expect(all[3]?.put('a', '1')).toBe('ok')
    for (const host of all) expect(host.get('a')).toBe('1')
  })

  it('dissolve a cluster without data into one with data', () => {
    const world = new World(4)
    const all = hosts(world, 4)
    foundApart(world, all)
    expect(all[2]?.put('mine', 'kept')).toBe('ok')
    const survivor = all[2]?.status.cluster
    world.network.heal()
    expect(world.runUntil(() => all.every(host => host.status.cluster === survivor), 60_000)).toBe(true)
    expect(all[0]?.get('mine')).toBe('kept')
  })

  it('never merge two clusters with data, and report the conflict', () => {
    const world = new World(5)
    const [a, b] = hosts(world, 2) as [Host, Host]
    world.network.partition(['h0'], ['h1'])
    for (const host of [a, b]) host.startJoin({ bootstrap: true })
    world.runUntil(() => a.joinError === undefined && b.joinError === undefined, 60_000)
    expect([a.put('k', 'a'), b.put('k', 'b')]).toEqual(['ok', 'ok'])
    world.network.heal()
    world.run(10_000)
    expect(a.status.cluster).not.toBe(b.status.cluster)
    expect([a.get('k'), b.get('k')]).toEqual(['a', 'b'])
  })

  it('count data that is only in a checkpoint, so that such clusters are never merged silently', () => {
    const world = new World(3)
    const [room, solo] = ['a', 'b'].map(name => new Host(world, name).open()) as [Host, Host]
    expect(room.put('whose', "the room's")).toBe('ok')
    expect(room.join()).toBeUndefined()
    const large = 'x'.repeat(100_000)
    expect(solo.put('whose', large)).toBe('ok')
    solo.close()
    solo.crash('kept')
    solo.restart()
    expect(solo.status.raft.firstIndex).toBeGreaterThan(2)
    expect(answerOrCode(solo.join())).toBe('ROOM_CONFLICT')
    expect(solo.get('whose', 'local')).toBe(large)
  })

  it('report ROOM_CONFLICT to a database with data that joins a room with data, and keep its data', () => {
    const { world, all } = joined(6, 2)
    expect(all[0]?.put('k', 'room')).toBe('ok')
    const solo = new Host(world, 'solo').open()
    expect(solo.put('k', 'solo')).toBe('ok')
    expect(answerOrCode(solo.join())).toBe('ROOM_CONFLICT')
    expect(solo.get('k')).toBe('solo')
    expect(solo.join({ onConflict: 'discard-local' })).toBeUndefined()
    expect(solo.get('k')).toBe('room')
  })

  it('count data that is only in the log after a restart', () => {
    const { world, all } = joined(7, 2)
    expect(all[0]?.put('k', 'room')).toBe('ok')
    const solo = new Host(world, 'solo').open()
    expect(solo.put('k', 'solo')).toBe('ok')
    solo.crash()
    expect(answerOrCode(solo.restart().join())).toBe('ROOM_CONFLICT')
    expect(solo.get('k')).toBe('solo')
  })

  it('dissolve an empty room into a database with data that joins it', () => {
    const world = new World(8)
    const [a, b] = hosts(world, 2) as [Host, Host]
    expect(a.join()).toBeUndefined()
    expect(b.put('k', 'b')).toBe('ok')
    expect(b.join()).toBeUndefined()
    expect(world.runUntil(() => a.status.cluster === b.status.cluster, 30_000)).toBe(true)
    expect(a.get('k')).toBe('b')
  })

  it('refuse a wrong secret with UNAUTHORIZED, without affecting other members', () => {
    const { world, all } = joined(9, 3)
    const stranger = new Host(world, 'stranger').open()
    expect(answerOrCode(stranger.join({ secret: 'hs1_wrongwrongwrongwrongwrongwr' }))).toBe('UNAUTHORIZED')
    expect(all[1]?.put('k', '1')).toBe('ok')
    expect(all[2]?.get('k')).toBe('1')
  })

  it('found a room in under two seconds with a founding lock and no other peers', () => {
    const world = new World(10)
    const [host] = hosts(world, 1, 'p') as [Host]
    const before = world.nowMs
    expect(host.join()).toBeUndefined()
    expect(world.nowMs - before).toBeLessThan(2000)
  })
})

describe('partitions', () => {
  it('an isolated peer refuses with NO_QUORUM within three seconds, serves local reads, and catches up', () => {
    for (const seed of someOf(1, 10)) {
      const { world, all } = joined(seed, 4)
      expect(all[0]?.put('k', 'before')).toBe('ok')
      for (const host of all) expect(host.get('k')).toBe('before')
      const away = all[seed % 4] as Host
      const others = all.filter(host => host !== away)
      world.network.isolate(away.name)
      const cutMs = world.nowMs
      const [put, get] = [away.put('k', 'cut'), away.get('k')]
      expect([answerOrCode(put), answerOrCode(get)]).toEqual(['NO_QUORUM', 'NO_QUORUM'])
      expect(world.nowMs - cutMs).toBeLessThan(3000)
      expect(away.get('k', 'local')).toBe('before')
      expect(world.runUntil(() => others.some(host => host.status.raft.role === 'leader'), 5000)).toBe(true)
      expect(others[0]?.put('k', 'after')).toBe('ok')
      world.network.heal()
      expect(world.runUntil(() => away.status.health === 'ok', 20_000)).toBe(true)
      expect(away.get('k')).toBe('after')
    }
  })

  it('an isolated leader steps down, and another leads within two seconds', () => {
    for (const seed of someOf(1, 10)) {
      const { world, all } = joined(seed, 4)
      const old = leaderOf(all)
      world.network.isolate(old.name)
      const others = all.filter(host => host !== old)
      expect(world.runUntil(() => others.some(host => host.status.raft.role === 'leader'), 2000)).toBe(true)
      expect(world.runUntil(() => old.status.raft.role !== 'leader', 2000)).toBe(true)
    }
  })

  it('another peer leads within two seconds after the leader died, with every acknowledged write', () => {
    for (const seed of someOf(1, 10)) {
      const { world, all } = joined(seed, 4)
      for (let n = 0; n < 20; n++) expect(all[n % 4]?.put(`k${n}`, `${n}`)).toBe('ok')
      const old = leaderOf(all)
      old.crash()
      const others = all.filter(host => host !== old)
      expect(world.runUntil(() => others.some(host => host.status.raft.role === 'leader'), 2000)).toBe(true)
      for (let n = 0; n < 20; n++) expect(others[n % 3]?.get(`k${n}`)).toBe(`${n}`)
    }
  })
})

describe('coming and going', () => {
  it('a restarted peer keeps its identity and its data', () => {
    const { world, all } = joined(11, 3)
    const host = all[1] as Host
    expect(host.put('k', '1')).toBe('ok')
    const { id, cluster } = host.status
    world.run(2000)
    host.crash()
    host.restart()
    expect(host.get('k', 'local')).toBe('1')
    expect(host.join()).toBeUndefined()
    expect([host.status.id, host.status.cluster]).toEqual([id, cluster])
    expect(host.get('k')).toBe('1')
  })

  it('a peer that leaves is removed from the configuration, and can join again', () => {
    const { world, all } = joined(12, 4)
    expect(all[0]?.put('k', '1')).toBe('ok')
    const leaver = leaderOf(all)
    const { id } = leaver.status
    leaver.leave()
    const others = all.filter(host => host !== leaver)
    const seen = () => others.map(host => host.status.raft.configuration)
    expect(
      world.runUntil(() => seen().every(one => !one.voters.includes(id) && !one.learners.includes(id)), 10_000),
    ).toBe(true)
    expect(leaver.status.health).toBe('left')
    expect(answerOrCode(leaver.put('k', '2'))).toBe('NOT_MEMBER')
    expect(leaver.get('k', 'local')).toBe('1')
    expect(others[0]?.put('k', '3')).toBe('ok')
    expect(leaver.join()).toBeUndefined()
    expect(leaver.get('k')).toBe('3')
  })

  it('the last tab can write after the others closed one by one', () => {
    const world = new World(13)
    const all = hosts(world, 5, 'p')
    for (const host of all) expect(host.join()).toBeUndefined()
    expect(all[0]?.put('k', '0')).toBe('ok')
    while (all.length > 1) {
      const going = all.splice(all.indexOf(leaderOf(all)), 1)[0] as Host
      going.close()
      expect(world.runUntil(() => all.some(host => host.status.raft.role === 'leader'), 5000)).toBe(true)
      expect(all[0]?.put('k', `${all.length}`)).toBe('ok')
    }
    expect(all[0]?.get('k')).toBe('1')
  })

  it('a member that was removed while it was away is admitted again', () => {
    const { world, all } = joined(14, 4)
    const away = all.find(host => host.status.raft.configuration.learners.includes(host.status.id)) as Host
    const { id } = away.status
    away.crash()
    const others = all.filter(host => host !== away)
    const gone = () => others.every(host => !host.status.raft.configuration.learners.includes(id))
    expect(world.runUntil(gone, 120_000)).toBe(true)
    expect(others[0]?.put('k', '1')).toBe('ok')
    expect(away.restart().join()).toBeUndefined()
    expect(away.get('k')).toBe('1')
  })

  it('a write in flight when the leader died is executed once', () => {
    for (const seed of someOf(1, 10)) {
      const { world, all } = joined(seed, 3)
      const leader = leaderOf(all)
      const client = all.find(host => host !== leader) as Host
      expect(client.put('n', '0')).toBe('ok')
      const answers: unknown[] = []
      for (let n = 1; n <= 10; n++) {
        client.peer.clients.write(
          writeOf([{ type: 'put', key: encodeText('n'), value: encodeText(`${n}`) }]),
          20_000,
          result => {
            answers.push('error' in result ? result.error.code : result.outcome.type)
          },
        )
      }
      world.run(seed)
      leader.crash()
      expect(world.runUntil(() => answers.length === 10, 30_000)).toBe(true)
      expect(answers).toEqual(Array(10).fill('committed'))
      expect(client.get('n')).toBe('10')
    }
  })
})
