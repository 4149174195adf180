/** Watches of a replica, without a cluster. */
import { expect, it } from 'vitest'
import { index, timestamp } from '../../../src/base/ids.ts'
import { Watchers, type WatchersDeps } from '../../../src/engine/cluster/clients/watchers.ts'

it('WATCH3: small commits are not kept for long, because their objects take more than their bytes', () => {
  const fromLog: number[] = []
  let applied = index(0)
  const history = { read: (after: number) => fromLog.push(after) }
  const replica = (): unknown => ({ applied, history })
  const watchers = new Watchers({
    replica,
    unusable: () => undefined,
    whenReadable() {},
    onOpen() {},
  } as unknown as WatchersDeps)
  const key = Uint8Array.of(1)
  watchers.open([{ from: undefined, to: undefined }], { from: applied, behind: timestamp(0) })
  const commits = 20_000
  while (applied < commits) {
    applied = index(applied + 1)
    watchers.applied(applied, [{ at: timestamp(applied), ops: [{ type: 'delete', key }] }] as never)
  }
  let found = 0
  watchers.read(index(commits - 1000), part => {
    found = part === 'gone' ? 0 : part.commits.length
  })
  expect(found).toBeGreaterThan(0)
  watchers.read(index(1), () => {})
  expect(fromLog).toEqual([1])
})

it('a watcher finds the only commit for it at the end of a long log that answers at once', () => {
  const applied = index(20_000)
  const commit = { index: applied, at: timestamp(7), ops: [{ type: 'delete', key: Uint8Array.of(1) }] }
  const read = (after: number, done: (part: unknown) => void): void =>
    done({ commits: after + 1 === applied ? [commit] : [], through: index(after + 1) })
  const replica = (): unknown => ({ applied, stateTimestamp: timestamp(7), history: { read } })
  const watchers = new Watchers({
    replica,
    unusable: () => undefined,
    whenReadable() {},
    onOpen() {},
  } as unknown as WatchersDeps)
  const watcher = watchers.open([{ from: undefined, to: undefined }], { from: index(0), behind: timestamp(0) })
  const received: unknown[] = []
  watcher.next(result => received.push(result))
  expect(received).toMatchObject([[{ at: 7, resync: false }]])
})
