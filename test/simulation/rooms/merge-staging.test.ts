/** A merge whose staged copy is large, slow, damaged, or not added to the room. */
import { expect, test, vi } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'

const ids = Array.from({ length: 250 }, (_, n) => n)

async function devices() {
  const cluster = simulate('staging')
  const errors: string[] = []
  const laptop = cluster.peer('laptop')
  const phone = cluster.peer('phone', {
    onEvent: event => void (event.type === 'error' && errors.push(`${event.error.code} ${event.error.message}`)),
  })
  for (const peer of [laptop, phone]) await peer.open()
  await cluster.run(laptop.db.put('room', 1))
  await cluster.run(
    phone.db.transaction(tx => {
      for (const id of ids) tx.put(['own', id], id)
    }),
  )
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  const { disk } = cluster.world.process('phone')
  const join = () => phone.db.cluster.join(link, { onConflict: 'merge' })
  return {
    ...{ cluster, laptop, phone, disk, errors, join },
    async mergeUntil(state: 'waiting' | 'adding') {
      join().catch(() => {})
      for (const endMs = cluster.nowMs + 10_000; phone.db.cluster.status().merge !== state; await cluster.advance(1))
        if (cluster.nowMs > endMs) expect.fail(`the merge is never ${state}`)
    },
    merged: async () => (await cluster.run(laptop.db.scan({ prefix: 'own' }).toArray())).map(({ value }) => value),
  }
}

test('a staged copy of several megabytes is merged whole', async () => {
  const { cluster, laptop, phone, join, merged } = await devices()
  const text = 'x'.repeat(750_000)
  for (const key of 'abc') await cluster.run(phone.db.put(key, text))
  await cluster.run(join())
  expect((await cluster.run(laptop.db.getMany([...'abc']))).map(value => value === text)).toEqual([true, true, true])
  expect(await merged()).toEqual(ids)
})

test('STAGE1 a write that times out behind the staged copy never takes effect', async () => {
  const { cluster, laptop, phone, disk, mergeUntil, merged } = await devices()
  disk.slowSyncMs = 500
  await mergeUntil('waiting')
  await expect(cluster.run(phone.db.put('late', 1, { timeoutMs: 10 }))).rejects.toMatchObject({
    code: 'TIMEOUT',
    retryable: true,
    maybeCommitted: false,
  })
  disk.mend()
  await cluster.advance(10_000)
  expect([await merged(), await cluster.run(laptop.db.get('late'))]).toEqual([ids, undefined])
})

test.each([
  ['during the merge', /^CORRUPT .*is damaged at offset/],
  ['at a start', /^CORRUPT .*only the part before the damage/],
])('damage that is found %s is reported, and the part before it is merged', async (when, error) => {
  const { cluster, phone, disk, errors, mergeUntil, merged } = await devices()
  await mergeUntil('adding')
  const { name, end } = disk.contents().find(({ name }) => name.startsWith('merge'))!
  disk.rot(name, end >> 1, 0)
  if (when === 'at a start') {
    phone.crash()
    await phone.open()
  }
  await cluster.advance(5000)
  expect(errors).toContainEqual(expect.stringMatching(error))
  const found = await merged()
  expect(found.length).toBeGreaterThan(0)
  expect([found, phone.db.cluster.status().merge]).toEqual([ids.slice(0, found.length), undefined])
})

test('STAGE7 live results go over to the room if the staged copy stalls despite a quorum', async () => {
  const { cluster, phone, mergeUntil, merged } = await devices()
  vi.spyOn(coreOf(phone), 'write').mockReturnValue(new Promise(() => {}))
  await mergeUntil('adding')
  const shown = async (key: string | [string, number]) => {
    const live = phone.db.live([`${key}`], state => state.get(key))
    live.subscribe(() => {})
    await cluster.advance(1000)
    return live
  }
  const [room, own] = [await shown('room'), await shown(['own', 7])]
  expect([room.current, own.current]).toEqual([undefined, 7])
  await cluster.advance(35_000)
  expect(room.current).toBe(1)
  phone.crash()
  await phone.open()
  await cluster.advance(10_000)
  expect(await merged()).toEqual(ids)
})
