/** The bytes on the line of a device, with a witness and between peers. */
import { describe, expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import type { ClusterStatus } from '../../../src/api/types.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { listParts } from '../../../src/engine/raft-group/part-rows.ts'
import { budget, collections } from '../../bench/traffic/budget.ts'
import { deviceOf, runStory } from '../../bench/traffic/story.ts'
import { via, type WorldOptions, witnessWorld } from '../witnesses/witness-world.ts'

const photoOf = (bytes: number, seed = 'photo') => randomBytes(seededRandom(seed), bytes)
const captioned = (photo: Uint8Array, keys: number) => ({ text: 'x'.repeat(keys), photo })
const local = { consistency: 'local' } as const
const slow = { roundTripMs: 300, bytesPerMs: 30 }

async function world(seed: string, options: WorldOptions) {
  const w = await witnessWorld(seed, options)
  const names = ['laptop', 'phone', 'tablet']
  for (const name of names) w.cluster.world.network.shape(name, { roundTripMs: 20 })
  const bytesOf = (name: string): number => w.cluster.world.network.bytesOn(name)
  return {
    ...w,
    bytesOf,
    async join(name: string, compress?: boolean): Promise<SimulatedPeer> {
      const peer = await w.open(name)
      await w.run(peer.db.cluster.join(w.link, { role: options.witness ? 'auto' : 'learner', compress }))
      await w.until(peer, { health: 'ok' })
      await w.cluster.advance(1000)
      return peer
    },
    async cost({ name }: SimulatedPeer, work: () => Promise<unknown>): Promise<number> {
      const before = bytesOf(name)
      await work()
      await w.cluster.advance(2000)
      return bytesOf(name) - before
    },
    partsOn: (peer: SimulatedPeer) =>
      w.run(new Promise(resolve => insideOf(peer)!.clients.read(local, 10_000, listParts, resolve))),
  }
}

const rooms = [
  { room: 'with a witness alone', witness: true, isLed: false },
  { room: 'with a witness, beside a leader', witness: true, isLed: true },
  { room: 'of two peers', witness: false, isLed: true },
]

describe.each(rooms)('in a room $room', ({ room, witness, isLed }) => {
  test('a budget app sends its changes, and not its data', async () => {
    const w = await world(room, { witness, collections, offline: true })
    if (!isLed) await w.laptop.close()
    async function open(name: string) {
      const peer = await w.join(name === 'laptop' ? 'tablet' : name)
      return { ...deviceOf(peer.db as never, w.run), close: () => peer.close() }
    }
    const bytes = () => w.bytesOf('phone') + w.bytesOf('tablet')
    const traffic = await runStory({ open, bytes, sleep: ms => w.cluster.advance(ms) }, 1000)
    // A leader sends a write back. It has no older version of what a follower has missed.
    const kB = isLed ? [560, 290, 80, 75, 75, witness ? 50 : 480] : [280, 280, 35, 40, 40, 40]
    expect(Object.entries(traffic).filter(([, bytes], at) => bytes > 1000 * kB[at]!)).toEqual([])
    expect(w.errors).toEqual([])
  })

  test('a photo goes up and comes down in spells of 20 seconds, with its progress', async () => {
    const w = await world(room, { witness })
    const [phone, tablet] = [await w.join('phone'), await w.join('tablet')]
    await tablet.close()
    await phone.close()
    if (!isLed) await w.laptop.close()
    const photo = photoOf(1_500_000)
    async function spells(peer: SimulatedPeer, way: 'up' | 'down'): Promise<void> {
      const seen: NonNullable<ClusterStatus['transfers']>['up'][] = []
      const before = w.bytesOf(peer.name)
      // A link that moves to WebRTC sends again what the relay still has, up to 512 KiB (MOVE1).
      const copies = !witness && way === 'down' ? 2 : 1
      w.cluster.shape(peer.name, slow)
      for (let spell = 1; ; spell++) {
        expect(spell).toBeLessThan(6 * copies)
        await peer.open()
        peer.db.cluster.subscribe(({ transfers }) => transfers?.[way] && seen.push(transfers[way]))
        if (way === 'up') await w.until(peer, { health: 'ok' })
        // The caption shifts the photo within the write.
        if (way === 'up') peer.db.put('photo', captioned(photo, spell)).catch(String)
        await w.cluster.advance(20_000)
        const found = await w.run(peer.db.get<{ photo: Uint8Array }>('photo', local))
        if (found !== undefined) break
        peer.crash()
      }
      await w.cluster.advance(5000)
      expect(await w.run(peer.db.get('photo'))).toMatchObject({ photo })
      expect(w.bytesOf(peer.name) - before).toBeLessThan(1.5 * copies * photo.length)
      expect(new Set(seen.map(one => one!.done)).size).toBeGreaterThan(3)
      expect(seen.filter(one => one!.done > one!.total || one!.total > 1.2 * photo.length)).toEqual([])
      expect(peer.db.cluster.status().transfers).toBeUndefined()
      await peer.close()
    }
    await spells(phone, 'up')
    await spells(tablet, 'down')
    expect(w.errors).toEqual([])
  })

  test('PACK3, WIT9: writes that are not awaited keep their order, also around failed ones', async () => {
    const w = await world(room, { witness, cacheBytes: 1024 * 1024 })
    const phone = await w.join('phone')
    if (!isLed) await w.laptop.close()
    await w.run(phone.db.put('note', 'tea'))
    const { db } = phone
    const photo = photoOf(600_000)
    let versions: string[] = []
    const cost = await w.cost(phone, async () => {
      const writes = Array.from({ length: 12 }, (_, keys) => [
        db.put('photo', captioned(photo, keys), keys % 4 === 2 ? { ifVersion: null } : {}),
        db.put('note', keys),
      ])
      const results = await w.run(Promise.allSettled(writes.flat()))
      versions = results.flatMap(one => (one.status === 'fulfilled' ? one.value.version : []))
    })
    expect([versions.length, versions]).toEqual([21, versions.toSorted()])
    expect(cost).toBeLessThan(1.1 * photo.length)
    await phone.close()
    const tablet = await w.join('tablet')
    expect(await w.run(tablet.db.getMany(['photo', 'note']))).toEqual([captioned(photo, 11), 11])
    expect([await w.partsOn(tablet), w.errors]).toEqual([[], []])
  })

  test('compress: false sends whole values, also after a restart', async () => {
    const w = await world(room, { witness })
    const phone = await w.join('phone', false)
    if (!isLed) await w.laptop.close()
    await phone.close()
    await phone.open()
    await w.until(phone, { health: 'ok' })
    const cost = await w.cost(phone, () => w.run(phone.db.put('long', 'a'.repeat(100_000))))
    expect(cost).toBeGreaterThan(isLed ? 200_000 : 100_000)
  })
})

test('PACK1: a leader that lacks the base of a delta gets the writes again, in order', async () => {
  const w = await world('missed', { witness: false })
  const phone = await w.join('phone')
  const { text } = budget().long
  await w.run(phone.db.put('long', text))
  await w.laptop.close()
  await w.laptop.open()
  await w.until(phone, { health: 'ok' })
  await w.run(phone.db.put('note', 'tea'))
  await w.cluster.advance(2000)
  const writes = [w.laptop.db.put('long', 'short'), phone.db.put('long', `${text}!`)]
  await w.cluster.advance(1)
  await w.run(Promise.all([...writes, phone.db.put('long', 'last')]))
  expect([await w.run(phone.db.get('long')), w.errors]).toEqual(['last', []])
})

test('a photo needs its space on the witness once, and one that cannot fit is not sent', async () => {
  const w = await world('quota', { witness: true, limits: { roomBytesMax: 1_200_000 } })
  const { laptop } = w
  await w.run(laptop.db.put('first', photoOf(900_000)))
  const refused = () =>
    expect(w.run(laptop.db.put('second', photoOf(900_000, 'b')))).rejects.toMatchObject({ code: 'QUOTA' })
  expect(await w.cost(laptop, refused)).toBeLessThan(5000)
})

test('the parts of an upload that was given up make way in a full room', async () => {
  const w = await world('given up', { witness: true, limits: { roomBytesMax: 1_200_000 } })
  const { laptop } = w
  w.cluster.shape('laptop', slow)
  const late = laptop.db.put('first', photoOf(900_000), { timeoutMs: 10_000 })
  await expect(w.run(late)).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: false })
  w.cluster.shape('laptop', {})
  await w.cluster.advance(120_000)
  expect(await w.partsOn(laptop)).not.toEqual([])
  const put = () => w.run(laptop.db.put('second', photoOf(1_000_000, 'b')))
  await expect(put()).rejects.toMatchObject({ code: 'QUOTA' })
  await w.cluster.advance(15_000)
  await put()
  expect(await w.partsOn(laptop)).toEqual([])
})

test('only a room that share creates with its witness is compressed, until the app asks', async () => {
  const w = await world('levels', { witness: false })
  const levelAfter = async ({ db }: SimulatedPeer, compress?: boolean) => {
    await w.run(db.cluster.share({ via, witness: true, compress }))
    await w.cluster.advance(5000)
    return db.cluster.status().level
  }
  expect([await levelAfter(w.laptop), await levelAfter(w.laptop, true)]).toEqual([3, 4])
  expect([await levelAfter(await w.open('a')), await levelAfter(await w.open('b'), false)]).toEqual([4, 3])
})

test('the staged file of an import that was killed makes way in a full room', async () => {
  const w = await world('staged', { witness: true, limits: { roomBytesMax: 3_000_000 } })
  const { laptop } = w
  const source = await w.open('source')
  for (let n = 0; n < 12; n++) await w.run(source.db.put(n, photoOf(200_000, `${n}`)))
  await w.run(source.db.batch(Array.from({ length: 10_000 }, (_, n) => ({ type: 'put', key: [-1, n], value: 0 }))))
  w.cluster.shape('laptop', { bytesPerMs: 200 })
  laptop.db.import(source.db.export(), { replace: true }).catch(String)
  for (let n = 0; n < 300 && laptop.db.status().storage.bytes < 1_900_000; n++) await w.cluster.advance(100)
  laptop.crash()
  await laptop.open()
  const put = () => w.run(laptop.db.put('photo', photoOf(2_500_000)))
  await expect(put()).rejects.toMatchObject({ code: 'QUOTA' })
  await w.cluster.advance(150_000)
  await put()
  expect(await w.run(laptop.db.get('note'))).toBe('milk')
})
