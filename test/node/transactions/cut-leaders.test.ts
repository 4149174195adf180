/** Transactions at a leader, also at one that is cut off. */
import { expect, onTestFinished, test } from 'vitest'
import { type Database, generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { until } from '../../support/waiting.ts'

async function leaderOfThree() {
  const server = await startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const room = { room: 'hall', secret: generateSecret(), signaling: server.url }
  const peers: Database[] = []
  while (peers.length < 3) {
    const db = await openDatabase({ name: 'hall', storage: 'memory' })
    onTestFinished(() => db.close())
    await db.cluster.join({ ...room, bootstrap: peers.length === 0 })
    peers.push(db)
  }
  const hasVoters = (db: (typeof peers)[number]) => db.cluster.members().every(({ role }) => role === 'voter')
  const leader = () => peers.find(db => db.cluster.status().role === 'leader')
  await until(() => peers.every(hasVoters) && leader() !== undefined, 'three voters')
  return leader()!
}

test('a leader that knows that it is cut off sells nothing', async () => {
  const db = await leaderOfThree()
  const sell = (timeoutMs: number) =>
    db.transaction(async tx => tx.put('sold', ((await tx.get<number>('sold')) ?? 0) + 1), { timeoutMs })
  await sell(60_000)
  db.cluster.partition(true)
  await expect(sell(500)).rejects.toMatchObject({ maybeCommitted: false })
  db.cluster.partition(false)
  await until(() => db.cluster.status().health === 'ok', 'a majority')
  expect(await db.get('sold', { timeoutMs: 60_000 })).toBe(1)
})

test('each seat is sold once, and late callers get the error of the function', async () => {
  const db = await leaderOfThree()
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
