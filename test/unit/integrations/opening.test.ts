/** How a page tells an opening that is slow from one that has stalled. */
// @vitest-environment-options { "isolated": "integrations/opening" }
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Opening } from '../../../platform/browser/page/opening.ts'
import { noteWork, Progress, waitingFor } from '../../../platform/browser/worker/progress.ts'
import type { Reporter } from '../../../platform/network/opening-wire.ts'
import { sleep } from '../../support/waiting.ts'

beforeEach(() => {
  vi.useFakeTimers()
  for (const name of ['addEventListener', 'removeEventListener']) vi.stubGlobal(name, () => {})
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

const forDisk = { limitS: 20, problem: 'the disk is silent' }
const pause = (seconds: number) => sleep(seconds * 1000)

it('OPEN5: an opening that makes progress has no time limit, and leaves no timer', async () => {
  const opening = new Opening()
  const result = opening.run(async () => {
    for (let i = 0; i < 100; i++) {
      opening.step(forDisk)
      await pause(19)
    }
    return 'open'
  })
  await vi.advanceTimersByTimeAsync(1_900_000)
  expect([await result, vi.getTimerCount()]).toEqual(['open', 0])
})

it('OPEN5: one that stalls is undone before it rejects, and what its late step makes is undone at once', async () => {
  const opening = new Opening()
  const seen: string[] = []
  opening
    .run(async () => {
      for (const part of ['links', 'worker']) opening.onEnd(() => seen.push(part))
      opening.step(forDisk)
      await pause(30)
      opening.onEnd(() => seen.push('database'))
      opening.step(forDisk)
      seen.push('went on')
    })
    .catch(error => seen.push(`${error.code}: ${error.message}`))
  await vi.advanceTimersByTimeAsync(60_000)
  const stalled = 'TIMEOUT: the disk is silent (open has made no progress for 20 s)'
  expect(seen).toEqual(['worker', 'links', stalled, 'database'])
})

function reporting() {
  const reports: unknown[] = []
  const take = async (report?: unknown) => void reports.push(report)
  let reporter: Reporter
  return {
    progress: new Progress(own => {
      reporter = own
      return { remote: { progress: take, rejected: take, holdsLifeLock: take }, close() {} }
    }),
    taken: () => reports.splice(0),
    stop: () => reporter.stop(),
  }
}

it('a core reports synchronous work once a second, while it opens', async () => {
  const { progress, taken } = reporting()
  const replay = (): void => {
    for (let i = 0; i < 300; i++) {
      vi.advanceTimersByTime(10)
      noteWork()
    }
  }
  await progress.whileOpening(async () => {
    taken()
    replay()
  })
  expect(taken()).toHaveLength(3)
  replay()
  expect(taken()).toEqual([])
})

it('a core that joins is silent while its oldest request is not answered, whatever else is', async () => {
  const { progress, taken, stop } = reporting()
  progress.joins()
  taken()
  void waitingFor('indexeddb', pause(10.5))
  await waitingFor('locks', Promise.resolve())
  await vi.advanceTimersByTimeAsync(10_000)
  expect(taken()).toEqual([{ waitsFor: 'indexeddb' }])
  await vi.advanceTimersByTimeAsync(2000)
  expect(taken()).toEqual(Array(3).fill({ waitsFor: 'core' }))
  stop()
  expect(vi.getTimerCount()).toBe(0)
})

it('a core gathers quick requests, and then reports the one that stalls', async () => {
  const { progress, taken } = reporting()
  await progress.whileOpening(async () => {
    taken()
    for (let i = 0; i < 50; i++) await waitingFor('opfs', Promise.resolve())
    void waitingFor('indexeddb', new Promise(() => {}))
    await vi.advanceTimersByTimeAsync(99)
    expect(taken()).toEqual([])
    await vi.advanceTimersByTimeAsync(60_000)
    expect(taken()).toEqual([{ waitsFor: 'indexeddb' }])
  })
})

it('a steady stream of answers does not postpone their report', async () => {
  const { progress, taken } = reporting()
  await progress.whileOpening(async () => {
    taken()
    for (let ms = 7; ms < 2000; ms += 7) void waitingFor('opfs', sleep(ms))
    await vi.advanceTimersByTimeAsync(1000)
    expect(taken()).toEqual(Array(9).fill({ waitsFor: 'opfs' }))
  })
})

it.each(['slot', 'locks'])('the end of a reported wait for the %s needs no timer', async waitsFor => {
  const { progress, taken } = reporting()
  await progress.whileOpening(async () => {
    taken()
    void waitingFor('locks', pause(5))
    if (waitsFor === 'slot') progress.waitsForSlot()
    expect(taken()).toEqual(waitsFor === 'slot' ? [{ waitsFor }] : [])
    await vi.advanceTimersByTimeAsync(4999)
    expect(taken()).toEqual(waitsFor === 'slot' ? [] : [{ waitsFor }])
    await vi.advanceTimersByTimeAsync(1)
    expect(taken()).toEqual([{ waitsFor: 'core' }])
  })
})

it.each(['succeeds', 'fails', 'is stopped'])('no timer outlives an opening that %s', async end => {
  const { progress, taken, stop } = reporting()
  let answer = (): void => {}
  const late = new Promise<void>(resolve => (answer = resolve))
  const opening = progress.whileOpening(async () => {
    void waitingFor('opfs', late)
    if (end === 'fails') throw new Error('the disk is full')
    if (end === 'is stopped') await new Promise(stop)
  })
  opening.catch(() => {})
  await vi.advanceTimersByTimeAsync(0)
  answer()
  await late
  expect([taken(), vi.getTimerCount()]).toEqual([[{ waitsFor: 'core' }], 0])
})
