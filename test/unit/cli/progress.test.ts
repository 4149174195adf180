/** The progress of a command, as a log gets it. */
// @vitest-environment-options { "isolated": "cli/progress" }
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Output } from '../../../tools/cli/output.ts'
import { ProgressLine } from '../../../tools/cli/progress.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

function notesAfter(ms: number): string[] {
  const notes: string[] = []
  const progress = new ProgressLine('entries staged', 100, { note: text => void notes.push(text) } as Output)
  vi.advanceTimersByTime(ms)
  progress.bytes = 50
  progress.tell(8)
  progress.announce('writing')
  return notes
}

test('a slow command announces its last step, so that it does not seem to stand still', () => {
  expect(notesAfter(4000)).toEqual(['8 entries staged, 2/s, 50 %, 4 s left', 'writing'])
})

test('a quick command says nothing', () => {
  expect(notesAfter(50)).toEqual([])
})
