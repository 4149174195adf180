/** Writes that are not awaited one by one, beside large writes and locks. */
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'

async function followerOf() {
  const server = await startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const room = { room: 'shop', secret: generateSecret(), signaling: server.url }
  async function join(bootstrap: boolean) {
    const db = await openDatabase({ name: 'shop', storage: 'memory' })
    onTestFinished(() => db.close())
    await db.cluster.join({ ...room, bootstrap })
    return db
  }
  await join(true)
  return join(false)
}

test('small and large writes all commit, beside transactions across spaces', async () => {
  const db = await followerOf()
  const hall = db.space('hall')
  await hall.put('sold', 0)
  const sales = Array.from({ length: 4 }, (_, at) =>
    db.transaction(tx => {
      tx.put(['seat', at], 'sold')
      tx.in(hall).put(['seat', at], 'sold')
    }),
  )
  const writes = Array.from({ length: 300 }, (_, at) => {
    if (at % 200 === 0) return hall.put(['photo', at], new Uint8Array(1_200_000))
    return at % 2 === 0 ? hall.add('sold', 1) : hall.put(['seat', at % 4], at)
  })
  await Promise.all([...sales, ...writes])
  expect(await hall.get('sold')).toBe(148)
})
