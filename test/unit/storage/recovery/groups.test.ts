import { expect, it } from 'vitest'
import { clusterId, groupId, lsn } from '../../../../src/base/ids.ts'
import { Groups, type GroupsDeps } from '../../../../src/engine/recovery/groups.ts'
import type { WalRecord } from '../../../../src/engine/storage/wal/record.ts'
import type { Done } from '../../../../src/platform.ts'
import { configurationOf } from '../../raft/model-node.ts'

it.each([
  ['before the store admits groups', 0],
  ['before the log has the beginning', 1],
])('a peer that joins another cluster %s gets no group of the old one', (_when, steps) => {
  const [before, next] = ['a', 'b'].map(letter => clusterId(letter.repeat(32)))
  const waiting: Done[] = []
  const births: WalRecord[] = []
  const groups = new Groups({
    engine: { share: () => ({}) },
    superblock: { admitGroups: done => void waiting.push(done) },
    wal: { append: record => ({ lsn: lsn(births.push(record)), bytes: 0 }), flush: done => void waiting.push(done) },
  } as Partial<GroupsDeps> as GroupsDeps)
  const created: string[] = []
  const create = (cluster: typeof before): void =>
    groups.create(groupId(1), cluster!, configurationOf([1]), done => {
      if (done.ok) created.push(done.value.restored.cluster)
    })
  const step = (): void => waiting.shift()?.(undefined)
  create(before)
  for (let n = 0; n < steps; n++) step()
  groups.forget()
  create(next)
  while (waiting.length > 0) step()
  expect(created).toEqual([next])
  expect(births).toHaveLength(steps + 1)
})
