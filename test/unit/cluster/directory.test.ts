import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId, groupId, timestamp } from '../../../src/base/ids.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { Directory, type DirectoryDeps } from '../../../src/engine/cluster/spaces/space-list.ts'
import { DirectoryChanges, type DirectoryChangesDeps } from '../../../src/engine/cluster/spaces/space-list-changes.ts'
import { noSpaces, type SpaceRows } from '../../../src/engine/raft-group/space-rows.ts'
import { noMembers } from '../../../src/engine/recovery/group-replay.ts'

it('takes only spaces without a row for dropped: neither the database itself nor newer ones', () => {
  const row = { name: Uint8Array.of(1), group: groupId(1), floor: noSpaces.floor, at: noSpaces.at }
  const value = { ...noSpaces, next: groupId(3), byName: new Map([['a', row]]) }
  const engine = { read: (_: unknown, done: (result: unknown) => void) => done({ ok: true, value }) }
  const host = { engine, onChange() {}, damaged() {} } as unknown as DirectoryDeps
  const directory = new Directory(host)
  const dropped = () => [0, 1, 2, 3].filter(id => directory.hasDropped(groupId(id)))
  expect(dropped()).toEqual([])
  directory.reload()
  expect(dropped()).toEqual([2])
})

it('tells those that wait for its rows when they cannot be read any more', () => {
  let fail = (): void => {}
  const error = new HarmonyError('CLOSED', 'the database was closed')
  const engine = {
    read: (_: unknown, done: (result: unknown) => void) => {
      fail = () => done({ ok: false, error })
    },
  }
  const directory = new Directory({ engine, onChange() {}, damaged() {} } as unknown as DirectoryDeps)
  directory.reload()
  const found: boolean[] = []
  directory.whenCurrent(() => found.push(directory.isCurrent))
  expect(found).toEqual([])
  fail()
  expect(found).toEqual([false])
})

it('creates a space in the new list if its peer has given up the old one meanwhile', () => {
  const name = Uint8Array.of(40)
  const row = { name, group: groupId(1), floor: noSpaces.floor, at: noSpaces.at, initialConfiguration: noMembers }
  let rows: SpaceRows = { ...noSpaces, at: timestamp(7) }
  const versions: number[] = []
  const write: DirectoryChangesDeps['home']['write'] = ({ checks }, _, done) => {
    versions.push(checks[0]!.at)
    if (versions.length === 1) {
      rows = { ...noSpaces }
      return done({ error: new HarmonyError('CONFLICT', 'this peer has given up its data') })
    }
    rows = { ...noSpaces, byName: new Map([[keyText(name), row]]) }
    done({ outcome: { type: 'committed', at: timestamp(1) } })
  }
  const read = (_level: unknown, _timeoutMs: unknown, _operation: unknown, done: (found: unknown) => void): void =>
    done(rows)
  const home = { read, write } as DirectoryChangesDeps['home']
  const changes = new DirectoryChanges({
    clock: { now: () => 0 },
    home,
    cluster: () => clusterId('a'.repeat(32)),
    obstacle: () => undefined,
  })
  const created: unknown[] = []
  changes.create(name, 1000, found => created.push(found))
  expect(created).toEqual([row])
  expect(versions).toEqual([7, 0])
})

it('reads its rows again if they have changed between a read and its answer', () => {
  const answers: (() => void)[] = []
  let stored: SpaceRows = noSpaces
  const engine = {
    read(_: unknown, done: (result: unknown) => void) {
      const value = stored
      answers.push(() => done({ ok: true, value }))
    },
  }
  const directory = new Directory({ engine, onChange() {}, damaged() {} } as unknown as DirectoryDeps)
  directory.reload()
  stored = { ...noSpaces, next: groupId(2) }
  directory.reload()
  const seen: number[] = []
  directory.whenCurrent(() => seen.push(directory.spaces.next))
  while (answers.length > 0) answers.shift()!()
  expect(seen).toEqual([2])
})
