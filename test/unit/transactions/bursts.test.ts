/** The work for one waiter of a hot key does not depend on how many others wait. */
import { expect, it } from 'vitest'
import { ContendedKeys, type Touched, type Turn } from '../../../src/kv/database/transaction/contended-keys.ts'
import { Deadlines } from '../../../src/kv/database/transaction/deadlines.ts'
import { HandClock } from '../hand-clock.ts'

interface Burst {
  /** The keys of the waiter with this number. Those in capitals are only read. */
  keysOf(waiter: number): string[]
  /** The waiters cannot chain, so each waits for the commit before it. */
  readonly isBlocked?: true
  /** What a waiter does with its turn before the commit. */
  readonly use?: (contended: ContendedKeys, turn: Turn) => void
  /** The first one keeps its turn, so all others give up. */
  readonly isStuck?: true
}

/** How often the keys of one waiter are looked at, on average. */
async function looksEach(burst: Burst, count: number, turnMs: number): Promise<number> {
  const clock = new HandClock()
  const contended = new ContendedKeys(clock)
  const [pending, turns] = [new Set<string>(), [] as Turn[]]
  let [looks, ended, refused] = [0, 0, 0]
  const touched = (key: string): Touched => ({
    get key() {
      looks++
      return key
    },
    isWritten: key !== key.toUpperCase(),
    isRange: key.startsWith('range'),
  })
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 4; i++) await Promise.resolve()
  }
  for (let waiter = 0; waiter < count; waiter++) {
    const keys = burst.keysOf(waiter).map(touched)
    void contended.take(keys, 1e6, burst.isBlocked && (key => pending.has(key))).then(turn => {
      ended++
      if (turn === undefined) refused++
      else turns.push(turn)
    })
  }
  await settle()
  if (burst.isStuck) {
    contended.keep(turns.pop()!)
    clock.goTo(1000)
    await settle()
  }
  for (let turn = turns.shift(); turn !== undefined; turn = turns.shift()) {
    burst.use?.(contended, turn)
    await settle()
    clock.goTo(clock.nowMs + turnMs)
    contended.keep(turn)
    for (const { key } of turn.keys) pending.add(key)
    contended.leave(turn)
    await settle()
    pending.clear()
    contended.grantSoon()
    await settle()
  }
  expect([ended, refused]).toEqual([count, burst.isStuck ? count - 1 : 0])
  expect(contended.isIdle).toBe(!burst.isStuck)
  return looks / count
}

it.each<[string, Burst]>([
  ['one key', { keysOf: () => ['hot'] }],
  ['one key, beside one of its own', { keysOf: n => [`own ${n}`, 'hot'] }],
  ['one key, beside one that all read', { keysOf: () => ['SETTINGS', 'hot'] }],
  ['two of 16 keys', { keysOf: n => [`hot ${n % 16}`, `hot ${(n + 1 + ((n >> 4) % 15)) % 16}`] }],
  ['pending commits', { keysOf: n => [`own ${n}`, 'hot'], isBlocked: true }],
  [
    'turns that wait for the leader',
    { keysOf: () => ['hot'], use: (all, turn) => all.excuse(turn, Promise.resolve()) },
  ],
  ['other ranges', { keysOf: n => [`range ${n}`, 'hot'], use: (all, turn) => all.releaseRanges(turn) }],
  ['a commit that never ends', { keysOf: () => ['hot'], isStuck: true }],
])('a burst that waits for %s takes linear work', async (_, burst) => {
  // Without time, all may overtake. With it, the burst lasts longer than a still queue is borne.
  for (const turnMs of [0, 1])
    expect(await looksEach(burst, 2000, turnMs)).toBeLessThan(1.5 * (await looksEach(burst, 500, turnMs)))
})

it('lets all readers go at once when the writer before them has left', async () => {
  const contended = new ContendedKeys(new HandClock())
  const writing = contended.takeNow([{ key: 'a', isWritten: true }])!
  const reading = Array.from({ length: 1000 }, () => contended.take([{ key: 'a', isWritten: false }]))
  await Promise.resolve()
  contended.leave(writing)
  await Promise.all(reading)
  expect(contended.grants).toBe(1000)
})

it('lets the deadlines of a burst expire with linear work', () => {
  const looksEach = (count: number): number => {
    const clock = new HandClock()
    const deadlines = new Deadlines(clock)
    let [looks, expired] = [0, 0]
    for (let i = 0; i < count; i++) {
      deadlines.add({
        get deadlineMs() {
          looks++
          return i / 10
        },
        slot: undefined,
        expire: () => void expired++,
      })
    }
    clock.goTo(count / 10 + 1)
    expect(expired).toBe(count)
    return looks / count
  }
  expect(looksEach(20_000)).toBeLessThan(1.5 * looksEach(5000))
})

it('keeps a queue that moves for most of the time of its calls', async () => {
  const clock = new HandClock()
  const contended = new ContendedKeys(clock)
  const turns = Array.from({ length: 200 }, () => contended.take([{ key: 'a', isWritten: true }], 10_000))
  for (const taking of turns) {
    const turn = await taking
    expect(turn).toBeDefined()
    clock.goTo(clock.nowMs + 40)
    contended.keep(turn!)
    contended.leave(turn!)
  }
})
