/** FAIR1 in each kind of budget, in virtual time. */
// @vitest-environment-options { "isolated": "guests/fair-shares" }
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Shares } from '../../../src/base/shares.ts'
import { Admissions } from '../../../src/hosting/sync/server/fair/admissions.ts'
import { MessageMemory } from '../../../src/hosting/sync/server/fair/message-memory.ts'
import { FairSemaphore } from '../../../src/hosting/sync/server/fair/semaphore.ts'
import { Tenants } from '../../../src/hosting/sync/server/fair/tenants.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const clock = {
  now: () => Date.now(),
  after(ms: number, run: () => void) {
    const timer = setTimeout(run, ms)
    return () => clearTimeout(timer)
  },
}

/** A demand is a letter each for address, user and room, and then anything. */
function sharesOf(demands: string): Shares<string> {
  const shares = new Shares<string>()
  for (const demand of demands.split(' ')) shares.add([...demand.slice(0, 3)], demand)
  return shares
}

it('addresses take turns, then their users, then their rooms', () => {
  const shares = sharesOf('Aax1 Aax2 Aay Abx Bcz1 Bcz2')
  expect(Array.from({ length: 6 }, () => shares.serve()).join(' ')).toBe('Aax1 Bcz1 Abx Bcz2 Aay Aax2')
  expect([shares.total, shares.peek(), shares.shareOf([...'Cdx'])]).toEqual([0, undefined, 1])
})

it('only a far larger holder is preempted, and loses its newest demand', () => {
  const shares = sharesOf('Aax1 Aax2 Aax3 Aby Bcz')
  const preempted = ['Cdz', 'Adz', 'Aax', 'Aby', 'Bcz'].map(tenant => shares.preemptedBy([...tenant]))
  expect(preempted).toEqual(['Aax3', 'Aax3', undefined, undefined, undefined])
})

it('a user has one share at all its addresses, also before the next check of its token', () => {
  const tenants = new Tenants()
  const first = tenants.of('A', 'app:bob', 'x')
  expect(tenants.expected('B', 'digest', 'x')).not.toEqual(first)
  tenants.noteAccepted('digest', 'app:bob')
  expect(tenants.expected('B', 'digest', 'x')).toEqual(first)
})

it('admissions keep their rate, and refuse only the address that floods', async () => {
  const admissions = new Admissions(clock, 100)
  const counts = { A: { admitted: 0, refused: 0 }, B: { admitted: 0, refused: 0 } }
  for (let ms = 0; ms < 1_000; ms++) {
    const address = ms % 25 === 0 ? 'B' : 'A'
    admissions.request(
      [address, `${ms}`, 'x'],
      () => counts[address].admitted++,
      () => counts[address].refused++,
    )
    vi.advanceTimersByTime(1)
  }
  vi.runAllTimers()
  expect(counts.B).toEqual({ admitted: 40, refused: 0 })
  expect(counts.A.admitted + counts.A.refused).toBe(960)
  expect(counts.A.admitted + 40).toBeLessThanOrEqual(250)
})

it('a user above its share of admissions is refused at once, and a burst of another one waits', () => {
  const admissions = new Admissions(clock, 100)
  const refused: string[] = []
  let admitted = 0
  for (const user of 'a'.repeat(103) + 'b'.repeat(20))
    admissions.request(
      ['A', user, 'x'],
      () => admitted++,
      () => refused.push(user),
    )
  expect(refused).toEqual(['a', 'a'])
  vi.runAllTimers()
  expect(admitted).toBe(121)
})

it('a user within its share of admissions does not wait behind a flood', () => {
  const admissions = new Admissions(clock, 100)
  const admitted = { a: 0, b: 0 }
  const request = (user: 'a' | 'b') =>
    admissions.request(
      ['A', user, 'x'],
      () => admitted[user]++,
      () => {},
    )
  for (let round = 1; round <= 60; round++) {
    for (let i = 0; i < 200; i++) request('a')
    request('b')
    expect(admitted.b).toBe(round)
    vi.advanceTimersByTime(50)
  }
  expect(admitted.a + admitted.b).toBeLessThanOrEqual(401)
})

it('work that hangs takes half of the places, and refused work never runs', async () => {
  const semaphore = new FairSemaphore(clock, 4, () => new Error('busy'))
  const ends: (() => void)[] = []
  const hang = () => new Promise<string>(resolve => ends.push(() => resolve('done')))
  const all = [...'wxyz'].map(room => semaphore.run(['A', 'a', room], hang).catch(error => error.message))
  expect(await semaphore.run([...'Abx'], async () => ends.length)).toBe(2)
  await vi.runAllTimersAsync()
  for (const end of ends) end()
  expect(await Promise.all(all)).toEqual(['done', 'done', 'busy', 'busy'])
  expect(await semaphore.run([...'Aax'], async () => ends.length, 100)).toBe(2)
})

it('full memory stops its holder, and leaves others a reserve', () => {
  const memory = new MessageMemory(1_000)
  const [large, small] = [memory.accountOf([...'Aax']), memory.accountOf([...'Aby'])]
  large.add(2_000)
  expect([large.isExhausted(), small.isExhausted(125), small.isExhausted(126)]).toEqual([true, false, true])
  large.add(-2_000)
  expect([memory.bytes, small.isExhausted(1_000)]).toEqual([0, false])
})
