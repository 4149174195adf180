/** The order of a group's records, of which a power failure may keep any prefix. */
import { expect, it } from 'vitest'
import { clusterId, index, term } from '../../../../src/base/ids.ts'
import type { Entry } from '../../../../src/engine/raft/types.ts'
import { GroupLog, newGroup } from '../../../../src/engine/raft-group/group-log.ts'
import { group0, noMembers } from '../../../../src/engine/recovery/group-replay.ts'
import { FakeLog } from '../../storage/fake-log.ts'
import { mustOpen } from '../../storage/wal-kit.ts'

const firstOf = (of: number): Entry[] => [{ index: index(1), term: term(of), kind: 'noop', data: new Uint8Array(0) }]

it('WAL7: a commit index follows the entries that replace others, and is synced if the file needs that', () => {
  const file = new FakeLog()
  const { wal } = mustOpen(file)
  const host = { wal, stopped: () => false, failed: () => expect.unreachable() }
  const log = new GroupLog(host, newGroup(group0, clusterId('1'.repeat(32)), noMembers))
  log.append(firstOf(1))
  log.deferHardState({ term: term(2), vote: undefined, commit: index(1) })
  log.writeHardState(false, firstOf(2))
  log.append(firstOf(2))
  let durable: Uint8Array | undefined
  log.storeCommit(index(1), () => {
    durable = file.durable
  })
  file.settle()
  expect(mustOpen(new FakeLog(durable)).records).toMatchObject([
    { type: 'entry', term: 1 },
    { type: 'hardState', term: 2, commit: 0 },
    { type: 'entry', term: 2 },
    { type: 'hardState', term: 2, commit: 1 },
  ])
})
