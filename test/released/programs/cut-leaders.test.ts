/** Programs of 0.8 with transactions at a leader, also at one that is cut off. */
import { expect, onTestFinished } from 'vitest'
import { until } from '../../support/waiting.ts'
import { type Package, testProgram } from './program.ts'

async function leaderOfThree(harmony: Package) {
  const server = await harmony.startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const room = { room: 'hall', secret: harmony.generateSecret(), signaling: server.url }
  const peers: Awaited<ReturnType<Package['open']>>[] = []
  while (peers.length < 3) {
    const db = await harmony.open({ name: 'hall', storage: 'memory' })
    onTestFinished(() => db.close())
    await db.cluster.join(room)
    peers.push(db)
  }
  const hasVoters = (db: (typeof peers)[number]) => db.cluster.members().every(({ role }) => role === 'voter')
  const leader = () => peers.find(db => db.cluster.status().role === 'leader')
  await until(() => peers.every(hasVoters) && leader() !== undefined, 'three voters')
  return leader()!
}

testProgram('0.8', 'a leader that knows that it is cut off sells nothing', async ({ harmony }) => {
  const db = await leaderOfThree(harmony)
  const sell = (timeoutMs: number) =>
    db.transaction(async tx => tx.put('sold', ((await tx.get<number>('sold')) ?? 0) + 1), { timeoutMs })
  await sell(60_000)
  db.cluster.partition(true)
  await expect(sell(500)).rejects.toMatchObject({ maybeCommitted: false })
  db.cluster.partition(false)
  await until(() => db.cluster.status().health === 'ok', 'a majority')
  expect(await db.get('sold', { timeoutMs: 60_000 })).toBe(1)
})

testProgram('0.8', 'each seat is sold once, and late callers get the error of the function', async ({ harmony }) => {
  const db = await leaderOfThree(harmony)
  await db.put('free', 20)
  const book = () =>
    db.transaction(
      async tx => {
        const free = (await tx.get<number>('free'))!
        if (free === 0) throw new Error('sold out')
        tx.put('free', free - 1)
        return free
      },
      { timeoutMs: 60_000, retries: 100 },
    )
  const answers = await Promise.all(Array.from({ length: 30 }, () => book().catch(({ message }) => message)))
  expect(new Set(answers.filter(Number.isInteger)).size).toBe(20)
  expect(answers.filter(answer => answer === 'sold out')).toHaveLength(10)
})
