/** Deleted data cost no space and no traffic, and a full room takes what makes it smaller. */
import { describe, expect, test } from 'vitest'
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { changeAnswers } from './witness-wire.ts'
import { witnessWorld } from './witness-world.ts'

const photo = (name: unknown, length = 50_000) => randomBytes(seededRandom(`${name}`), length)
const range = (length: number) => Array.from({ length }, (_, n) => n)

function entriesOn(peer: SimulatedPeer): number {
  const { firstIndex, applied } = insideOf(peer)!.replica!.status()
  return applied - firstIndex + 1
}

describe.each([true, false])('compact, with witness: %s', witness => {
  async function world() {
    const w = await witnessWorld('compact', { witness })
    const phone = await w.open('phone')
    await w.run(phone.db.cluster.join(w.link, { role: witness ? 'auto' : 'learner' }))
    const write = async (): Promise<void> => {
      for (const n of range(20)) await w.run(w.laptop.db.put(n, n))
      await w.cluster.advance(20_000)
    }
    return { ...w, phone, write }
  }

  test('drops the log on the leader and on a follower', async () => {
    const { laptop, phone, run, write } = await world()
    await write()
    for (const peer of [laptop, phone]) await run(peer.db.compact())
    expect([laptop, phone].map(entriesOn)).toEqual([0, 0])
  })

  test('keeps what a slow watch needs, and a device that was away catches up', async () => {
    const { laptop, phone, run, write, ...w } = await world()
    await phone.close()
    const watch = laptop.db.watch({})
    await write()
    await run(laptop.db.compact())
    expect(entriesOn(laptop)).toBeGreaterThanOrEqual(20)
    for (const n of range(20)) expect((await run(watch.next())).value).toMatchObject({ events: [{ value: n }] })
    await run(watch.return!())
    await run(laptop.db.compact())
    expect(entriesOn(laptop)).toBe(0)
    await phone.open()
    await w.until(phone, { health: 'ok' })
    expect([await run(phone.db.get(19)), w.errors]).toEqual([19, []])
  })
})

describe('while deletions go on, a snapshot for the witness', () => {
  async function world(roomBytesMax: number) {
    const w = await witnessWorld('deletions', { limits: { roomBytesMax } })
    const requests = changeAnswers(w.witness, answer => [answer])
    await w.restart()
    for (const n of range(60)) await w.run(w.laptop.db.put(n, photo(n)))
    await w.cluster.advance(10_000)
    requests.length = 0
    async function remove(keys: readonly number[], pauseMs: number): Promise<void> {
      for (const key of keys) await w.run(w.laptop.db.delete(key)).then(() => w.cluster.advance(pauseMs))
    }
    const uploads = () => requests.filter(({ type }) => type === 'upload').length
    return { ...w, remove, uploads, storedBytes: () => w.witness.running!.service.stats().bytes }
  }

  test('waits until they have ended', async () => {
    const w = await world(100_000_000)
    await w.remove(range(56), 200)
    expect(w.uploads()).toBe(0)
    await w.cluster.advance(7000)
    expect(w.uploads()).toBeGreaterThan(0)
    expect(w.storedBytes()).toBeLessThan(400_000)
  })

  test('waits for 30 seconds at most', async () => {
    const w = await world(100_000_000)
    await w.remove(range(50), 2000)
    expect(w.uploads()).toBeGreaterThan(0)
  })

  test('does not wait if space is short', async () => {
    const w = await world(3_200_000)
    await w.remove(range(20), 200)
    expect(w.uploads()).toBeGreaterThan(0)
  })
})

describe.each(['leader', 'follower'])('a room that is over its limit, on a %s', role => {
  async function world() {
    const w = await witnessWorld('shrinking')
    const { db } = role === 'leader' ? w.laptop : await w.join('phone')
    for (const n of range(8)) await w.run(db.put(n, { text: 'x'.repeat(1000), photo: photo(n) }))
    await w.run(
      db.put(
        'album',
        range(4).map(n => photo(`album ${n}`)),
      ),
    )
    await w.restart(undefined, { roomBytesMax: 100_000 })
    await expect(w.run(db.put('new', photo('new')))).rejects.toMatchObject({ code: 'QUOTA' })
    return { ...w, db }
  }

  test('takes the writes that make it smaller, and no others', async () => {
    const { db, run } = await world()
    const writes = [
      db.put(0, { text: 'x'.repeat(1000) }),
      db.put(1, { text: 'x'.repeat(1001), photo: photo(1) }),
      db.put(2, { photo: photo('thumbnail', 5000) }),
      db.batch([
        { type: 'delete', key: 3 },
        { type: 'put', key: 'archive', value: photo('archive', 5000) },
      ]),
      db.put('small', 1),
    ]
    const codes = await run(Promise.all(writes.map(write => write.then(Boolean, error => error.code))))
    expect(codes).toEqual([true, 'QUOTA', true, true, 'QUOTA'])
  })

  test('takes a value that is larger than its reserve, if only a part was removed', async () => {
    const { db, run, errors } = await world()
    await run(
      db.put(
        'album',
        [0, 2, 3].map(n => photo(`album ${n}`)),
      ),
    )
    expect([await run(db.get('album')), errors]).toMatchObject([{ length: 3 }, []])
  })
})
