import { expect, test } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { groupId } from '../../../src/base/ids.ts'
import { GuardedReads } from '../../../src/engine/cluster/clients/guarded-reads.ts'
import { Undecided } from '../../../src/engine/raft-group/undecided.ts'
import { MemoryEngine } from '../../../src/engine/storage/memory-engine.ts'
import type { Clock } from '../../../src/platform.ts'

const key = Uint8Array.of(40)
const id = '7'.repeat(32)
const phase = { type: 'prepareParticipant', id, home: groupId(3) } as const
const op = { type: 'put', key, value: Uint8Array.of(1) } as const
const prepared = {
  sinceMs: 0,
  write: { serial: 1, idempotencyKey: undefined, checks: [], ranges: [], ops: [op], phase },
}

/** A read of a key that an undecided transaction writes, and the timers that it sets. */
function waitingRead(timeoutMs: number) {
  const timers = new Set<() => void>()
  let nowMs = 0
  const clock: Clock = {
    now: () => nowMs,
    wall: () => 0,
    after: (_, run) => {
      timers.add(run)
      return () => void timers.delete(run)
    },
    soon: run => run(),
  }
  const undecided = new Undecided()
  undecided.applied([phase], [prepared])
  const results: string[] = []
  const home = { obstacle: undefined as HarmonyError | undefined }
  const reads = new GuardedReads({
    clock,
    engine: new MemoryEngine(),
    undecided,
    isInstalling: () => false,
    onWait: () => {},
    obstacleTo: of => (undecided.homeOf(of) === phase.home ? home.obstacle : undefined),
  })
  reads.read(
    { consistency: 'linearizable' },
    timeoutMs,
    view => view.get(key) === undefined,
    result => results.push(result.ok ? `absent: ${result.value}` : `${result.error.code}: ${result.error.message}`),
  )
  const pass = (ms: number): void => {
    nowMs += ms
    for (const run of [...timers]) {
      timers.delete(run)
      run()
    }
  }
  return { home, undecided, results, pass, timers, reads }
}

test('a read that waits for a decision says why the decision cannot come', () => {
  const { home, results, pass, timers } = waitingRead(30_000)
  pass(250)
  expect(results).toEqual([])
  home.obstacle = new HarmonyError('NO_QUORUM', 'the home has no majority')
  pass(250)
  expect(results).toEqual(['NO_QUORUM: the home has no majority'])
  expect(timers.size).toBe(0)
})

test('it continues after the decision, or gives up when its time is over', () => {
  const decided = waitingRead(1000)
  decided.undecided.applied([{ type: 'decide', id, decision: 'rolledBack', isParticipant: true }], [])
  expect([decided.results, decided.timers.size]).toEqual([['absent: true'], 0])
  const late = waitingRead(1000)
  for (let i = 0; i < 3; i++) late.pass(250)
  expect(late.results).toEqual([])
  late.pass(250)
  expect(late.results).toEqual([expect.stringContaining('TIMEOUT')])
})

test('its time is over once, however many transactions follow each other', () => {
  const { undecided, results, pass } = waitingRead(1000)
  for (let n = 1; n < 5; n++) {
    const next = { ...phase, id: `${n}`.repeat(32) }
    const decided = {
      type: 'decide',
      id: n === 1 ? id : `${n - 1}`.repeat(32),
      decision: 'rolledBack',
      isParticipant: true,
    } as const
    undecided.applied([decided, next], [{ ...prepared, write: { ...prepared.write, phase: next } }])
    pass(250)
  }
  expect(results).toEqual([expect.stringContaining('TIMEOUT')])
})

test('a read of a snapshot fails if the snapshot is released while it waits', () => {
  const { undecided, reads } = waitingRead(1000)
  const codes: string[] = []
  reads.snapshot({ consistency: 'linearizable' }, 1000, taken => {
    if (!taken.ok) throw taken.error
    taken.value.read(
      view => view.get(key),
      result => codes.push(result.ok ? 'ok' : result.error.code),
    )
    taken.value.release()
  })
  undecided.applied([{ type: 'decide', id, decision: 'rolledBack', isParticipant: true }], [])
  expect(codes).toEqual(['SNAPSHOT_TOO_OLD'])
})
