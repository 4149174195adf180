/** Programs of 0.8 that join a room by name, and meet a full server, an outage or a partition. */
import { expect, onTestFinished } from 'vitest'
import { until } from '../../support/waiting.ts'
import { type Package, testCorrection, testProgram } from './program.ts'

const page = 'docs/reference/clusters.md'

/** A room of two members, whose signalling server has no place for a third. */
async function pairOf(harmony: Package) {
  const server = await harmony.startSignalingServer({ port: 0, connectionsPerRoomMax: 2 })
  onTestFinished(() => server.close())
  const room = { room: 'shop', secret: harmony.generateSecret(), signaling: server.url }
  async function open() {
    const db = await harmony.open({ name: 'shop', storage: 'memory' })
    onTestFinished(() => db.close())
    return db
  }
  const [creator, learner] = [await open(), await open()]
  await creator.cluster.join(room)
  await creator.put('seat', 'sold')
  await learner.cluster.join({ ...room, role: 'learner' })
  return { room, open, creator, learner }
}

testCorrection(
  '0.8',
  'a peer that a full room turns away does not create it again',
  { page, promise: '`join` resolves once this peer is a member and has caught up.', wrong: 'free', right: 'TIMEOUT' },
  async ({ harmony }) => {
    const { room, open } = await pairOf(harmony)
    const late = await open()
    return late.cluster.join({ ...room, timeoutMs: 10_000 }).then(
      async () => (await late.get<string>('seat')) ?? 'free',
      error => error.code as string,
    )
  },
)

testCorrection(
  '0.8',
  'peers that are cut off reach no other member',
  {
    page,
    promise: 'A member is reachable if its `state` is `self` or `connected`.',
    wrong: 'connected',
    right: 'unreachable',
  },
  async ({ harmony }) => {
    const { creator, learner } = await pairOf(harmony)
    for (const db of [creator, learner]) db.cluster.partition(true)
    await expect(learner.put('seat', 'free', { timeoutMs: 5000 })).rejects.toThrow()
    return learner.cluster.members().find(({ self }) => !self)?.state
  },
)

testProgram('0.8', 'a write at the start of an outage fails with NO_QUORUM', async ({ harmony }) => {
  const { creator, learner } = await pairOf(harmony)
  await creator.close()
  await until(() => learner.cluster.status().health === 'no-quorum', 'the outage')
  await expect(learner.put('seat', 'free')).rejects.toMatchObject({ code: 'NO_QUORUM', maybeCommitted: false })
})
