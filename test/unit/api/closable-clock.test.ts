/** CLOCK5: a clock that closes with its core. */
import { expect, it, vi } from 'vitest'
import { hangs } from '../../../src/app/drafts/send/hanging.ts'
import { AwakeClock } from '../../../src/engine/cluster/awake-clock.ts'
import { PausableClock } from '../../../src/hosting/sync/protocol/pausable-clock.ts'
import { ClosableClock } from '../../../src/kv/clocks/closable-clock.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { nextTurn } from '../../support/waiting.ts'
import { HandClock } from '../hand-clock.ts'

function clocks() {
  const host = Object.assign(new HandClock(), { wall: () => 0, soon: (run: () => void) => queueMicrotask(run) })
  return { host, clock: new ClosableClock(host) }
}

it.each([ClosableClock, AwakeClock, PausableClock])('CLOCK5: earlier and later timers end, through %o', async Upper => {
  const { host, clock } = clocks()
  const upper = new Upper(clock)
  const [run, onClosed] = [vi.fn(), vi.fn()]
  upper.after(10, run)
  upper.after(10, run, onClosed)
  const cancel = upper.after(10, run, run)
  clock.close()
  cancel()
  upper.after(10, run)
  upper.after(10, run, onClosed)
  expect([host.timers.size, onClosed.mock.calls.length]).toEqual([0, 0])
  await nextTurn()
  expect([run.mock.calls.length, onClosed.mock.calls.length]).toEqual([0, 2])
})

it('a loop that ignores the close does not block the thread', async () => {
  const { clock } = clocks()
  let rounds = 0
  const loop = async (): Promise<void> => {
    for (; rounds < 1e6; rounds++) await pause(clock, 10)
  }
  void loop()
  clock.close()
  await nextTurn()
  expect(rounds).toBeLessThan(1e6)
})

it('a close is no proof that a mutator hangs', async () => {
  const { clock } = clocks()
  const verdict = hangs(clock, new Promise(() => {}))
  clock.close()
  expect(await verdict).toBe(false)
})
