/** The order of calls that nobody awaits, alike over every way in. */
import { expect } from 'vitest'
import { secret } from '../../support/room-secret.ts'
import type { Way } from './ways.ts'

const [note, count] = [
  ['k', 'note'],
  ['k', 'count'],
] as const

export async function burstInOrder({ db, elsewhere }: Way): Promise<void> {
  const writes = [10, 1_500_000, 50_000].flatMap((bytes, round) => [
    db.put(note, { photo: new Uint8Array(bytes) }),
    db.put(note, { text: round }),
    db.add(count, 5),
    db.add(count, -5, { min: 0 }),
    db.batch([
      { type: 'add', key: count, delta: 1 },
      { type: 'put', key: note, value: 'from a batch' },
    ]),
    db.delete(round === 0 ? count : ['k', 'absent']),
  ])
  writes.push(db.put(note, 'last'))
  const answers = await Promise.allSettled(writes)
  // A host takes no megabytes from a guest.
  expect(answers.filter(answer => answer.status === 'rejected' && answer.reason.code !== 'TOO_LARGE')).toEqual([])
  const versions = answers.flatMap(answer => (answer.status === 'fulfilled' ? answer.value.version : []))
  expect(versions.length).toBeGreaterThanOrEqual(writes.length - 1)
  expect(versions).toEqual([...versions].sort())
  expect(await elsewhere.getMany([note, count])).toEqual(['last', 2])
}

const endOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    error => error.code,
  )

/** Without an address, these need no server. */
export async function sharesInOrder({ db: { cluster } }: Way): Promise<void> {
  const share = () => cluster.share({ via: [] })
  const [first] = await Promise.all([share(), cluster.leave()])
  expect(cluster.status().room).toBeUndefined()
  const [second, , third] = await Promise.all([share(), cluster.leave(), share()])
  expect(new Set([first, second, third]).size).toBe(3)
  expect(await share()).toBe(third)
}

export async function joinsInOrder({ db: { cluster } }: Way): Promise<void> {
  await cluster.leave()
  const nowhere = { room: 'nobody', secret, signaling: [] as string[], bootstrap: false, onConflict: 'merge' } as const
  expect(await Promise.all([cluster.join(nowhere), cluster.leave()].map(endOf))).toEqual(['ABORTED', 'ok'])
  expect(cluster.status().room).toBeUndefined()
}

/** The join is cancelled while the transport loads. */
export async function cancelledBeforeItsTurn({ db }: Way): Promise<void> {
  const stop = new AbortController()
  const joining = db.cluster.join({ room: 'nobody', secret, signaling: [], bootstrap: false, signal: stop.signal })
  stop.abort()
  expect([await endOf(joining), await endOf(db.put(note, 1))]).toEqual(['ABORTED', 'NOT_MEMBER'])
  await db.cluster.leave()
  expect(await endOf(db.put(note, 1))).toBe('ok')
}
