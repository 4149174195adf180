/** Peers that give up their data for a room: what they remember must not be taken for its data. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { Mutator } from '../../../src/api/types.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'

test('a transaction that has read the old data is not committed in the room, where versions mean other data', async () => {
  const cluster = simulate('discard')
  const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const late = cluster.peer('late')
  const db = await late.open()
  const versions = [host.db, db].map((one, i) => one.put('config', i))
  const [there, here] = await cluster.run(Promise.all(versions))
  expect(there).toEqual(here)
  const transactions = [await db.begin(), await db.begin(), await db.begin()] as const
  for (const tx of transactions) tx.put('copy', await cluster.run(tx.get('config')))
  const other = await db.begin()
  other.put('title', (await cluster.run(other.get('title'))) ?? 'Standup')
  await late.join({ onConflict: 'discard-local' })
  const [one, two, three] = transactions
  three.in(db.space('room')).put('copy', 1)
  for (const end of [one.commit(), two.prepare(), three.commit()])
    await expect(cluster.run<unknown>(end)).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
  expect(await cluster.run(db.get('copy'))).toBeUndefined()
  // What it did not find is still absent.
  await cluster.run(other.commit())
  expect(await cluster.run(host.db.get('title'))).toBe('Standup')
})

test('a transaction that goes on in the room is not taken for one that has read there', async () => {
  const cluster = simulate('goes on')
  const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const late = cluster.peer('late')
  const db = await late.open()
  const [there, here] = await cluster.run(Promise.all([host.db, db].map((one, i) => one.put('config', i))))
  expect(there).toEqual(here)
  const room = db.space('room')
  const [reads, prepares, looks] = [await db.begin(), await db.begin(), await db.begin()] as const
  for (const tx of [reads, prepares, looks]) expect(await cluster.run(tx.get('config'))).toBe(1)
  expect(await cluster.run(looks.in(room).get('config'))).toBeUndefined()
  await late.join({ onConflict: 'discard-local' })
  prepares.in(room).put('copy', 1)
  for (const end of [reads.get('title'), prepares.prepare(), looks.commit()])
    await expect(cluster.run<unknown>(end)).rejects.toMatchObject({ code: 'CONFLICT', retryable: true })
})

test('a space that is being dropped goes with the old data, and not the space of that name in the room', async () => {
  /** Drops the space after `dropMs` of the join. Returns how long the peer had its old data. */
  const run = async (dropMs: number): Promise<number> => {
    const cluster = simulate('drop')
    const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
    const late = cluster.peer('late')
    const db = await late.open()
    for (const [i, one] of [host.db, db].entries()) {
      await cluster.run(one.put('n', i))
      await cluster.run(one.space('lists').put('n', i))
    }
    const { clusterId } = db.cluster.status()
    const joined = late.enter({ onConflict: 'discard-local' })
    let ms = 0
    let dropped: Promise<void> | undefined
    for (; db.cluster.status().clusterId === clusterId; ms++) {
      if (ms === dropMs) dropped = db.space('lists').drop()
      await cluster.advance(1)
    }
    await cluster.run(Promise.all([joined, dropped]))
    expect([ms - dropMs, await cluster.run(db.space('lists').get('n'))]).toEqual([ms - dropMs, 0])
    return ms
  }
  const oldMs = await run(-1)
  for (const beforeMs of [1, 2, 3]) await run(oldMs - beforeMs)
})

test('a commit in two spaces takes effect in neither if its peer gives up its data for another room', async () => {
  for (const seed of [11, 12]) {
    const cluster = simulate(`discard ${seed}`)
    const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
    await cluster.run(host.db.put('there', 1))
    const late = cluster.peer('late')
    const db = await late.open()
    const room = db.space('room')
    await cluster.run(room.put('n', 0))
    let isIn = false
    const write = async () => {
      for (let i = 0; !isIn; i++) {
        const committing = db.transaction(async tx => {
          for (const part of [tx, tx.in(room)]) part.put(['k', i], i)
        })
        // A commit whose space is dropped under it is aborted, and says so.
        await committing.catch(error => expect(error).toMatchObject({ retryable: true, maybeCommitted: false }))
      }
    }
    const join = async () => {
      await late.enter({ onConflict: 'discard-local' })
      isIn = true
    }
    await cluster.run(Promise.all([write(), join()]))
    const found = [db, room].map(space => space.scan({ prefix: 'k' }).toArray())
    const [own, other] = await cluster.run(Promise.all(found))
    expect(own!.map(({ key }) => key)).toEqual(other!.map(({ key }) => key))
  }
})

test('a transaction that creates a space while its peer joins a room writes in no other space there', async () => {
  let commits = 0
  /** Begins to commit after `commitMs` of the join. Returns how long the peer had its old data. */
  const run = async (commitMs: number): Promise<number> => {
    const cluster = simulate('new space')
    const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
    const late = cluster.peer('late')
    const db = await late.open()
    // Both are the first space of their database.
    await cluster.run(host.db.space('theirs').put('n', 0))
    await cluster.run(db.space('own').put('n', 0))
    const { clusterId } = db.cluster.status()
    const joined = late.enter({ onConflict: 'discard-local' })
    let ms = 0
    const commit = async (): Promise<boolean> => {
      try {
        await db.transaction(async tx => {
          for (const name of ['own', 'new']) tx.in(db.space(name)).put('k', 1)
        })
        return true
      } catch (error) {
        // The space was created in time, and the commit went with the old data.
        expect(error).toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
        return false
      }
    }
    let committed: Promise<boolean> | undefined
    for (; db.cluster.status().clusterId === clusterId; ms++) {
      if (ms === commitMs) committed = commit()
      await cluster.advance(1)
    }
    const [, isCommitted] = await cluster.run(Promise.all([joined, committed]))
    if (isCommitted) commits++
    const found = ['theirs', 'own', 'new'].map(name => host.db.space(name).get('k'))
    expect(await cluster.run(Promise.all(found))).toEqual([
      undefined,
      ...(isCommitted ? [1, 1] : [undefined, undefined]),
    ])
    return ms
  }
  const oldMs = await run(-1)
  for (const beforeMs of [1, 3]) await run(oldMs - beforeMs)
  expect(commits).toBeGreaterThan(0)
})

const one = { schema: z.object({ id: z.string(), value: z.string() }), key: 'id' } as const

/** A room with one member, and a peer with data of its own. */
async function two() {
  const cluster = simulate('two databases')
  const [host, late] = ['host', 'late'].map(name => cluster.peer(name, { collections: { settings: one, todos: one } }))
  const db = await host!.open()
  await host!.join()
  return { cluster, late: late!, db, own: await late!.open() }
}

test('a live result shows the documents of the room, also if they have the versions of former ones', async () => {
  const { cluster, late, db, own } = await two()
  const put = (value: string) => ({ id: 'main', value })
  const there = await cluster.run(db.collections.settings.put(put('room')))
  const here = await cluster.run(own.collections.settings.put(put('own')))
  expect(here.version).toBe(there.version)
  const live = own.collections.settings.live()
  const end = live.subscribe(() => {})
  await cluster.advance(100)
  expect(live.current).toEqual([put('own')])
  await late.join({ onConflict: 'discard-local' })
  await cluster.advance(1000)
  expect(live.current).toEqual([put('room')])
  end()
})

test('a collection is found in the room, also if another one had its place and version before', async () => {
  const { cluster, late, db, own } = await two()
  await cluster.run(db.collections.settings.put({ id: 'main', value: 'room' }))
  await cluster.run(own.collections.todos.put({ id: 'main', value: 'own' }))
  expect(await cluster.run(own.collections.todos.count())).toBe(1)
  await late.join({ onConflict: 'discard-local' })
  expect(await cluster.run(own.collections.todos.get('main'))).toBeUndefined()
  await cluster.run(own.collections.todos.put({ id: 'new', value: 'todo' }))
  expect(await cluster.run(db.collections.settings.find())).toEqual([{ id: 'main', value: 'room' }])
  expect(await cluster.run(db.collections.todos.find())).toEqual([{ id: 'new', value: 'todo' }])
})

test('an update that was planned on the old data is planned again in the room', async () => {
  const { cluster, late, db, own } = await two()
  const put = (value: string) => ({ id: 'main', value })
  const there = await cluster.run(db.collections.settings.put(put('room')))
  const here = await cluster.run(own.collections.settings.put(put('own')))
  expect(here.version).toBe(there.version)
  let joined: Promise<unknown> | undefined
  const update = own.collections.settings.update('main', async ({ value }) => {
    joined ??= late.enter({ onConflict: 'discard-local' })
    await joined
    return put(`${value}!`)
  })
  await cluster.run(update)
  expect(await cluster.run(db.collections.settings.get('main'))).toEqual(put('room!'))
})

test('a peer that has left its room can join another one, if it may discard its data', async () => {
  const cluster = simulate('two rooms')
  const [a, , mover] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(a.db.put('k', 'first'))
  const other = cluster.peer('other')
  await other.open()
  await other.join({ room: 'second' })
  await cluster.run(mover.db.cluster.leave())
  // The second room has no data yet, and must not wait for the cluster of the first.
  await expect(mover.join({ room: 'second' })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  expect(mover.db.cluster.status().health).toBe('left')
  expect(await cluster.run(mover.db.get('k', { consistency: 'local' }))).toBe('first')
  await cluster.run(other.db.put('k', 'second'))
  await expect(mover.join({ room: 'second' })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  await expect(mover.join({ room: 'third' })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await mover.join({ room: 'second', onConflict: 'discard-local' })
  expect(await cluster.run(mover.db.get('k'))).toBe('second')
  await cluster.run(mover.db.cluster.leave())
  await mover.join({ onConflict: 'discard-local' })
  expect(await cluster.run(mover.db.get('k'))).toBe('first')
})

test('a peer whose first cluster went over into another one can join another room, too', async () => {
  const cluster = simulate('merged')
  const peers = [cluster.peer('a'), cluster.peer('b')] as const
  const other = cluster.peer('other')
  for (const peer of [...peers, other]) await peer.open()
  await other.join({ room: 'second' })
  cluster.partition(['a'], ['b'])
  for (const peer of peers) await peer.join({ bootstrap: true })
  const founded = peers.map(({ db }) => db.cluster.status().clusterId)
  expect(founded[0]).not.toBe(founded[1])
  cluster.heal()
  await cluster.run(peers[0].db.put('k', 'first'))
  await cluster.advance(20_000)
  const { clusterId } = peers[0].db.cluster.status()
  expect(peers[1].db.cluster.status().clusterId).toBe(clusterId)
  const mover = peers[founded[0] === clusterId ? 1 : 0]
  await cluster.run(mover.db.cluster.leave())
  await expect(mover.join({ room: 'second' })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  await mover.join({ room: 'second', onConflict: 'discard-local' })
  expect(mover.db.cluster.status().clusterId).toBe(other.db.cluster.status().clusterId)
})

test('a peer that has left its room without any data needs no leave to discard them', async () => {
  const cluster = simulate('left without data')
  const [, mover] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const other = cluster.peer('other')
  await other.open()
  await other.join({ room: 'second' })
  await cluster.run(other.db.put('k', 'second'))
  await cluster.run(mover.db.cluster.leave())
  await mover.join({ room: 'second' })
  expect(await cluster.run(mover.db.get('k'))).toBe('second')
})

test('members take their data to a new room if all of them move, and are told if some do not', async () => {
  for (const count of [3, 2]) {
    const cluster = simulate('move')
    const peers = await cluster.peers(3)
    await cluster.run(peers[0]!.db.put('k', 'first'))
    const joins: Promise<unknown>[] = []
    for (const peer of peers.slice(0, count)) {
      await cluster.run(peer.db.cluster.leave())
      joins.push(
        peer.enter({ room: 'new' }).then(
          () => peer.db.get('k'),
          error => error.code,
        ),
      )
    }
    const expected = count === 3 ? 'first' : 'NO_QUORUM'
    expect(await cluster.run(Promise.all(joins))).toEqual(joins.map(() => expected))
  }
})

/** A room of three with data, and another room with one member. */
async function twoRooms(seed: string, options: PeerOptions = {}) {
  const cluster = simulate(seed)
  const [a, b] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
  const mover = cluster.peer('mover', options)
  const other = cluster.peer('other')
  for (const peer of [mover, other]) await peer.open()
  await mover.join()
  await other.join({ room: 'second' })
  await cluster.run(a.db.put('k', 'first'))
  await cluster.advance(5000)
  return { cluster, a, b, mover, other }
}

test('a peer that has left its room is answered in another one after a restart, too', async () => {
  const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
  for (const options of [{}, { encryptionKey }]) {
    const { cluster, mover, other } = await twoRooms('left and restarted', options)
    await cluster.run(mover.db.cluster.leave())
    mover.crash()
    await mover.open()
    await expect(mover.join({ room: 'second' })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    expect(mover.db.cluster.status().health).toBe('left')
    await cluster.run(other.db.put('k', 'second'))
    await mover.close()
    await mover.open()
    await mover.join({ room: 'second', onConflict: 'discard-local' })
    expect(await cluster.run(mover.db.get('k'))).toBe('second')
    await cluster.run(mover.db.cluster.leave())
    await mover.close()
    await mover.open()
    await mover.join({ onConflict: 'discard-local' })
    expect(await cluster.run(mover.db.get('k'))).toBe('first')
  }
})

test('a peer that has left its room can return after a restart, whatever Unicode form its name has', async () => {
  const cluster = simulate('returns')
  const [stays, mover] = [cluster.peer('stays'), cluster.peer('mover')]
  for (const peer of [stays, mover]) {
    await peer.open()
    await peer.join({ room: 'caf\u00e9' })
  }
  await cluster.run(stays.db.put('k', 1))
  await cluster.run(mover.db.cluster.leave())
  await cluster.run(stays.db.put('k', 2))
  await mover.close()
  await mover.open()
  await mover.join({ room: 'cafe\u0301' })
  expect(await cluster.run(mover.db.get('k'))).toBe(2)
})

test('a member that was killed is refused in another room, and neither gives up its data nor takes over the room', async () => {
  const { cluster, a, mover, other } = await twoRooms('killed')
  const learner = cluster.peer('learner')
  await learner.open()
  await learner.join()
  for (const peer of [mover, learner]) {
    peer.crash()
    await peer.open()
    for (const onConflict of ['fail', 'discard-local'] as const)
      await expect(peer.join({ room: 'second', onConflict })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    await cluster.run(other.db.put('k', 'second'))
    await peer.join()
    expect(await cluster.run(peer.db.get('k'))).toBe('first')
    expect(peer.db.cluster.status().clusterId).toBe(a.db.cluster.status().clusterId)
  }
})

test('members that restart in a new room go on there, also if a visitor has created it', async () => {
  for (const count of [1, 3]) {
    for (const isCreated of [false, true]) {
      const cluster = simulate(`renamed ${count}`)
      const peers = await cluster.peers(count)
      const visitor = cluster.peer('visitor')
      await visitor.open()
      await visitor.join({ role: 'learner' })
      await cluster.run(peers[0]!.db.put('k', 'first'))
      for (const peer of [visitor, ...peers]) peer.crash()
      const early = cluster.peer('early')
      await early.open()
      if (isCreated) await early.join({ room: 'new' })
      for (const peer of peers) await peer.open()
      await cluster.run(Promise.all(peers.map(peer => peer.enter({ room: 'new' }))))
      if (!isCreated) await early.join({ room: 'new' })
      await visitor.open()
      await visitor.join({ room: 'new' })
      await cluster.advance(10_000)
      for (const { db } of [...peers, visitor, early]) expect(await cluster.run(db.get('k'))).toBe('first')
    }
  }
})

test('a draft waits for the room, and is not committed to the data that its peer discards for it', async () => {
  const put: Mutator<string> = (tx, key) => tx.put(key, 1)
  for (const isOffline of [true, false]) {
    const cluster = simulate('drafts and own data')
    const [host] = (await cluster.peers(2)) as [SimulatedPeer, SimulatedPeer]
    await cluster.run(host.db.put('there', 1))
    const late = cluster.peer('late', { mutators: { put } })
    const db = await late.open()
    await cluster.run(db.put('own', 1))
    if (isOffline) cluster.isolate('late')
    const room = { room: 'simulation', secret: 'hs1_simulationsimulationsimulation' }
    await cluster.run(joinOnOpen(coreOf(late), { ...room, onConflict: 'discard-local' }))
    const { committed } = db.mutate.put('seat')
    if (isOffline) await cluster.advance(2000)
    cluster.heal()
    await cluster.run(committed)
    expect(await cluster.run(host.db.getMany(['seat', 'own']))).toEqual([1, undefined])
  }
})
