/**
 * A program that awaits one call after another leaves time for its timers, sockets and other
 * writes. The loops are bounded, because a starved event loop would not run the test's time-out
 * either.
 */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { type Database, generateSecret, isHarmonyError, openDatabase } from '../../../platform/node/entry.ts'
import { sleep } from '../../support/waiting.ts'

const callsMax = 2_000_000
let db: Database

beforeEach(async () => {
  db = await openDatabase({ name: 'turns', storage: 'memory' })
  await db.put('there', 1)
})

afterEach(() => db.close())

const calls: [string, () => Promise<unknown>][] = [
  ['get', () => db.get('there')],
  ['getEntry', () => db.getEntry('there')],
  ['getMany', () => db.getMany(['there', 'absent'])],
  ['a scan', () => db.scan().toArray()],
  ['snapshot', async () => (await db.snapshot()).close()],
  ['put', () => db.put('here', 1)],
  ['a transaction', () => db.transaction(async tx => tx.put('here', await tx.get('there')))],
  [
    'a transaction across spaces',
    () =>
      db.transaction(tx => {
        tx.put('here', 1)
        tx.in(db.space('other')).put('here', 1)
      }),
  ],
  ['spaces', () => db.spaces()],
  ['compact', () => db.compact()],
]

test.each(calls)('a loop of %s lets a timer run', async (_, call) => {
  expect(await letsTimerRun(call, callsMax / 100)).toBe(true)
})

test('a loop of offline writes lets a timer run', async () => {
  const drafting = await openDatabase({
    name: 'drafts',
    storage: 'memory',
    mutators: { note: (tx, text: string) => tx.put('note', text) },
  })
  expect(await letsTimerRun(() => drafting.mutate.note('x').kept, 5_000)).toBe(true)
  await drafting.close()
})

test('a few slow transactions let a timer run', async () => {
  const slow = (): Promise<unknown> =>
    db.transaction(tx => {
      const endMs = performance.now() + 3
      while (performance.now() < endMs);
      tx.put('here', 1)
    })
  expect(await letsTimerRun(slow, 20)).toBe(true)
})

async function letsTimerRun(call: () => Promise<unknown>, most: number): Promise<boolean> {
  let ran = false
  const timer = setTimeout(() => {
    ran = true
  }, 1)
  for (let i = 0; i < most && !ran; i++) await call()
  clearTimeout(timer)
  return ran
}

test('a loop of refused calls lets the peer find its room again', async () => {
  const cluster = { room: 'lost', secret: generateSecret(), signaling: [], bootstrap: false }
  const lost = await openDatabase({ name: 'lost', storage: 'memory', cluster })
  const refused: [string, () => Promise<unknown>][] = [
    ['get', () => lost.get('k', { consistency: 'linearizable' })],
    ['scan', () => lost.scan({}, { consistency: 'linearizable' }).toArray()],
    ['snapshot', () => lost.snapshot()],
    ['put', () => lost.put('k', 1)],
    ['transaction', () => lost.transaction(async tx => tx.put('k', await tx.get('k')))],
    ['locks', () => lost.transaction(tx => tx.get('k'), { locking: 'pessimistic' })],
    ['prepared', () => lost.prepared.list()],
  ]
  const starving: string[] = []
  for (const [name, call] of refused) {
    if (!(await letsTimerRun(() => expectRefusal(call), 50_000))) starving.push(name)
    await sleep(5)
  }
  await lost.close()
  expect(starving).toEqual([])
})

async function expectRefusal(call: () => Promise<unknown>): Promise<void> {
  try {
    await call()
  } catch (error) {
    if (isHarmonyError(error, 'NO_QUORUM')) return
    throw error
  }
  throw new Error('a call was not refused')
}

test('a loop that waits for a key ends once another part of the program has put it', async () => {
  setTimeout(() => void db.put('ready', true), 1)
  let found: unknown
  for (let i = 0; i < callsMax && found === undefined; i++) found = await db.get('ready')
  expect(found).toBe(true)
})

test('iterating over a long scan lets others run', async () => {
  await db.batch(Array.from({ length: 10_000 }, (_, i) => ({ type: 'put', key: ['k', i], value: i })))
  let turns = 0
  let over = false
  const count = (): void => {
    turns++
    if (!over) setImmediate(count)
  }
  setImmediate(count)
  let entries = 0
  while (entries < 200_000 && turns < 3) for await (const _ of db.scan({ prefix: 'k' })) entries++
  over = true
  expect(turns).toBeGreaterThanOrEqual(3)
})

test('a transaction that never ends times out in memory, too', async () => {
  const endless = db.transaction(
    async tx => {
      for (let i = 0; i < callsMax; i++) await tx.get('there')
    },
    { timeoutMs: 20 },
  )
  await expect(endless).rejects.toMatchObject({ code: 'TIMEOUT' })
})
