/**
 * Node peers without the option `servers`: clean stops, and the health of a peer that still looks.
 */
import { expect } from 'vitest'
import type { Database, JoinOptions } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'
import { until } from '../board-content.ts'
import { type Setting, testCorrection, testProgram } from './program.ts'

const page = 'docs/reference/clusters.md'
const votersOf = (db: Database) => db.cluster.members().filter(({ role }) => role === 'voter')
const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }

async function roomOf({ harmony, site }: Setting) {
  const room: JoinOptions = { room: 'tickets', secret, signaling: site.signal(await site.listen()), role: 'server' }
  const open = (name: string) => site.peer<Database>(harmony, name, plain)
  async function serve(name: string): Promise<Database> {
    const db = await open(name)
    await db.cluster.join({ ...room, bootstrap: name === 'a' })
    return db
  }
  async function three() {
    const all = [await serve('a'), await serve('b'), await serve('c')] as const
    const isHere = ({ state }: { state: string }) => state === 'self' || state === 'connected'
    await until('three servers vote', () => all.every(db => votersOf(db).filter(isHere).length === 3))
    await all[0].put('last', 500)
    return all
  }
  return { room, open, serve, three }
}

async function closeBeside(closing: Database, other: Database): Promise<void> {
  const { self } = closing.cluster.status()
  await closing.close()
  await until('it is gone', () => other.cluster.members().find(({ id }) => id === self)?.state !== 'connected')
}

testCorrection(
  '0.7',
  'three servers keep their votes when two of them close',
  { page, promise: '| a server restarts | It keeps its vote. |', wrong: 1, right: 3 },
  async setting => {
    const [a, b, c] = await (await roomOf(setting)).three()
    await closeBeside(c, b)
    await closeBeside(b, a)
    return votersOf(a).length
  },
)

testProgram('0.7', 'of two servers, the voter hands its vote over when it closes', async setting => {
  const { serve } = await roomOf(setting)
  const [a, b] = [await serve('a'), await serve('b')]
  await a.put('last', 500)
  await closeBeside(a, b)
  await until('the other goes on', async () => (await b.get('last').catch(() => 0)) === 500)
})

testCorrection(
  '0.7',
  'a peer is solo while it looks for its room, and takes writes',
  { page, promise: 'it is in no room, or is still looking for it', wrong: 'ok', right: 'solo' },
  async setting => {
    const { room, open } = await roomOf(setting)
    const db = await open('a')
    const silent = await setting.site.listen()
    db.cluster.join({ ...room, signaling: silent.url.replace('http', 'ws') }).catch(() => {})
    await until('it looks', () => db.cluster.status().room !== undefined)
    await db.put('seat', 'ada')
    return db.cluster.status().health
  },
)

testProgram('0.7', 'the peer that has created a room is ok when its join resolves', async setting => {
  const { room, open } = await roomOf(setting)
  const db = await open('a')
  let heard = ''
  db.cluster.subscribe(({ health }) => {
    heard = health
  })
  await db.cluster.join(room)
  expect([heard, db.cluster.status().health]).toEqual(['ok', 'ok'])
})
