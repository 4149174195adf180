import { expect, test } from 'vitest'
import { Turns } from '../../../src/kv/peer/turns.ts'

test('short turns are seldom measured, and a loop after them still has to wait', () => {
  let nowMs = 0
  let measured = 0
  const due: (() => void)[] = []
  const turns = new Turns({ now: () => nowMs }, run => {
    measured++
    due.push(run)
  })
  for (; nowMs <= 50; nowMs++) {
    expect(turns.pause(100)).toBeUndefined()
    due.pop()?.()
  }
  expect(measured).toBe(11)
  while (nowMs < 100 && turns.pause(100) === undefined) nowMs++
  expect(nowMs).toBe(60)
})
