/** Which joins by name create their room: never one that has merely found no member. */
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { browserWith, room } from '../tabs/shared-tabs-setup.ts'

const signaling = 'ws://simulation'
const namesTheStep = expect.stringMatching(/Only if the room is new, create it with bootstrap: true/)

test.each([
  ['a machine', undefined, { signaling }],
  ['a simulated machine without signaling', undefined, {}],
  ['the tab of another browser', 'late', { signaling }],
  ['the simulated tab of another browser without signaling', 'late', {}],
])('%s does not create a room whose only member is away', async (_, profile, options) => {
  const cluster = simulate('late device')
  const [ada, bob] = [cluster.peer('ada', { profile: 'first' }), cluster.peer('bob', profile ? { profile } : {})]
  await cluster.run((await ada.open()).cluster.join(room))
  await cluster.run(ada.db.put('seat', 'ada'))
  await ada.close()
  await bob.open()
  const refusal = { code: 'TIMEOUT', message: namesTheStep }
  await expect(bob.join({ ...room, signaling, timeoutMs: 3000 })).rejects.toMatchObject(refusal)
  await expect(bob.join({ ...room, ...options })).rejects.toMatchObject(refusal)
  await cluster.run((await ada.open()).cluster.join({ ...room, signaling }))
  await bob.join({ ...room, signaling, bootstrap: true })
  expect(await cluster.run(bob.db.get('seat'))).toBe('ada')
})

test('a write of a peer that waits for a new room says how to create it', async () => {
  const cluster = simulate('first start')
  const peer = cluster.peer('ada')
  const db = await peer.open()
  await cluster.run(joinOnOpen(coreOf(peer), { ...room, signaling }))
  await expect(cluster.run(db.put('seat', 'ada'))).rejects.toMatchObject({ code: 'NO_QUORUM', message: namesTheStep })
})

test('ROOM1 a creator does not wait for newcomers that only join', async () => {
  const cluster = simulate('waiting newcomers')
  const peers = ['a', 'b', 'c'].map(name => cluster.peer(name))
  for (const peer of peers) await peer.open()
  const [creator, ...others] = peers.sort((x, y) => (x.db.cluster.status().self < y.db.cluster.status().self ? 1 : -1))
  const waiting = others.map(({ db }) => db.cluster.join({ ...room, signaling }))
  await creator!.join({ ...room, signaling, bootstrap: true, timeoutMs: 4500 })
  await cluster.run(Promise.all(waiting))
  expect(creator!.db.cluster.members()).toHaveLength(3)
})

test('a shared tab is told that it cannot create the room that its database waits for', async () => {
  const { browser, dbs, run, failure } = await browserWith(2)
  await run(joinOnOpen(spaceRefOf(dbs[0]).database, { ...room, signaling }))
  const create = () => dbs[1].cluster.join({ ...room, signaling, bootstrap: true })
  expect(await failure(create())).toMatchObject({ code: 'VALIDATION', message: expect.stringContaining('leave') })
  await run(dbs[1].cluster.leave())
  await run(create())
  await run(dbs[0].put('seat', 'ada'))
  browser.dispose()
})
