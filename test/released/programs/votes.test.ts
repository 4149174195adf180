/** Which members vote, in rooms of Node peers without declared servers. */
import { expect } from 'vitest'
import type { Database, JoinOptions } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'
import { until } from '../board-content.ts'
import { type Setting, testCorrection, testProgram } from './program.ts'

const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }
const votes = (db: Database): boolean => db.cluster.members().some(({ self, role }) => self && role === 'voter')

async function roomOf({ harmony, site }: Setting) {
  const signaling = site.signal(await site.listen())
  return async (name: string, role: NonNullable<JoinOptions['role']>): Promise<Database> => {
    const db = await site.peer<Database>(harmony, name, plain)
    await db.cluster.join({ room: 'game', secret, signaling, role, bootstrap: name === 'a' })
    return db
  }
}

testCorrection(
  '0.8',
  'a learner that has created its room passes the vote on',
  {
    page: 'docs/reference/clusters.md',
    promise: "| `role: 'learner'` | This peer never votes. |",
    wrong: true,
    right: false,
  },
  async setting => {
    const enter = await roomOf(setting)
    const [a, b, c] = [await enter('a', 'learner'), await enter('b', 'auto'), await enter('c', 'auto')]
    await until('another member votes, and the change is over', () => {
      const voters = [a, b, c].filter(votes).length
      return (votes(b) || votes(c)) && voters % 2 === 1
    })
    return votes(a)
  },
)

testProgram('0.8', 'a room of learners works, and an administrator can promote one', async setting => {
  const enter = await roomOf(setting)
  const [a, b] = [await enter('a', 'learner'), await enter('b', 'learner')]
  await b.put('move', 1)
  const c = await enter('c', 'learner')
  await Promise.all([a, b, c].map(({ cluster }) => a.cluster.promote(cluster.status().self)))
  await until('the promoted members vote', () => votes(b) && votes(c))
})

testProgram('0.8', 'a server closes although the other one does not answer', async setting => {
  const enter = await roomOf(setting)
  const [a, b] = [await enter('a', 'server'), await enter('b', 'server')]
  await a.put('move', 1)
  await b.cluster.partition(true)
  await expect(a.close()).resolves.toBeUndefined()
})
