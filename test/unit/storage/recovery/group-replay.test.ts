/**
 * Restarts from a log that starts after a checkpoint, and the consensus core of a state that is
 * newer than its term.
 */

import { expect, it } from 'vitest'
import { clusterId, index, lsn, term, timestamp } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/engine/cluster/peer-types.ts'
import { fromOthers } from '../../../../src/engine/raft/messages.ts'
import { Raft } from '../../../../src/engine/raft/raft.ts'
import { noDecisionRecords } from '../../../../src/engine/raft-group/state-machine/decision-records.ts'
import { GroupReplay, group0 } from '../../../../src/engine/recovery/group-replay.ts'
import { configurationOf, idOf } from '../../raft/model-node.ts'

const base = { index: index(5), term: term(3), configuration: configurationOf([1, 2]) }
const machine = {
  cluster: clusterId('c'.repeat(32)),
  applied: index(5),
  timestamp: timestamp(8),
  everWritten: true,
  dissolved: false,
  fingerprint: 1,
  sessions: { sessions: [], keys: [] },
  idle: { behind: index(0), writes: [] },
  prepared: { kept: [], decided: [] },
  decisionRecords: noDecisionRecords,
}
const data = new Uint8Array(0)

it('skips entries that the checkpoint includes; the later ones are the log', () => {
  const replay = new GroupReplay({ log: { from: lsn(100), base, term: term(3), vote: undefined }, machine })
  for (let at = 4; at <= 7; at++) {
    const record = { type: 'entry', group: group0, index: index(at), term: term(3), kind: 0, data } as const
    expect(replay.visit(record, { lsn: lsn(100 + at * 30), bytes: 30 })).toBeUndefined()
  }
  const restored = replay.result()
  expect(restored?.log).toMatchObject({ base, lastIndex: 7, termRuns: [{ from: 6, term: 3 }] })
  expect(restored?.positions.firstIndex).toBe(6)
})

it('a state of a later term brings its term with it', () => {
  const hardState = { term: term(1), vote: idOf(2), commit: index(0) }
  const start = { index: index(0), term: term(0), configuration: configurationOf([1, 2]) }
  const restored = { hardState, base: start, lastIndex: index(0), termRuns: [], configurations: [] }
  const raft = new Raft({ id: idOf(1), limits: defaultLimits, random: () => 1, restored }, fromOthers)
  raft.restore(base)
  expect(raft.status()).toMatchObject({ term: 3, vote: undefined, commit: 5, firstIndex: 6 })
  // The term is written before any message of that term is sent.
  expect(raft.ready().hardState).toMatchObject({ term: 3 })
})

const entryAt = (at: number, of: number) =>
  ({ type: 'entry', group: group0, index: index(at), term: term(of), kind: 0, data }) as const

function replayed(entries: readonly (readonly [index: number, term: number])[]): string[] {
  const replay = new GroupReplay({ log: { from: lsn(100), base, term: term(3), vote: undefined }, machine })
  for (const [i, [at, of]] of entries.entries()) {
    expect(replay.visit(entryAt(at, of), { lsn: lsn(100 + i), bytes: 30 })).toBeUndefined()
  }
  const { log, positions } = replay.result()!
  return Array.from({ length: log.lastIndex - base.index }, (_, i) => {
    const at = index(base.index + 1 + i)
    return `${at} in term ${log.termRuns.findLast(({ from }) => from <= at)?.term} at ${positions.get(at).lsn}`
  })
}

it('REPLAY1: an entry that was appended again changes its place and nothing else', () => {
  const log = [
    [6, 3],
    [7, 3],
    [8, 4],
  ] as const
  const whole = ['6 in term 3 at 100', '7 in term 3 at 101', '8 in term 4 at 102']
  expect(replayed(log)).toEqual(whole)
  expect(replayed([...log, ...log])).toEqual(['6 in term 3 at 103', '7 in term 3 at 104', '8 in term 4 at 105'])
  // A crash came in the middle of the copying.
  expect(replayed([...log, [6, 3], [7, 3]])).toEqual(whole)
  expect(replayed([...log, [6, 3], [9, 4]])).toEqual([...whole, '9 in term 4 at 104'])
  // A conflicting entry still replaces everything after it.
  expect(replayed([...log, [6, 3], [7, 5]])).toEqual(['6 in term 3 at 100', '7 in term 5 at 104'])
})
