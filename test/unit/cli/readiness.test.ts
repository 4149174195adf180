/** When `serve` logs why it is not ready. */
// @vitest-environment-options { "isolated": "cli/readiness" }
import { expect, it, onTestFinished, vi } from 'vitest'
import { logReadiness } from '../../../tools/cli/readiness.ts'

it('the log has the first reason at once, and then the latest of each second', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const lines: string[] = []
  let reason: string | undefined
  let changed = (): void => {}
  const subscribe = (listener: () => void) => {
    changed = listener
    return () => {}
  }
  const end = logReadiness(
    subscribe,
    () => reason,
    (_event, _fields, texts) => lines.push(...texts),
  )
  for (reason of ['one', 'two', 'three']) changed()
  vi.advanceTimersByTime(5000)
  for (reason of ['three', undefined, 'four']) changed()
  end()
  vi.advanceTimersByTime(5000)
  expect(lines).toEqual(['not ready: one', 'not ready: three', 'ready'])
})
