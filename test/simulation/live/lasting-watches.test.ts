/** WATCH5: the watch of an app goes on when another peer replaces its own. */
import { describe, expect, test } from 'vitest'
import type { Database, WatchBatch } from '../../../src/api/types.ts'
import { browserWith, room } from '../tabs/shared-tabs-setup.ts'
import { witnessWorld } from '../witnesses/witness-world.ts'

/** Keeps a copy of the watched keys, as the manual advises. */
function mirror(db: Pick<Database, 'scan'>, watch: AsyncIterable<WatchBatch<unknown>>) {
  const seen = { keys: new Set<string>(), resyncs: 0, wasEmpty: false, end: undefined as string | undefined }
  async function follow(): Promise<void> {
    for await (const { resync, events } of watch) {
      if (resync) {
        seen.resyncs++
        seen.keys = new Set((await db.scan({}, { consistency: 'local' }).toArray()).map(({ key }) => `${key}`))
        seen.wasEmpty ||= seen.keys.size === 0
      }
      for (const { key } of events) seen.keys.add(`${key}`)
    }
  }
  follow().catch(error => {
    seen.end = error.code
  })
  return seen
}

function expectWhole(seen: ReturnType<typeof mirror>, keys: readonly string[]): void {
  expect(seen).toMatchObject({ keys: new Set(keys), wasEmpty: false, end: undefined })
  expect(seen.resyncs).toBeGreaterThan(0)
}

describe.each([true, false])('with witness: %s', witness => {
  test('watches follow a move, on the mover and after a join, and end with the database', async () => {
    const { laptop, run, ...w } = await witnessWorld('move', { witness })
    const phone = await w.join('phone')
    await w.cluster.advance(15_000)
    const all = [laptop, phone].map(({ db }) => mirror(db, db.watch({})))
    const link = await run(laptop.db.cluster.move())
    await run(laptop.db.put('before', 1))
    await run(phone.db.cluster.join(link))
    await w.cluster.advance(2000)
    await run(laptop.db.put('after', 1))
    await w.cluster.advance(2000)
    expectWhole(all[1]!, ['note', 'before', 'after'])
    expect(all[0]).toMatchObject({ end: undefined, wasEmpty: false })
    expect(all[0]!.keys).toContain('after')
    await phone.close()
    await w.cluster.advance(1)
    expect(all[1]!.end).toBe('CLOSED')
  })
})

test('watches of a space, and of several, follow a move', async () => {
  const { laptop, run, ...w } = await witnessWorld('spaces', { witness: false })
  const { db } = await w.join('phone')
  await run(laptop.db.space('work').put('plan', 1))
  await w.cluster.advance(15_000)
  const space = db.space('work')
  const one = mirror(space, space.watch({}))
  const batches: string[] = []
  void (async () => {
    for await (const batch of db.watchAll([{}, { space }]))
      batches.push(`${batch.space === db ? 'db' : 'work'} ${batch.resync ? 'resync' : batch.events[0]!.key}`)
  })().catch(error => batches.push(error.code))
  await run(db.cluster.join(await run(laptop.db.cluster.move())))
  await w.cluster.advance(2000)
  await run(laptop.db.space('work').put('after', 1))
  await w.cluster.advance(2000)
  expectWhole(one, ['plan', 'after'])
  expect(new Set(batches)).toEqual(new Set(['db resync', 'work resync', 'work after']))
})

test('watches follow a recovery, on its device and on another', async () => {
  const { laptop, run, ...w } = await witnessWorld('recovery')
  const phone = await w.join('phone')
  const putBack = w.backUp('witness')
  const all = [laptop, phone].map(({ db }) => mirror(db, db.watch({})))
  await run(laptop.db.put('before', 1))
  await w.cluster.advance(1000)
  await w.diverge(putBack, [laptop, phone])
  await w.until(laptop, { witness: 'lost' })
  await w.cluster.advance(2000)
  await run(laptop.db.cluster.recover({ confirmDataLoss: true }))
  await w.ready(laptop)
  await run(laptop.db.put('after', 1))
  await w.cluster.advance(20_000)
  for (const seen of all) expectWhole(seen, ['note', 'before', 'after'])
})

test('the watches of all tabs outlast the peer of their holder', async () => {
  const { cluster, dbs, run } = await browserWith(2, 2)
  await run(dbs[0].cluster.join(room))
  await cluster.advance(15_000)
  await run(dbs[0].put('before', 1))
  const all = dbs.map(db => mirror(db, db.watch({})))
  await cluster.advance(100)
  for (const name of ['p0', 'p1']) cluster.world.process(name).crash()
  await cluster.advance(15_000)
  await run(dbs[1].cluster.recover({ confirmDataLoss: true }))
  await run(dbs[0].put('after', 1))
  await cluster.advance(2000)
  for (const seen of all) expectWhole(seen, ['before', 'after'])
})
