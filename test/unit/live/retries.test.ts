/** Live results that have failed, and whether they are read again without a commit. */
import { afterEach, expect, it, vi } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { patiently } from '../../support/patiently.ts'

let db: Database
afterEach(() => db.close())

const busy = () => new HarmonyError('TIMEOUT', 'too much at once')

/** Timers of a second or more wait until the test fires them. */
async function open() {
  const core = await openLoneCore()
  const timers = new Map<() => void, number>()
  const clock: typeof core.clock = Object.create(core.clock)
  clock.after = (ms, call) => {
    if (ms < 1_000) return core.clock.after(ms, call)
    timers.set(call, ms)
    return () => void timers.delete(call)
  }
  db = createDatabase(core, undefined, {
    live: host => createLivePage({ ...host, core: Object.create(host.core, { clock: { value: clock } }) }),
  })
  const timerOf = (ms: number) => [...timers].find(([, delayMs]) => delayMs === ms)?.[0]
  const fire = async (ms: number): Promise<void> => {
    const call = await vi.waitUntil(() => timerOf(ms), patiently)
    timers.delete(call)
    call()
  }
  return { core, fire, timerOf }
}

/** A result with a listener. Its runs throw these errors, and then return their number. */
function failing(key: unknown, errors: unknown[]) {
  let runs = 0
  const live = db.live([key], async () => {
    if (++runs <= errors.length) throw errors[runs - 1]
    return runs
  })
  live.subscribe(() => {})
  return { live, runs: () => runs }
}

it('a retryable error is followed by runs at growing intervals, and another error by none', async () => {
  const { fire, timerOf } = await open()
  const transient = failing('transient', [busy(), busy(), busy()])
  const permanent = failing('permanent', [new HarmonyError('VALIDATION', 'wrong')])
  for (const ms of [1_000, 2_000, 4_000]) await fire(ms)
  await vi.waitUntil(() => transient.live.error === undefined, patiently)
  expect([transient.live.current, permanent.runs(), timerOf(8_000)]).toEqual([4, 1, undefined])
})

it('many failed results are read in portions, without longer pauses while that works', async () => {
  const { fire } = await open()
  const all = Array.from({ length: 50 }, (_, i) => failing(i, [busy()]))
  for (const count of [20, 40, 50]) {
    await fire(1_000)
    await vi.waitUntil(() => all.filter(({ live }) => live.current === 2).length === count, patiently)
  }
})

it('a snapshot or watch that is refused for a moment does not make all results run again', async () => {
  const { core } = await open()
  const first = failing('first', [])
  await first.live.ready
  vi.spyOn(core, 'snapshot').mockRejectedValueOnce(busy())
  const watch = vi.spyOn(core, 'watch').mockRejectedValueOnce(busy())
  await db.live(['second'], state => state.get('a')).ready
  await vi.waitUntil(() => watch.mock.calls.length > 1, patiently)
  expect(first.runs()).toBe(1)
})

it('a function that waits for something else is not run again, because all results would wait', async () => {
  const { fire, timerOf } = await open()
  const live = db.live(['never'], () => new Promise(() => {}))
  live.subscribe(() => {})
  await fire(10_000)
  await expect(live.ready).rejects.toMatchObject({ code: 'TIMEOUT', retryable: false })
  expect(timerOf(1_000)).toBeUndefined()
})

it('a function whose read gets no answer is run again', async () => {
  const { core, fire } = await open()
  await db.put('a', 1)
  // The page makes a read of its own before its first result.
  await db.live(['first'], () => 1).ready
  const read = vi.spyOn(core, 'getMany').mockReturnValueOnce(new Promise(() => {}))
  const live = db.live(['a'], state => state.get('a'))
  live.subscribe(() => {})
  await vi.waitUntil(() => read.mock.calls.length > 0, patiently)
  await fire(10_000)
  await expect(live.ready).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
  await fire(1_000)
  await vi.waitUntil(() => live.current === 1, patiently)
})
