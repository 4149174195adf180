import { expect, test } from 'vitest'
import { defaultTiming } from '../../../src/engine/mesh/mesh.ts'
import { Pulse } from '../../../src/engine/mesh/pulse.ts'
import type { Pace } from '../../../src/engine/mesh/types.ts'

/** One end of a link, looked at every 100 ms. Its pings are answered while `line.isUp`. */
function pulseOn(roundTripMs: number) {
  const pulse = new Pulse(defaultTiming, true, 0)
  const line = { isUp: true, nowMs: 0, pings: 0 }
  const pongs = new Map<number, number>()
  /** @returns Whether the link has died. */
  const run = (pace: Pace, ms: number): boolean => {
    for (const untilMs = line.nowMs + ms; line.nowMs < untilMs; line.nowMs += 100) {
      const pong = pongs.get(line.nowMs)
      if (pong !== undefined) {
        pulse.heard(line.nowMs)
        pulse.pong(pong, line.nowMs)
      }
      if (pulse.deadForMs(line.nowMs) !== undefined) return true
      if (line.nowMs < pulse.dueMs(pace)) continue
      const number = pulse.ping(line.nowMs)
      line.pings++
      if (line.isUp) pongs.set(line.nowMs + roundTripMs, number)
    }
    return false
  }
  return { pulse, line, run }
}

test('PULSE1 a round trip that is longer than the time between pings is measured', () => {
  const { pulse, run } = pulseOn(2000)
  pulse.guess(9000)
  expect(run('busy', 20_000)).toBe(false)
  expect(pulse.roundTripMs).toBe(2000)
  expect(pulse.varianceMs).toBeLessThan(1)
})

test('PULSE2 a slow line may be silent for longer', () => {
  for (const [roundTripMs, survivesMs] of [
    [100, 3400],
    [1000, 9400],
  ] as const) {
    const { line, run } = pulseOn(roundTripMs)
    run('busy', 20_000)
    line.isUp = false
    expect([run('busy', survivesMs), run('busy', 2000)]).toEqual([false, true])
  }
})

test.each([
  ['resting', 2],
  ['watching', 11],
] as const)('PULSE3 a link that is %s has %i pings in a minute, and still notices its end', (pace, pings) => {
  const { line, run } = pulseOn(100)
  expect(run(pace, 60_000)).toBe(false)
  expect(line.pings).toBe(pings)
  line.isUp = false
  expect(run(pace, 26_000)).toBe(true)
})

test('PULSE3 the time at rest does not count as silence when a call begins', () => {
  const { line, run } = pulseOn(100)
  run('resting', 20_000)
  line.isUp = false
  expect([run('busy', 3400), run('busy', 200)]).toEqual([false, true])
})
