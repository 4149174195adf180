/** A peer's locks at the leader, over a link that may fail. */
import { expect, test } from 'vitest'
import { type PeerId, peerId, term } from '../../../src/base/ids.ts'
import { Locks } from '../../../src/engine/locks/locks.ts'

const time = { nowMs: 0 }
const shared = {
  rankMs: () => 1000,
  isLinked: () => true,
  clock: { now: () => time.nowMs },
  random: { fill: (bytes: Uint8Array) => bytes },
}
const [leading, other] = [peerId('1'.repeat(32)), peerId('2'.repeat(32))]

function lock(locks: Locks, transaction: number, key: string): string {
  const parameters = { transaction, mode: 'exclusive', policy: 'detect', isAcross: false, startOrder: 0 } as const
  let answer = 'waits'
  locks.lock({ ...parameters, spans: [{ from: key, to: `${key}\0` }] }, 1000, result => {
    answer = 'startOrder' in result ? 'granted' : result.code
  })
  return answer
}

test('a lock whose release was lost ends, although its peer goes on to lock other keys', () => {
  let isLinked = true
  const leader: Locks = new Locks({
    ...shared,
    self: leading,
    leader: () => leading,
    leads: () => term(1),
    send: (_, message) => follower.received(leading, message),
  })
  const follower = new Locks({
    ...shared,
    self: other,
    leader: () => (isLinked ? leading : undefined),
    leads: () => undefined,
    send: (_, message) => leader.received(other, message),
  })
  expect(lock(follower, 1, 'a')).toBe('granted')
  isLinked = false
  follower.unlock(1)
  isLinked = true
  for (let transaction = 2; transaction < 52; transaction++) {
    expect(lock(follower, transaction, 'b')).toBe('granted')
    follower.unlock(transaction)
    time.nowMs += 100
    for (const locks of [follower, leader]) locks.tick()
  }
  expect(leader.status.spans).toBe(0)
})

test('a peer releases its own lock, although it does not count as the leader at that moment', () => {
  let known: PeerId | undefined = leading
  const locks = new Locks({ ...shared, self: leading, leader: () => known, leads: () => term(1), send: () => {} })
  expect(lock(locks, 1, 'a')).toBe('granted')
  known = undefined
  locks.unlock(1)
  known = leading
  expect(lock(locks, 2, 'a')).toBe('granted')
})
