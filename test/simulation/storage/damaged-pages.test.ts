/**
 * Damaged pages that another reader than a client's `get` meets first. The member replaces its
 * store then, too (`damaged-member.test.ts`).
 */
import { describe, expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Database, DatabaseEvent } from '../../../src/index.ts'

const rows = 400
const room = 'room'

async function fill(db: Pick<Database, 'batch'>): Promise<void> {
  for (let from = 0; from < rows; from += 100) {
    await db.batch(Array.from({ length: 100 }, (_, n) => ({ type: 'put', key: from + n, value: 'x'.repeat(200) })))
  }
}

/** Damages all pages that the peer does not have in memory. */
function rotPages({ world }: SimulatedCluster, peer: SimulatedPeer): void {
  const { disk } = world.process(peer.name)
  const { name, end } = disk.contents().find(({ kind }) => kind === 'pages')!
  for (let at = 16 * 1024; at < end; at += 512) disk.rot(name, at + 100, 1)
}

/** Three members, with a space. One of them has crashed. */
async function oneIsAway(seed: string) {
  const cluster = simulate(seed)
  const paused: string[] = []
  const onEvent = (event: DatabaseEvent) => void (event.type === 'paused' && paused.push(event.code))
  const [one] = (await cluster.peers(2, { checkpointBytes: 8000 })) as [SimulatedPeer, SimulatedPeer]
  const victim = cluster.peer('victim', { checkpointBytes: 8000, onEvent })
  await victim.open()
  await victim.join()
  for (const db of [one.db, one.db.space(room)]) await cluster.run(fill(db))
  await cluster.advance(5000)
  victim.crash('kept')
  return {
    ...{ cluster, one, victim, paused },
    rot: () => rotPages(cluster, victim),
    async expectReplaced(): Promise<void> {
      await cluster.advance(10_000)
      expect(paused).toEqual(['CORRUPT'])
      const all = ({ db }: SimulatedPeer) => cluster.run(db.space(room).scan({}, { consistency: 'local' }).toArray())
      expect(await all(victim)).toEqual(await all(one))
    },
  }
}

test('a snapshot of another member replaces the rows', async () => {
  const { cluster, one, victim, rot, expectReplaced } = await oneIsAway('damaged and replaced')
  await cluster.run(fill(one.db))
  await victim.open()
  rot()
  await expect(victim.join()).rejects.toMatchObject({ code: 'CORRUPT' })
  await cluster.advance(1000)
  await victim.join()
  await expectReplaced()
})

test('the rows of a dropped space are deleted', async () => {
  const { cluster, one, victim, paused, rot, expectReplaced } = await oneIsAway('damaged and dropped')
  await victim.open()
  await victim.join()
  await cluster.run(one.db.space(room).drop())
  while ([...insideOf(victim)!.spaces.groups].length > 0) await cluster.advance(1)
  victim.crash('kept')
  await victim.open()
  // The replay of its log would meet the damage first.
  await cluster.advance(200)
  rot()
  // It writes nothing that would meet the damage.
  await cluster.advance(1000)
  expect(paused).toEqual([])
  await expect(victim.join()).rejects.toMatchObject({ code: 'CORRUPT' })
  await cluster.advance(1000)
  await victim.join()
  await expectReplaced()
})

test('a client scans', async () => {
  const { cluster, victim, rot, expectReplaced } = await oneIsAway('damaged and scanned')
  await victim.open()
  await victim.join()
  rot()
  const scan = victim.db.scan({}, { consistency: 'local' }).toArray()
  await expect(cluster.run(scan)).rejects.toMatchObject({ code: 'CORRUPT' })
  await expectReplaced()
})

test('the file is compacted', async () => {
  const { cluster, one, victim, rot, expectReplaced } = await oneIsAway('damaged and compacted')
  await victim.open()
  await victim.join()
  await cluster.run(one.db.batch(Array.from({ length: rows / 2 }, (_, key) => ({ type: 'delete', key }))))
  await cluster.advance(5000)
  rot()
  await expect(cluster.run(victim.db.compact())).rejects.toMatchObject({ code: 'CORRUPT' })
  await expectReplaced()
})

test('a member that is still the only voter of a large space is not replaced', async () => {
  const cluster = simulate('a space follows late')
  const [voter] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const peer = insideOf(voter)!
  expect(peer.progress().raft.configuration.voters).toEqual([peer.id])
  for (let n = 0; n < 60; n++) await cluster.run(voter.db.space(room).put(n, 'x'.repeat(50_000)))
  await cluster.peer('late').open()
  cluster
    .peer('late')
    .enter()
    .catch(() => {})
  while (peer.progress().raft.configuration.voters.length < 3) await cluster.advance(1)
  await cluster.advance(50)
  const [group] = peer.spaces.groups
  expect(group?.replica?.status().configuration.voters).toEqual([peer.id])
  voter.crash('kept')
  const { disk } = cluster.world.process(voter.name)
  const { start, end } = disk.contents().find(({ kind }) => kind === 'log')!
  disk.rot('log', start + Math.floor((end - start) / 3), 3)
  await expect(voter.open()).rejects.toMatchObject({ code: 'CORRUPT' })
})

describe('the only voter is not replaced, because no other member could lead', () => {
  async function damagedVoter(seed: string) {
    const cluster = simulate(seed)
    const peers = await cluster.peers(2, { checkpointBytes: 8000 })
    const [voter, learner] = peers as [SimulatedPeer, SimulatedPeer]
    await cluster.run(fill(voter.db))
    await cluster.advance(5000)
    const { id } = insideOf(voter)!
    expect(insideOf(learner)!.progress().raft.configuration.voters).toEqual([id])
    voter.crash('kept')
    await voter.open()
    await voter.join()
    rotPages(cluster, voter)
    return { cluster, voter, learner }
  }

  test('reads that meet the damage fail, and it can pass its vote on', async () => {
    const { cluster, voter, learner } = await damagedVoter('damaged voter is read')
    for (const read of [() => voter.db.get(rows / 2), () => voter.db.scan().toArray()]) {
      await expect(cluster.run(read)).rejects.toMatchObject({ code: 'CORRUPT' })
      await cluster.advance(5000)
    }
    await cluster.run(voter.db.cluster.leave())
    await cluster.run(learner.db.put('after', 1))
    expect(await cluster.run(learner.db.scan().toArray())).toHaveLength(rows + 1)
  })

  test('a write that meets the damage stops it with CORRUPT', async () => {
    const { cluster, voter } = await damagedVoter('damaged voter writes')
    for (const call of [() => voter.db.put(rows / 2, 1), () => voter.db.get('any')]) {
      await expect(cluster.run(call)).rejects.toMatchObject({ code: 'CORRUPT' })
      await cluster.advance(5000)
    }
  })
})
