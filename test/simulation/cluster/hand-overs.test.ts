/** Votes move when members close: PILOT6, PILOT12 and PILOT13 in whole clusters. */
import { describe, expect, it } from 'vitest'
import { insideOf, type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { JoinOptions } from '../../../src/api/types.ts'

type Role = NonNullable<JoinOptions['role']>

async function roomOf(seed: number, roles: readonly Role[], kind: 'node' | 'tab' = 'node') {
  const cluster = simulate(seed)
  const peers = roles.map((_, at) => cluster.peer(`p${at}`, kind === 'tab' ? { profile: `browser ${at}` } : {}))
  for (const [at, peer] of peers.entries()) {
    await peer.open()
    await peer.join({ role: roles[at]! })
  }
  await cluster.run(peers[0]!.db.put('move', 1))
  await cluster.advance(3000)
  return { cluster, peers: peers as [SimulatedPeer, SimulatedPeer, ...SimulatedPeer[]] }
}

const votersAt = (peer: SimulatedPeer) => insideOf(peer)!.progress().raft.configuration.voters
const votes = (peer: SimulatedPeer): boolean => votersAt(peer).includes(insideOf(peer)!.id)

async function until(cluster: SimulatedCluster, holds: () => boolean): Promise<void> {
  for (let ms = 0; !holds(); ms++) {
    expect(ms).toBeLessThan(10_000)
    await cluster.advance(1)
  }
}

/** Opens the peer again, and writes in these spaces with whatever others are on. */
async function goOn(cluster: SimulatedCluster, peer: SimulatedPeer, spaces: readonly string[] = []): Promise<void> {
  const db = await peer.open()
  await peer.join()
  for (const space of [db, ...spaces.map(name => db.space(name))]) await cluster.run(space.put('move', 2))
}

describe('PILOT12 of two members that close together, one can go on alone', () => {
  const delays = [-200, -120, -80, -40, -2, 0, 2, 40, 80, 120, 200]

  it.each(['auto', 'server'] as const)('whichever closes first, with the role %s', async role => {
    for (const [seed, delayMs] of delays.entries()) {
      const { cluster, peers } = await roomOf(seed, [role, role])
      await cluster.run(peers[0].db.space('board').put('move', 1))
      await cluster.advance(500)
      const [first, second] = delayMs < 0 ? peers : [peers[1], peers[0]]
      const closing = first.db.close()
      await cluster.advance(Math.abs(delayMs))
      await cluster.run(Promise.all([closing, second.db.close()]))
      const voter = peers.find(peer => votes(peer) && votersAt(peer).length === 1)
      expect(voter, `after ${delayMs} ms`).toBeDefined()
      await goOn(cluster, voter!, ['board'])
    }
  })

  it('the leader keeps the vote if the other has just fallen silent', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto'])
    peers[1].freeze()
    await peers[0].close()
    await goOn(cluster, peers[0])
  })

  it.each([40, 200, 220])('a space gets its new voter, although that one reloads after %i ms', async afterMs => {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto'], 'tab')
    const [leader, heir] = peers
    await cluster.run(leader.db.space('board').put('move', 1))
    await cluster.advance(500)
    const closing = leader.db.close()
    await cluster.advance(afterMs)
    heir.crash('kept')
    await cluster.advance(300)
    await heir.open()
    await cluster.run(Promise.all([closing, heir.enter()]))
    await cluster.advance(3000)
    await cluster.run(heir.db.space('board').put('move', 2))
  })

  it('the leader takes a space back too, if its successor is killed before it has the vote there', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto'])
    const [leader, heir] = peers
    cluster.configure({ lossNoticeMsMin: 1, lossNoticeMsMax: 5, resetNoticeMsMax: 5 })
    await cluster.run(leader.db.space('board').put('move', 1))
    await cluster.advance(500)
    const closing = leader.db.close()
    const [space] = insideOf(leader)!.spaces.groups
    await until(cluster, () => space!.replica!.status().configuration.voters.length === 2)
    heir.crash('kept')
    await cluster.run(closing)
    await goOn(cluster, leader, ['board'])
  })
})

describe('the voter of two servers hands its vote over on a busy machine', () => {
  it.each(['the voter', 'the other', 'both'])('if %s cannot run for two seconds', async which => {
    for (const afterMs of [0, 30, 70, 110]) {
      const { cluster, peers } = await roomOf(afterMs, ['server', 'server'])
      const stalled = which === 'both' ? peers : [peers[which === 'the voter' ? 0 : 1]]
      const closing = peers[0].db.close()
      await cluster.advance(afterMs)
      for (const peer of stalled) peer.freeze()
      await cluster.advance(2000)
      for (const peer of stalled) peer.thaw()
      await cluster.run(closing)
      await cluster.advance(2000)
      await cluster.run(peers[1].db.put('move', 2))
    }
  })

  it('if its disks are slow', async () => {
    const { cluster, peers } = await roomOf(1, ['server', 'server'])
    await cluster.run(peers[0].db.space('board').put('move', 1))
    await cluster.advance(500)
    for (const peer of peers) peer.slowSyncMs = 300
    await peers[0].close()
    await cluster.advance(3000)
    await cluster.run(peers[1].db.space('board').put('move', 2))
  })
})

describe('PILOT6 members that close one after another leave the vote with the last', () => {
  it('also if the first has kept its vote, and has only just gone', async () => {
    for (const order of [
      [1, 2],
      [2, 1],
    ]) {
      const { cluster, peers } = await roomOf(1, ['auto', 'auto', 'auto'])
      await peers[order[0]!]!.close()
      await cluster.advance(100)
      await peers[0].close()
      await cluster.advance(1000)
      await cluster.run(peers[order[1]!]!.db.put('move', 2))
    }
  })

  it('also if they close amid a joint configuration', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto', 'auto'], 'tab')
    const first = peers[1].db.close()
    await until(cluster, () => votersAt(peers[0]).length === 1)
    await cluster.run(Promise.all([first, peers[0].db.close(), peers[2]!.db.close()]))
    const voter = peers.find(peer => votes(peer) && votersAt(peer).length === 1)
    await goOn(cluster, voter!)
  })
})

describe('a leader takes back a vote that it has given to a member that has just gone', () => {
  const isJointAt = (peer: SimulatedPeer): boolean => insideOf(peer)!.progress().raft.configuration.outgoing.length > 0

  /** Of three voters, one leaves. Another one and the learner go before the change reaches them. */
  async function crossed() {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto', 'auto', 'auto'], 'tab')
    const [leader, ...others] = peers
    const closer = others.find(votes)!
    const closing = closer.db.close()
    await until(cluster, () => isJointAt(leader))
    for (const peer of others) if (peer !== closer) peer.crash('kept')
    return { cluster, leader, closer, closing }
  }

  it('and writes alone once the voter that closes has gone', async () => {
    const { cluster, leader, closing } = await crossed()
    await cluster.run(closing)
    await cluster.run(leader.db.put('move', 2))
    expect(votersAt(leader)).toHaveLength(1)
  })

  it('also if it closes, too', async () => {
    const { cluster, leader, closer, closing } = await crossed()
    await cluster.run(Promise.all([closing, leader.db.close()]))
    expect([leader, closer].map(isJointAt)).toEqual([false, false])
    for (const peer of [leader, closer]) await peer.open()
    await cluster.run(Promise.all([leader.enter(), closer.enter()]))
    await cluster.run(leader.db.put('move', 2))
  })

  it('also if it is the last one, so that the former voters suffice', async () => {
    const { cluster, leader, closer } = await crossed()
    closer.crash('kept')
    await leader.close()
    for (const peer of [leader, closer]) await peer.open()
    await cluster.run(Promise.all([leader.enter(), closer.enter()]))
    await cluster.run(leader.db.put('move', 2))
  })

  it('also if it is a Node peer, which only transfers leadership when it closes', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'auto', 'auto', 'auto'])
    const [leader, ...others] = peers
    const [leaver, ...gone] = [...others.filter(votes), ...others.filter(peer => !votes(peer))]
    const leaving = leaver!.db.cluster.leave()
    await until(cluster, () => isJointAt(leader))
    for (const peer of gone) peer.crash('kept')
    await cluster.run(Promise.all([leaving, leader.db.close()]))
    expect(isJointAt(leader)).toBe(false)
  })
})

describe('PILOT13 a learner', () => {
  it('gets no vote from a leader that came after it', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'learner', 'auto', 'auto'])
    await cluster.run(peers[0].db.cluster.leave())
    await cluster.advance(10_000)
    expect(votes(peers[1])).toBe(false)
    await cluster.run(peers[1].db.put('move', 2))
  })

  it('that creates a room votes only until another member can', async () => {
    const { cluster, peers } = await roomOf(1, ['learner', 'learner'])
    expect(peers.map(votes)).toEqual([true, false])
    const late = cluster.peer('late')
    await late.open()
    await late.join()
    await cluster.advance(3000)
    expect([...peers, late].map(votes)).toEqual([false, false, true])
  })

  it('keeps a vote that an administrator has given it, also as the leader', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'learner', 'auto'])
    const [first, learner] = peers
    await cluster.run(first.db.cluster.promote(insideOf(learner)!.id))
    for (const [from, to] of [
      [first, peers[2]!],
      [peers[2]!, learner],
    ] as const) {
      await cluster.run(from.db.cluster.transferLeadership(insideOf(to)!.id))
      await cluster.advance(10_000)
      expect(peers.map(votes)).toEqual([true, true, true])
      expect(to.db.cluster.status().role).toBe('leader')
    }
  })

  it('loses the vote that it had before it restarted with this role', async () => {
    for (const seed of [1, 2, 3, 4]) {
      const { cluster, peers } = await roomOf(seed, ['auto', 'auto', 'auto'])
      peers[1].crash()
      await peers[1].open()
      await peers[1].join({ role: 'learner' })
      await cluster.advance(3000)
      expect(votes(peers[1])).toBe(false)
    }
  })

  it('stays removed', async () => {
    const { cluster, peers } = await roomOf(1, ['auto', 'learner', 'auto', 'auto'])
    await cluster.run(peers[0].db.cluster.remove(insideOf(peers[1])!.id))
    await cluster.advance(2000)
    await cluster.run(peers[0].db.cluster.transferLeadership())
    await cluster.advance(10_000)
    expect(peers[0].db.cluster.members()).toHaveLength(3)
  })
})
