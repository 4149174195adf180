/**
 * Spaces: parts of a database with a Raft group of their own. The first tests run whole clusters
 * under faults whose keys are spread over spaces, some of which are dropped again and again. Each
 * group keeps the invariants of consensus, and the history stays linearizable.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { runCluster } from '../../../tools/runs/run.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { ofSpaces } from '../raft/mutations.ts'
import { firstBroken } from '../seeds.ts'
import type * as Runs from './spaces-run.ts'
import { runs } from './spaces-run.ts'

describe('clusters with spaces under faults', () => {
  it.each(seedsOf(4, 500))('seed %i: no invariant broken, every history linearizable', seed => {
    const run = runCluster(seed, { spaces: 1 + (seed % 3) })
    expect(run.violations).toEqual([])
    expect(run.operations).toBeGreaterThan(20)
  })
})

async function three(seed: number): Promise<{ cluster: SimulatedCluster; peers: SimulatedPeer[] }> {
  const cluster = simulate(seed)
  const peers = await cluster.peers(3)
  return { cluster, peers }
}

const groupOf = ({ db }: SimulatedPeer) => db.status().spaces[0]

describe('a space', () => {
  it('survives a restart of all peers, and its data is separate', async () => {
    const { cluster, peers } = await three(1)
    const [a, b] = peers as [SimulatedPeer, SimulatedPeer]
    await cluster.run(a.db.space(['room', 42]).put('title', 'Standup'))
    await cluster.run(a.db.put('title', 'outside'))
    for (const peer of peers) peer.crash()
    for (const peer of peers) await peer.open()
    await cluster.run(Promise.all(peers.map(peer => peer.enter())))
    expect(await cluster.run(b.db.space(['room', 42]).get('title'))).toBe('Standup')
    expect(await cluster.run(b.db.get('title'))).toBe('outside')
    expect(await cluster.run(b.db.scan().toArray())).toHaveLength(1)
    expect((await cluster.run(b.db.spaces())).map(({ name }) => name)).toEqual([['room', 42]])
  })

  it('is created once, however many peers write first', async () => {
    const { cluster, peers } = await three(2)
    await cluster.run(Promise.all(peers.map(({ db, name }) => db.space('new').put(name, 1))))
    expect(await cluster.run(peers[0]!.db.space('new').scan().toArray())).toHaveLength(3)
    expect(await cluster.run(peers[0]!.db.spaces())).toHaveLength(1)
  })

  it('is dropped for all peers, and begins again with greater versions', async () => {
    const { cluster, peers } = await three(3)
    const [a, b, c] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const space = a.db.space('x')
    const first = await cluster.run(space.put('k', 1))
    const watch = b.db.space('x').watch({ prefix: 'k' }, { since: first.version })
    await cluster.run(c.db.space('x').drop())
    expect(await cluster.run(b.db.space('x').get('k'))).toBeUndefined()
    expect((await cluster.run(watch.next())).value).toMatchObject({ resync: true })
    const second = await cluster.run(b.db.space('x').put('k', 2))
    expect(second.version > first.version).toBe(true)
    expect((await cluster.run(watch.next())).value).toMatchObject({ resync: false, version: second.version })
    expect(await cluster.run(space.get('k'))).toBe(2)
    // A version of the former space matches nothing.
    await expect(cluster.run(space.put('k', 3, { ifVersion: first.version }))).rejects.toMatchObject({
      code: 'CONFLICT',
    })
  })

  it('lets go of calls that wait for an answer when the peer leaves its cluster', async () => {
    const { cluster, peers } = await three(6)
    const [one, two, leaving] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const room = leaving.db.space('room')
    await cluster.run(room.put('n', 0))
    // Nothing that it sends arrives.
    for (const { name } of [one, two]) cluster.cut(leaving.name, name)
    const timeoutMs = 60_000
    const calls = [leaving.db.put('n', 1, { timeoutMs }), room.put('n', 1, { timeoutMs }), room.get('n', { timeoutMs })]
    const ended = Promise.allSettled<unknown>(calls)
    await cluster.run(leaving.db.cluster.leave())
    const left = { status: 'rejected', reason: { code: 'NOT_MEMBER' } }
    expect(await cluster.run(ended, 1000)).toMatchObject([left, left, left])
  })

  it('there are at most 64', async () => {
    const cluster = simulate(4)
    const db = await cluster.peer('a').open()
    for (let n = 0; n < 64; n++) await cluster.run(db.space(n).put('k', n))
    await expect(cluster.run(db.space(64).put('k', 1))).rejects.toMatchObject({ code: 'TOO_LARGE' })
    await cluster.run(db.space(5).drop())
    await cluster.run(db.space(64).put('k', 1))
    expect(db.status().spaces).toHaveLength(64)
  })

  it('gets the members and the leader of the database', async () => {
    const { cluster, peers } = await three(5)
    const [a] = peers as [SimulatedPeer]
    await cluster.run(a.db.space('x').put('k', 1))
    const late = cluster.peer('late')
    await late.open()
    await late.join()
    expect(await cluster.run(late.db.space('x').get('k'))).toBe(1)
    const leader = peers.find(({ db }) => db.cluster.status().role === 'leader')!
    await cluster.run(leader.db.cluster.transferLeadership())
    await cluster.advance(8000)
    const ofDatabase = a.db.cluster.status().leader
    expect(ofDatabase).not.toBe(leader.db.cluster.status().self)
    for (const peer of peers) expect(groupOf(peer)?.leader).toBe(ofDatabase)
  })

  it.each(Object.entries(runs))('%s', async (_, run) => {
    expect(await run(1)).toEqual([])
  })
})

describe('mutations of spaces', () => {
  afterAll(removeBundles)

  it.each(ofSpaces)('$name: still applies', expectToApply)

  // By default the first ones.
  it.each(isDeep ? ofSpaces : ofSpaces.slice(0, 2))('$name: found', async mutation => {
    const mutated = (await import(await bundle('test/simulation/spaces/spaces-run.ts', mutation))) as typeof Runs
    const { what } = await firstBroken(10, seed => mutated.runs[mutation.run](seed))
    expect(what).toBeDefined()
  })
})
