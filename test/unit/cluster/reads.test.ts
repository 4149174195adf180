/** Rounds of linearizable reads, over a consensus core whose answers the test chooses. */
import { describe, expect, it } from 'vitest'
import { index } from '../../../src/base/ids.ts'
import { Reads } from '../../../src/engine/cluster/clients/reads.ts'

function reads() {
  const asked: number[] = []
  const later: { readonly delayMs: number; readonly run: () => void }[] = []
  const clock = {
    now: () => 0,
    wall: () => 0,
    after: (delayMs: number, run: () => void) => {
      later.push({ delayMs, run })
      return () => {}
    },
    soon: (run: () => void) => run(),
  }
  const made = new Reads({
    firstContext: 1,
    clock,
    hostClock: clock,
    readIndex: context => asked.push(context),
    whenApplied: (_, run) => run(),
  })
  return { reads: made, asked, later }
}

describe('reads', () => {
  it('repeats reads that were refused without a leader under a new context, as soon as there is a leader', () => {
    const { reads: made, asked, later } = reads()
    let answered = 0
    made.barrier(1000, error => {
      expect(error).toBeUndefined()
      answered++
    })
    expect(asked).toEqual([1])
    made.onReadIndex(1, undefined)
    expect([asked, later.length]).toEqual([[1], 1])
    made.kick()
    expect(asked).toEqual([1, 2])
    made.onReadIndex(2, index(5))
    expect(answered).toBe(1)
    // The timer of the earlier retry finds nothing to do.
    for (const { run } of later) run()
    made.kick()
    expect(asked).toEqual([1, 2])
  })
})
