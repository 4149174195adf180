/** REACH6: a peer that the signalling server turns away has not looked into the room. */
import { afterEach, expect, it } from 'vitest'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import type { OpenOptions } from '../../../src/api/types.ts'
import { secret as passphrase } from '../../support/room-secret.ts'
import { until } from '../../support/waiting.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { closeAll, server, toClose } from './signaling-kit.ts'

afterEach(closeAll)

async function peer(storage: OpenOptions['storage'] = 'memory') {
  const signals: string[] = []
  const db = await openDatabase({
    name: 'full',
    storage,
    onEvent: event => event.type === 'signaling' && signals.push(`${event.state}: ${event.message}`),
  })
  toClose.push(() => db.close())
  return { db, signals }
}

/** Two members take all places of their room. */
async function fullRoom(secret = generateSecret()) {
  const signals = await server({ connectionsPerRoomMax: 2 })
  const join = { room: 'full', secret, signaling: signals.url }
  const [first, second] = [(await peer()).db, (await peer()).db]
  await first.cluster.join({ ...join, bootstrap: true })
  await first.put('seat', 'sold')
  await second.cluster.join(join)
  return { signals, join, second }
}

it.each([
  ['a generated secret', generateSecret()],
  ['a passphrase', `${passphrase} in words`],
])('the join of a room with %s fails with its cause', async (_, secret) => {
  const { join } = await fullRoom(secret)
  const { db, signals } = await peer()
  await expect(db.cluster.join({ ...join, bootstrap: true, timeoutMs: 4000 })).rejects.toThrow(/the room is full/)
  expect(signals).toEqual([expect.stringMatching(/^down: the room is full/)])
})

it('an empty second server does not outweigh the full one, and the join goes on when there is space', async () => {
  const { signals, join, second } = await fullRoom()
  const { db } = await peer()
  const joining = db.cluster.join({ ...join, bootstrap: true, signaling: [join.signaling, (await server()).url] })
  // Five attempts under each of the room's two names take longer than a peer looks for members.
  await until(() => signals.stats().refused >= 10, 'the refusals')
  await second.close()
  await joining
  expect(await db.get('seat')).toBe('sold')
})

it('a creator returns to its own room, although that is full', async () => {
  const { join } = await fullRoom()
  const folder = temporaryFolder()
  toClose.push(folder.remove)
  const before = (await peer({ dir: folder.path })).db
  await before.cluster.join({ ...join, signaling: [], bootstrap: true })
  await before.close()
  const { db } = await peer({ dir: folder.path })
  await db.cluster.join(join)
  expect(db.cluster.status()).toMatchObject({ health: 'ok', signalingDown: true })
})
