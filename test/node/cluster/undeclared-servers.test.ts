/**
 * Node peers without the option `servers`: clean stops, and the health of a peer that still looks.
 */
import { expect } from 'vitest'
import type { Database, JoinOptions } from '../../../src/api/types.ts'
import { until } from '../../released/board-content.ts'
import type { Site } from '../../released/board-site.ts'
import { secret } from '../../support/room-secret.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

const votersOf = (db: Database) => db.cluster.members().filter(({ role }) => role === 'voter')
const plain = { collections: undefined, mutators: undefined, jobs: undefined, actions: undefined, onEvent() {} }

async function roomOf(site: Site) {
  const room: JoinOptions = { room: 'tickets', secret, signaling: site.signal(await site.listen()), role: 'server' }
  const open = (name: string) => site.peer<Database>(current, name, plain)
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

test('three servers keep their votes when two of them close', async ({ site }) => {
  const [a, b, c] = await (await roomOf(site)).three()
  await closeBeside(c, b)
  await closeBeside(b, a)
  expect(votersOf(a).length).toBe(3)
})

test('a peer that is to merge is solo while it looks for its room, and takes writes', async ({ site }) => {
  const { room, open } = await roomOf(site)
  const db = await open('a')
  const silent = await site.listen()
  db.cluster.join({ ...room, signaling: silent.url.replace('http', 'ws'), onConflict: 'merge' }).catch(() => {})
  await until('it looks', () => db.cluster.status().room !== undefined)
  await db.put('seat', 'ada')
  expect(db.cluster.status().health).toBe('solo')
})

test('the peer that has created a room is ok when its join resolves', async ({ site }) => {
  const { room, open } = await roomOf(site)
  const db = await open('a')
  let heard = ''
  db.cluster.subscribe(({ health }) => {
    heard = health
  })
  await db.cluster.join({ ...room, bootstrap: true })
  expect([heard, db.cluster.status().health]).toEqual(['ok', 'ok'])
})
