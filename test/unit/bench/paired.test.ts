/** The order and the lengths of the turns in which engines are measured. */
import { expect, it } from 'vitest'
import { turnsOf } from '../../bench/measure.ts'
import { coldAndWarm } from '../../bench/paired.ts'

it('measures each engine cold, warms it up with 50,000 calls, and then alternates', async () => {
  const order: string[] = []
  const engine = (name: string, callsPerSecond: number) => {
    let done = 0
    return async ({ seconds, callsMax = Infinity }: { seconds: number; callsMax?: number }) => {
      const opsPerSecond = done < 40_000 ? callsPerSecond / 4 : callsPerSecond
      const ops = Math.min(callsMax, seconds * opsPerSecond)
      done += ops
      order.push(name)
      return { ops, opsPerSecond, p50Ms: 1, p99Ms: 2 }
    }
  }
  expect(await coldAndWarm([engine('a', 100_000), engine('b', 400)], 1)).toMatchObject([
    { coldOpsPerSecond: 25_000, warmUpCalls: 75_000, opsPerSecond: expect.closeTo(100_000) },
    // Its time is over first.
    { coldOpsPerSecond: 100, warmUpCalls: 1025, opsPerSecond: expect.closeTo(100) },
  ])
  expect(order.slice(-10).join('')).toBe('abbaabbaab')
})

it('ends a turn after its calls, and goes on with the next operation', async () => {
  const seen: number[] = []
  const turns = turnsOf({ operate: async n => seen.push(n), check() {} }, 4)
  for (let i = 0; i < 2; i++) await turns({ seconds: 1000, callsMax: 50 })
  expect(seen).toEqual(Array.from({ length: 100 }, (_, n) => n))
})
