/** Rows under tags that this build does not know, as a later build may write them at level 1. */
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { collections } from '../../released/app.ts'

const reserved = [[0x05, 1], [0x0f, 0xff], [0x60, 0, 0x0e, 1], [0x61, 1], [0x70], [0xfe, 0xff]]

test('LEVEL7: scans, watches, queries and backups skip reserved ranges of keys', async () => {
  const cluster = simulate(1)
  const peer = cluster.peer('a', { collections })
  const db = await peer.open()
  const restored = await cluster.peer('b', { collections }).open()
  await cluster.run(async () => {
    const { version: since } = await db.collections.people.insert({ id: 'ada', mail: 'ada' })
    const watch = db.watch({}, { since })
    // The values are no values of this build, so that each attempt to read one fails.
    const ops = reserved.map(key => ({ type: 'put', key: Uint8Array.from(key), value: Uint8Array.of(0xee) }) as const)
    const result = await new Promise(done => coreOf(peer).peer.clients.write(writeOf(ops), 1000, done))
    expect(result).toMatchObject({ outcome: { type: 'committed' } })
    await db.put('key', 1)

    for (const reverse of [false, true]) expect(await db.scan({}, { reverse }).toArray()).toMatchObject([{ value: 1 }])
    expect((await watch.next()).value.events).toMatchObject([{ value: 1 }])
    await watch.return?.()
    expect(await db.collections.people.count()).toBe(1)
    for (const format of ['jsonl', 'binary'] as const) {
      await restored.import(db.export({ format }), { replace: true })
      expect(await restored.scan().toArray()).toMatchObject([{ value: 1 }])
    }
  })
})
