/**
 * Kills peers at each message and each sync of a commit across spaces. Whatever dies and whenever,
 * the transaction takes effect in all spaces or in none, and everywhere as its caller was told.
 */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { isDeep } from '../../support/seeds.ts'

const spaces = ['one', 'two'] as const

/** One peer leads all spaces, as long as it is there. */
type Peers = readonly [caller: SimulatedPeer, leader: SimulatedPeer, follower: SimulatedPeer]

const victims: Record<string, (peers: Peers) => readonly SimulatedPeer[]> = {
  'the caller': ([caller]) => [caller],
  'the leader': ([, leader]) => [leader],
  'a follower': ([, , follower]) => [follower],
  'the caller and the leader': ([caller, leader]) => [caller, leader],
  'the leader and a follower': ([, leader, follower]) => [leader, follower],
  'the caller and all others': peers => peers,
}

/** Called at each message and sync while `run` is set. */
interface Steps {
  run: (() => void) | undefined
}

async function prepared(steps: Steps): Promise<{ cluster: SimulatedCluster; peers: Peers }> {
  const trace = (line: string): void => {
    if (/ to |sync/.test(line)) steps.run?.()
  }
  const cluster = simulate('kills', { trace })
  const [leader, caller, follower] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(async () => {
    for (const name of spaces) await caller.db.space(name).put('n', 0)
  })
  await cluster.advance(3000)
  const led = [...insideOf(leader)!.spaces.groups].map(group => group.leader)
  expect(led).toEqual([leader, leader].map(({ db }) => db.cluster.status().self))
  return { cluster, peers: [caller, leader, follower] }
}

const transfer = ({ db }: SimulatedPeer): Promise<void> =>
  db.transaction(async tx => {
    for (const name of spaces) {
      const part = tx.in(db.space(name))
      part.put('n', ((await part.get<number>('n')) ?? 0) + 1)
    }
    tx.put('n', 1)
  })

async function contentOf(cluster: SimulatedCluster, { db }: SimulatedPeer): Promise<readonly unknown[]> {
  return cluster.run(async () => [
    (await db.get('n')) ?? 0,
    ...(await Promise.all(spaces.map(name => db.space(name).get('n')))),
  ])
}

/** The number of messages and syncs until the caller has its answer and all spaces know it. */
async function stepsOf(): Promise<number> {
  let count = 0
  const steps: Steps = { run: undefined }
  const { cluster, peers } = await prepared(steps)
  steps.run = () => count++
  await cluster.run(transfer(peers[0]))
  await cluster.advance(20)
  return count
}

test.each(Object.keys(victims))(
  'pitfall 34: a commit across spaces takes effect everywhere or nowhere if it dies: %s',
  async who => {
    const total = await stepsOf()
    expect(total).toBeGreaterThan(40)
    const outcomes = new Set<number>()
    for (let at = isDeep ? 1 : 10; at <= total; at += isDeep ? 1 : 35) {
      const steps: Steps = { run: undefined }
      const { cluster, peers } = await prepared(steps)
      const dying = victims[who]!(peers)
      let left = at
      steps.run = () => {
        if (--left === 0) queueMicrotask(() => dying.forEach(peer => void peer.crash()))
      }
      const told = await cluster.run(
        Promise.race([
          transfer(peers[0]).then(
            () => 'committed',
            () => 'failed',
          ),
          cluster.advance(3000).then(() => 'nothing'),
        ]),
      )
      // After the answer, the other spaces learn the decision.
      while (left > 0) await cluster.advance(5)
      steps.run = undefined
      await cluster.run(Promise.all(dying.map(peer => peer.start())))
      await cluster.run(Promise.all(dying.map(peer => peer.enter())))
      await cluster.advance(10_000)
      const found = await contentOf(cluster, peers[0])
      expect(new Set(found).size, `killed at ${at}: ${found}`).toBe(1)
      if (told === 'committed') expect(found, `killed at ${at}`).toEqual([1, 1, 1])
      for (const peer of peers) {
        expect(await contentOf(cluster, peer)).toEqual(found)
        expect(insideOf(peer)!.spaces.unfinished, `killed at ${at}`).toBe(0)
      }
      outcomes.add(found[0] as number)
    }
    // A caller that lives tries again until it succeeds. One that dies early leaves nothing behind.
    expect(outcomes).toContain(1)
    if (who.includes('caller')) expect(outcomes).toContain(0)
  },
)
