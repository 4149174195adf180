/** Members meet on signalling servers although strangers know the name of their room. */
import { afterEach, expect, it } from 'vitest'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import type { Database, DatabaseEvent, JoinOptions, Signaling } from '../../../src/api/types.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { clock, random } from '../network-kit.ts'
import { closeAll, member, open as opened, server, toClose } from './signaling-kit.ts'

afterEach(closeAll)

const peer = async (cluster: JoinOptions, onEvent?: (event: DatabaseEvent) => void): Promise<Database> => {
  const db = await openDatabase({ name: 'meeting', storage: 'memory', ...(onEvent && { onEvent }) })
  toClose.push(() => db.close())
  await db.cluster.join(cluster)
  return db
}

it('members join a room whose places on the server are taken by strangers', async () => {
  const { url } = await server({ connectionsPerRoomMax: 2 })
  const strangers = ['1', '2'].map(digit => member(url, 'shop', digit.repeat(32) as PeerId))
  await opened(...strangers)
  const cluster = { room: 'shop', secret: generateSecret(), signaling: url }
  const [first, second] = [await peer({ ...cluster, bootstrap: true }), await peer(cluster)]
  await first.put('a', 1)
  expect(await second.get('a')).toBe(1)
  expect(strangers.flatMap(({ received }) => received)).toEqual([])
})

it('a member with signalling of its own meets the others under the public name', async () => {
  const { url } = await server({})
  const shared = { room: 'shop', secret: generateSecret() }
  const own: Signaling = {
    connect: async (room, self, on) =>
      createNodeRendezvous({ url, clock, random }).connect(room, self as PeerId, { onMessage: on, onState() {} }),
  }
  const first = await peer({ ...shared, signaling: url, bootstrap: true })
  const second = await peer({ ...shared, signaling: own, bootstrap: false })
  await first.put('a', 1)
  expect(await second.get('a')).toBe(1)
})

it('that a server is there is told once, with its address, although a room has several names on it', async () => {
  const { url } = await server({})
  const told: string[] = []
  const note = (event: DatabaseEvent) => {
    if (event.type === 'signaling') told.push(`${event.state}: ${event.message}`)
  }
  const first = await peer({ room: 'Büro', secret: generateSecret(), signaling: url, bootstrap: true }, note)
  await first.put('a', 1)
  expect(told).toEqual([`open: connected (${url}/signal)`])
})
