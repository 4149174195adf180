/** Programs of 0.8 that write without awaiting each call, beside large writes and locks. */
import { expect, onTestFinished } from 'vitest'
import { type Package, testProgram } from './program.ts'

async function followerOf(harmony: Package) {
  const server = await harmony.startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const room = { room: 'shop', secret: harmony.generateSecret(), signaling: server.url }
  async function join() {
    const db = await harmony.open({ name: 'shop', storage: 'memory' })
    onTestFinished(() => db.close())
    await db.cluster.join(room)
    return db
  }
  await join()
  return join()
}

testProgram('0.8', 'small and large writes all commit, beside transactions across spaces', async ({ harmony }) => {
  const db = await followerOf(harmony)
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
