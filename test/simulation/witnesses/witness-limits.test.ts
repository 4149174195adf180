/** WIT8: everything on a witness is bounded, and a full room can still shrink. */

import { beforeEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { dayMs } from '../../../src/hosting/witness/limits.ts'
import { collection } from '../../../src/index.ts'
import { appendOf, bareClient, changeAnswers, pointOf, rowsOf, uploadOf, type World } from './witness-wire.ts'
import { via, witnessWorld } from './witness-world.ts'

const mib = 2 ** 20
const quota = { code: 'QUOTA', maybeCommitted: false }
const small = { limits: { roomBytesMax: 200_000 } }
let random = seededRandom(0)
beforeEach(() => {
  random = seededRandom(0)
})
/** They take their full size, also in a compressed log. */
const bytes = (length: number) => randomBytes(random, length)
const range = (length: number) => Array.from({ length }, (_, n) => n)
const stats = (w: World) => w.witness.running!.service.stats()
const storedBytes = (w: World) => w.witness.running!.db.status().storage.bytes

/** How many writes were taken before one was refused. */
async function fill(write: (n: number) => Promise<unknown>): Promise<number> {
  for (let n = 0; n < 2000; n++) {
    try {
      await write(n)
    } catch (error) {
      expect(error).toMatchObject({ code: 'QUOTA' })
      return n
    }
  }
  throw new Error('no write was refused')
}

async function newRoom(w: World, name: string): Promise<SimulatedPeer> {
  const peer = await w.open(name)
  await w.run(peer.db.cluster.share({ via, witness: true }))
  await w.ready(peer)
  return peer
}

async function rooms(w: World) {
  const found = []
  for await (const room of w.witness.running!.service.rooms()) found.push(room)
  return found
}

describe('a full room', () => {
  test('takes deletes of documents with indexes and totals, and then its waiting draft', async () => {
    const w = await witnessWorld('documents', small)
    const schema = z.object({ id: z.number(), tag: z.string(), text: z.string() })
    const totals = { count: { by: ['tag'] }, sum: { by: ['tag'], sum: 'id' } } as const
    const collections = { notes: collection({ schema, key: 'id', indexes: { byTag: { on: ['tag'] } }, totals }) }
    const phone = w.cluster.peer('phone', { collections, offline: true })
    await phone.open()
    const { db } = phone
    await w.run(db.cluster.join(w.link))
    const note = (id: number, length = 1000) => ({ id, tag: `tag ${id}`, text: 'x'.repeat(length) })
    const count = await w.run(fill(id => db.collections.notes.insert(note(id))))
    expect(count).toBeGreaterThan(140)
    await w.run(db.draft.notes.delete(count - 1).committed)
    const draft = db.draft.notes.insert(note(-1, 20_000))
    await w.cluster.advance(60_000)
    expect([db.cluster.status().witness, await w.run(db.collections.notes.get(-1))]).toEqual(['full', undefined])
    await w.run(db.transaction(tx => Promise.all(range(120).map(id => tx.collections.notes.delete(id)))))
    await w.run(draft.committed)
    expect(await w.run(db.collections.notes.count())).toBe(count - 120)
  })

  test.each(['leader', 'follower'])('decides each write of a burst by itself, in order, on a %s', async role => {
    const w = await witnessWorld('burst', small)
    const { db } = role === 'leader' ? w.laptop : await w.join('phone')
    await w.run(db.put('a', bytes(90_000)))
    await w.run(db.put('a', bytes(90_000)))
    await w.run(Promise.all([db.put('a', bytes(100_000)), w.cluster.advance(1).then(() => db.put('a', 'last'))]))
    expect((await w.run(db.get('a'))) === 'last').toBe(true)
    await w.run(fill(n => db.put(n, bytes(4000))))
    const burst = [db.put('x', bytes(20_000)), db.delete(0), db.put('y', bytes(20_000)), db.delete(1)]
    expect(await w.run(Promise.allSettled(burst))).toMatchObject(
      range(4).map(n => (n % 2 === 0 ? { reason: quota } : { status: 'fulfilled' })),
    )
  })

  test('does not upload a snapshot for each write that follows a delete', async () => {
    const w = await witnessWorld('thrash', small)
    const requests = changeAnswers(w.witness, answer => [answer])
    await w.restart()
    const { db } = w.laptop
    await w.run(db.put('large', bytes(150_000)))
    await w.run(fill(n => db.put(n, bytes(1000))))
    await w.run(db.delete(30))
    requests.length = 0
    for (const n of range(30)) await w.run(db.delete(n).then(() => db.put(n, bytes(1000))))
    expect(requests.filter(({ type }) => type === 'upload').length).toBeLessThan(6)
  })

  test('can shrink after writes that both delete and add', async () => {
    const w = await witnessWorld('mixed', small)
    const { db } = w.laptop
    await w.run(db.put('large', bytes(190_000)))
    const absent = { type: 'delete', key: 'absent' } as const
    await w.run(fill(key => db.batch([absent, { type: 'put', key, value: bytes(450) }])))
    await w.run(db.batch(range(70).map(key => ({ type: 'delete', key }))))
    await w.run(db.delete('large'))
    await w.run(db.put('note', bytes(50_000)))
  })

  test('can be emptied after its limit was lowered far below its size', async () => {
    const w = await witnessWorld('lowered')
    const { db } = w.laptop
    const keys = (n: number) => range(50).map(at => [n, at, 'k'.repeat(200)])
    for (const n of range(22)) await w.run(db.batch(keys(n).map(key => ({ type: 'put', key, value: 1 }))))
    await w.restart(undefined, { roomBytesMax: 20_000 })
    await expect(w.run(db.put('x', 1))).rejects.toMatchObject(quota)
    for (const n of range(22)) await w.run(db.batch(keys(n).map(key => ({ type: 'delete', key }))))
    await w.run(db.put('x', 1))
    await w.cluster.advance(2000)
    expect(storedBytes(w)).toBeLessThan(20_000)
  })

  test('keeps its votes while it is too large for a witness', async () => {
    const w = await witnessWorld('too large', { ...small, witness: false })
    const { db } = w.laptop
    await w.run(db.put('large', bytes(300_000)))
    await expect(w.run(db.cluster.setWitness(true))).rejects.toMatchObject({ code: 'QUOTA' })
    await w.run(db.put('more', 1))
    expect([db.cluster.status().witness, stats(w).bytes]).toEqual(['full', 0])
    await w.cluster.advance(60_000)
    await w.run(db.delete('large'))
    await w.run(db.cluster.setWitness(true))
    await w.ready(w.laptop)
  })
})

describe('a full witness', () => {
  test.each([20_000, 300_000])('refuses rooms that race with values of %i bytes, and all go on', async length => {
    const w = await witnessWorld('race', { limits: { totalBytesMax: 700_000 } })
    const peers = [w.laptop, await newRoom(w, 'b'), await newRoom(w, 'c'), await newRoom(w, 'd')]
    await w.join('phone')
    const counts = await w.run(Promise.all(peers.map(({ db }) => fill(n => db.put(n, bytes(length))))))
    expect(stats(w).bytes).toBeGreaterThan(600_000)
    expect(stats(w).bytes).toBeLessThan(800_000)
    for (const [at, { db }] of peers.entries()) expect(await w.run(db.get(counts[at]!))).toBeUndefined()
    await w.cluster.advance(20_000)
    const most = counts.indexOf(Math.max(...counts))
    for (const n of range(counts[most]!)) await w.run(peers[most]!.db.delete(n))
    for (const peer of peers) await w.ready(peer)
    expect([w.errors, w.witness.errors]).toEqual([[], []])
  })

  test.each(['laptop', 'phone'])('elects the %s, whose log has an entry that no longer fits', async name => {
    const w = await witnessWorld('overflow')
    const phone = await w.join('phone')
    w.witness.process.disk.full = true
    w.laptop.db.put('large', bytes(400_000)).catch(() => {})
    await w.cluster.advance(500)
    for (const device of [w.laptop, phone]) device.crash()
    await w.restart(() => w.witness.process.disk.mend(), small.limits)
    const [first, second] = name === 'phone' ? [phone, w.laptop] : [w.laptop, phone]
    for (const device of [first, second]) {
      await device.open()
      expect(await w.run(device.db.getMany(['note', 'large']))).toEqual(['milk', undefined])
    }
  })

  test('acknowledges nothing while its disk is full, and goes on by itself', async () => {
    const w = await witnessWorld('disk')
    await w.run(w.laptop.db.put('note', 'tea'))
    w.witness.process.disk.full = true
    await expect(w.run(w.laptop.db.put('a', bytes(100_000)))).rejects.toMatchObject({ maybeCommitted: true })
    await w.until(w.laptop, { witness: 'unreachable' })
    await w.cluster.advance(60_000)
    expect(stats(w).errors).toBeLessThan(50)
    w.witness.process.disk.full = false
    await w.until(w.laptop, { witness: 'ok', health: 'ok' }, 60_000)
    await w.run(w.laptop.db.put('b', 1))
    w.laptop.crash()
    expect(await w.run((await w.join('phone')).db.get('b'))).toBe(1)
  })

  test('counts a write that has failed and yet taken effect', async () => {
    const w = await witnessWorld('counts')
    const { db } = w.witness.running!
    vi.spyOn(db, 'batch').mockImplementationOnce(ops => db.batch(ops).then(() => Promise.reject(new Error('lost'))))
    await w.run(w.laptop.db.put('a', bytes(100_000)))
    expect(stats(w).bytes).toBeGreaterThan(100_000)
  })
})

describe('admission and erasure', () => {
  test('an address gets only so many new rooms an hour', async () => {
    const w = await witnessWorld('addresses', { limits: { newRoomsPerHourMax: 1 } })
    await (await bareClient(w, 1, 'phone')).ask(...uploadOf(1, 10))
    const phone = await w.open('phone')
    await w.run(phone.db.cluster.share({ via, witness: true }))
    await w.until(phone, { witness: 'refused' })
    await w.run(phone.db.put('alone', 1))
    expect(w.errors).toMatchObject([{ code: 'QUOTA', message: expect.stringContaining('newRoomsPerHourMax') }])
    for (const device of [w.laptop, phone]) device.crash()
    await w.cluster.advance(3_600_000)
    await phone.open()
    await w.ready(phone)
  })

  test('a device that is not allowed is told so, until it is', async () => {
    const w = await witnessWorld('allow')
    w.witness.isAllowed = () => false
    await w.restart()
    await w.until(w.laptop, { witness: 'refused', health: 'no-quorum' })
    await expect(w.run(w.laptop.db.put('a', 1))).rejects.toThrow('does not allow')
    w.laptop.crash()
    await expect(w.join('phone')).rejects.toThrow('does not allow')
    w.witness.isAllowed = () => true
    await w.laptop.open()
    await w.ready(w.laptop)
  })

  test.each(['expired', 'deleted'])('a room that is %s leaves only a tombstone, and can be recovered', async why => {
    const w = await witnessWorld(why, { limits: why === 'expired' ? { expireAfterDays: 0.001 } : {} })
    await w.cluster.advance(200_000)
    expect(stats(w).rooms).toBe(1)
    w.laptop.crash()
    const { name } = (await w.run(rooms(w)))[0]!
    if (why === 'deleted') await w.run(w.witness.running!.service.delete(name))
    await w.cluster.advance(200_000)
    await w.restart()
    expect(await w.run(rooms(w))).toMatchObject([{ state: why, bytes: 0 }])
    expect((await rowsOf(w)).map(({ key }) => key[0])).toEqual(['head', 'witness'])
    await w.laptop.open()
    await w.until(w.laptop, { witness: 'lost' })
    expect(w.errors[0]!.message).toContain(why)
    await w.run(w.laptop.db.cluster.recover({ confirmDataLoss: true }))
    await w.ready(w.laptop)
  })

  test.each(['a week', 'the operator', 'a lack of space'])('%s ends an unfinished upload', async end => {
    const w = await witnessWorld(end, { witness: false, limits: { totalBytesMax: 500_000 } })
    w.laptop.crash()
    const client = await bareClient(w, 1)
    const upload = uploadOf(1, 400_000)
    await client.ask(...upload.slice(0, 3))
    const { name } = (await w.run(rooms(w)))[0]!
    if (end === 'the operator') expect(await w.run(w.witness.running!.service.delete(name))).toBe(true)
    else if (end === 'a week') w.witness.crash()
    else await (await bareClient(w, 2)).ask(...uploadOf(1, 200_000)).then(() => client.ask(...upload.slice(3)))
    await w.cluster.advance(end === 'a week' ? 8 * dayMs : 0)
    await w.restart()
    await w.cluster.advance(1000)
    expect((await rowsOf(w)).filter(({ key }) => key[1] === name).length).toBe(0)
  })
})

describe('a client that ignores the limits', () => {
  test('gains nothing by many small rooms', async () => {
    const w = await witnessWorld('many', { limits: { totalBytesMax: mib } })
    for (const room of range(50)) await (await bareClient(w, room)).ask(...uploadOf(1, 10).slice(0, 1 + (room % 2)))
    expect(storedBytes(w)).toBeLessThan(mib)
  })

  test('gains nothing by turning its reserve into snapshots', async () => {
    const w = await witnessWorld('ratchet', small)
    await (await bareClient(w, 1)).ask(...uploadOf(1, 10))
    for (const round of range(8)) {
      const client = await bareClient(w, 1)
      const { last, base, snapshotBytes, entryBytes } = client.log()!
      await client.ask(...uploadOf(2 + round, snapshotBytes + entryBytes, round % 2 ? base.index + 1 : last.index))
      for (const n of range(5)) await client.ask(appendOf(last.index + 25 * n, Array(25).fill(bytes(1900))))
    }
    expect(storedBytes(w)).toBeGreaterThan(200_000)
    expect(storedBytes(w)).toBeLessThan(650_000)
  })

  test('cannot leave garbage faster than it is deleted', async () => {
    const w = await witnessWorld('garbage', { limits: { roomBytesMax: 300_000 } })
    const client = await bareClient(w, 1)
    const { db } = w.witness.running!
    for (const n of range(4))
      for (const request of [...uploadOf(n, 10, 1 + 4000 * n), appendOf(1 + 4000 * n, Array(4000).fill(bytes(0)))])
        client.channel.send(request)
    for (const _ of range(400))
      await w.cluster.advance(5).then(() => expect(db.status().storage.keys).toBeLessThan(8100))
    expect(client.log()!.last.index).toBe(16_001)
  })

  test('is cut off when it floods, or leaves large answers unread', async () => {
    const w = await witnessWorld('memory')
    const writer = await bareClient(w, 1)
    await writer.ask(...uploadOf(1, 10), appendOf(1, [bytes(8 * mib)]))
    const pull = { type: 'pull', serial: 1, commit: pointOf(1), after: pointOf(1), wantsEntries: true } as const
    const readers = []
    for (const _ of range(14)) {
      const reader = await bareClient(w, 1)
      reader.flow.readableBytes = 7.9 * mib
      await reader.ask(pull)
      readers.push(reader)
    }
    expect(readers.filter(({ channel }) => channel.isOpen).length).toBeLessThan(12)
    for (const { channel } of readers) channel.close('done')
    for (const _ of range(10_000)) writer.channel.send({ type: 'pong', isLeading: false })
    expect(writer.channel.isOpen).toBe(false)
    await w.run(w.laptop.db.put('unharmed', 1))
  })
})

test('the largest value and the largest batch reach a new device', async () => {
  const w = await witnessWorld('largest')
  await w.run(w.laptop.db.put(0, bytes(16 * mib - 16).fill(0, -1)))
  await w.cluster.advance(30_000)
  await w.run(w.laptop.db.batch([1, 2].map(key => ({ type: 'put', key, value: bytes(10 * mib - 64).fill(key, -1) }))))
  w.laptop.crash()
  const { db } = await w.join('phone')
  for (const key of range(3)) expect((await w.run(db.get<Uint8Array>(key)))!.at(-1)).toBe(key)
  expect([w.errors, w.witness.errors]).toEqual([[], []])
})

test('WIT8 an import near the limit ends, or changes nothing', async () => {
  const w = await witnessWorld('own file', { limits: { roomBytesMax: 100_000 } })
  const notes = collection({ schema: z.object({ id: z.number() }), key: 'id' })
  const db = await w.cluster.peer('phone', { collections: { notes } }).open()
  await w.run(db.cluster.join(w.link))
  const insert = (n: number) =>
    db.transaction(tx => Promise.all(range(200).map(id => tx.collections.notes.insert({ id: 200 * n + id }))))
  for (let n = 0; ; n++) {
    await w.run(insert(n))
    const error = await w.run(db.import(db.export({ format: 'jsonl' }), { replace: true })).catch(error => error)
    expect(await w.run(db.collections.notes.count())).toBe(200 * (n + 1))
    if (error !== undefined) return expect(error).toMatchObject({ code: 'QUOTA' })
  }
})

test('an import that has deleted the data and then stopped leaves no empty export', async () => {
  const w = await witnessWorld('stopped import')
  const { db } = w.laptop
  const other = (await w.open('other')).db
  // More than one commit takes.
  for (const n of range(2)) await w.run(other.batch(range(5001).map(id => ({ type: 'put', key: [n, id], value: 1 }))))
  db.import(other.export(), { replace: true }).catch(() => {})
  const local = { consistency: 'local' } as const
  while (await w.run(db.get('note', { ...local, timeoutMs: 1 }).catch(() => undefined))) await w.cluster.advance(1)
  w.witness.crash()
  await expect(w.run(db.export(local).getReader().read())).rejects.toMatchObject({ code: 'TIMEOUT' })
})
