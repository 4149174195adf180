/** Peers that join a room by name, and meet a full server, an outage or a partition. */
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { until } from '../../support/waiting.ts'

/** A room of two members, whose signalling server has no place for a third. */
async function pairOf() {
  const server = await startSignalingServer({ port: 0, connectionsPerRoomMax: 2 })
  onTestFinished(() => server.close())
  const room = { room: 'shop', secret: generateSecret(), signaling: server.url }
  async function open() {
    const db = await openDatabase({ name: 'shop', storage: 'memory' })
    onTestFinished(() => db.close())
    return db
  }
  const [creator, learner] = [await open(), await open()]
  await creator.cluster.join({ ...room, bootstrap: true })
  await creator.put('seat', 'sold')
  await learner.cluster.join({ ...room, role: 'learner' })
  return { room, open, creator, learner }
}

test('a peer that a full room turns away does not create it again', async () => {
  const { room, open } = await pairOf()
  const late = await open()
  expect(
    await late.cluster.join({ ...room, bootstrap: true, timeoutMs: 10_000 }).then(
      async () => (await late.get<string>('seat')) ?? 'free',
      error => error.code as string,
    ),
  ).toBe('TIMEOUT')
})

test('peers that are cut off reach no other member', async () => {
  const { creator, learner } = await pairOf()
  for (const db of [creator, learner]) db.cluster.partition(true)
  await expect(learner.put('seat', 'free', { timeoutMs: 5000 })).rejects.toThrow()
  expect(learner.cluster.members().find(({ self }) => !self)?.state).toBe('unreachable')
})

test('a write at the start of an outage fails with NO_QUORUM', async () => {
  const { creator, learner } = await pairOf()
  await creator.close()
  await until(() => learner.cluster.status().health === 'no-quorum', 'the outage')
  await expect(learner.put('seat', 'free')).rejects.toMatchObject({ code: 'NO_QUORUM', maybeCommitted: false })
})
