/** Records of several groups in one log: each goes to its group, until that is removed. */
import { expect, it } from 'vitest'
import { clusterId, groupId, index, lsn, term } from '../../../../src/base/ids.ts'
import { encodeConfiguration } from '../../../../src/engine/raft/configuration.ts'
import { group0 } from '../../../../src/engine/recovery/group-replay.ts'
import { StoreReplay } from '../../../../src/engine/recovery/store-replay.ts'
import type { WalRecord } from '../../../../src/engine/storage/wal/record.ts'
import { configurationOf } from '../../raft/model-node.ts'

const [first, second] = [groupId(1), groupId(2)]
const data = new Uint8Array(0)
const bootstrap = (group: typeof first): WalRecord => {
  return {
    type: 'bootstrap',
    group,
    cluster: clusterId('c'.repeat(32)),
    initialConfiguration: encodeConfiguration(configurationOf([1])),
  }
}
const entry = (group: typeof first, at: number): WalRecord => {
  return { type: 'entry', group, index: index(at), term: term(1), kind: 0, data }
}
const removal = (group: typeof first): WalRecord => ({ type: 'removal', group })

/** The last index of each group, or what is wrong. */
function replayed(...records: readonly WalRecord[]): Record<string, number> | string {
  const replay = new StoreReplay({ own: undefined, others: new Map(), logStart: undefined })
  for (const [i, record] of records.entries()) {
    const problem = replay.visit(record, { lsn: lsn(16 + 30 * i), bytes: 30 })
    if (problem !== undefined) return String(problem)
  }
  if (replay.problem !== undefined) return replay.problem
  const groups = [replay.result(), ...replay.otherResults()]
  return Object.fromEntries(groups.flatMap(one => (one === undefined ? [] : [[one.group, one.log.lastIndex]])))
}

it('each group has its own entries', () => {
  const records = [
    bootstrap(group0),
    bootstrap(first),
    entry(first, 1),
    entry(group0, 1),
    entry(first, 2),
    bootstrap(second),
  ]
  expect(replayed(...records)).toEqual({ 0: 1, 1: 2, 2: 0 })
})

it('a removed group leaves nothing, even if the log has lost its beginning', () => {
  const begun = [bootstrap(group0), bootstrap(first), entry(first, 1)]
  expect(replayed(...begun, removal(first))).toEqual({ 0: 0 })
  expect(replayed(...begun, removal(first), entry(first, 2))).toEqual({ 0: 0 })
  expect(replayed(bootstrap(group0), entry(first, 8), removal(first))).toEqual({ 0: 0 })
  expect(replayed(bootstrap(group0), entry(first, 8))).toMatch('the beginning of space 1 is missing')
})

it('a peer that joins another cluster gives up all its groups', () => {
  const before = [bootstrap(group0), bootstrap(first), entry(first, 1), entry(second, 7)]
  expect(replayed(...before, bootstrap(group0), bootstrap(second))).toEqual({ 0: 0, 2: 0 })
  // The groups of another cluster have the same numbers.
  expect(replayed(...before, removal(first), bootstrap(group0), bootstrap(first), entry(first, 1))).toEqual({
    0: 0,
    1: 1,
  })
})
