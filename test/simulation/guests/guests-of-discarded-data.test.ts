/** A host whose peer gives up its data for those of a room, while guests are connected. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/entry.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { behindAll, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const schema = z.object({ id: z.string(), owner: z.string() })
const diaries = collection({ schema, key: 'id', indexes: { byOwner: ['owner'] } })
const news = collection({ schema, key: 'id' })
const rules = defineRules({
  ...strict,
  version: 1,
  collections: { diaries, news },
  read: () => [{ diaries: { byOwner: ['ada'] }, news: true }],
})

/** In the room, news have the number that the diaries have at the host before it joins. */
async function meeting() {
  const cluster = simulate('host of guests')
  const [room, host] = [
    cluster.peer('room', { collections: { news, diaries } }),
    cluster.peer('host', { collections: { diaries, news } }),
  ]
  const there = await room.open()
  await room.join()
  await cluster.run(there.collections.news.insert({ id: 'first', owner: 'room' }))
  await cluster.run(there.collections.diaries.insert({ id: 'first', owner: 'room' }))
  const own = await host.open()
  const world = new GuestWorld(cluster, 'host of guests')
  await cluster.run(world.serve(host, rules))
  return { cluster, world, room, host, there, own }
}

test('its guests get nothing of the former data that the rules of the room would open', async () => {
  const { cluster, world, host, own } = await meeting()
  const { core } = (await cluster.run(world.guest())).db as unknown as { readonly core: Core }
  const ranges = [{ from: prefixOf(16), to: concatBytes(prefixOf(16), behindAll) }]
  const watch = await cluster.run(core.watch({ ranges, since: undefined, timeoutMs: 5000 }))
  for (let n = 0; n < 20; n++) await cluster.run(own.collections.diaries.insert({ id: `secret ${n}`, owner: 'bob' }))
  await host.join({ onConflict: 'discard-local' })
  await cluster.advance(3000)
  let told = ''
  world.onBytes = (_, bytes) => {
    told += [...bytes].map(byte => String.fromCharCode(byte)).join('')
  }
  await cluster.run(watch.next())
  expect(told).not.toContain('secret')
})

test('live results of its guests show the documents of the room, also if they have the same versions', async () => {
  const { cluster, world, host, there, own } = await meeting()
  const guest = (await cluster.run(world.guest({ news }))).db
  const live = guest.collections.news.liveOne('main')
  live.subscribe(() => {})
  const put = async (db: typeof own | typeof there, owner: string) =>
    (await cluster.run(db.collections.news.put({ id: 'main', owner }))).version
  let [here, other] = [await put(own, 'own'), await put(there, 'room')]
  while (here !== other) {
    if (here < other) here = await put(own, 'own')
    else other = await put(there, 'room')
  }
  await cluster.advance(1000)
  expect(live.current).toEqual({ id: 'main', owner: 'own' })
  await host.join({ onConflict: 'discard-local' })
  await cluster.advance(10_000)
  expect(live.current).toEqual({ id: 'main', owner: 'room' })
})

test('admits guests again when the rules of the room are known, and only if they are its own', async () => {
  for (const version of [1, 2]) {
    const { cluster, world, room, host, own } = await meeting()
    await cluster.run(world.serve(room, { ...rules, version }))
    world.leave(room)
    const { clusterId } = own.cluster.status()
    const joined = host.join({ onConflict: 'discard-local' })
    while (own.cluster.status().clusterId === clusterId) await cluster.advance(1)
    expect(world.admits(host)).toBe(false)
    await joined
    await cluster.advance(3000)
    expect(world.admits(host)).toBe(version === 1)
  }
})

test('a transaction of a guest that has read the former data is not committed in the room', async () => {
  const { cluster, world, room, host, there, own } = await meeting()
  const open = defineRules({
    ...strict,
    version: 2,
    read: () => [['stock']],
    write: { stock: { prefix: ['stock'], allow: () => true } },
  })
  await cluster.run(world.serve(host, open))
  await cluster.run(world.serve(room, open))
  world.leave(room)
  const stock = ['stock', 'lamp']
  const put = async (db: typeof own | typeof there, count: number) => (await cluster.run(db.put(stock, count))).version
  let [here, other] = [await put(own, 1), await put(there, 100)]
  while (here !== other) {
    if (here < other) here = await put(own, 1)
    else other = await put(there, 100)
  }
  const { db } = await cluster.run(world.guest())
  const tx = await cluster.run(db.begin({ timeoutMs: 60_000 }))
  const count = (await cluster.run(tx.get(stock))) as number
  tx.put(stock, count + 1)
  await host.join({ onConflict: 'discard-local' })
  await cluster.advance(5000)
  const committed = await cluster.run(tx.commit()).then(
    () => 'committed',
    error => error.code,
  )
  expect([committed, await cluster.run(there.get(stock))]).toEqual(['CONFLICT', 100])
})
