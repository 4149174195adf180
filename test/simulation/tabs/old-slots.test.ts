/**
 * ADOPT12: a browser had separate tabs, and now its tabs share one slot. The holder removes the
 * other slots from the room and deletes them, whenever it is killed.
 */
import { expect, it } from 'vitest'
import { Invariants } from '../../../platform/simulation/invariants.ts'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeText } from '../../../src/base/text.ts'
import { membersOf } from '../../../src/engine/raft/configuration.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { isDeep } from '../../support/seeds.ts'
import { Host, type HostOptions } from '../hosts/simulated-host.ts'

const minuteMs = 60_000
const space = encodeKey('space')
const members = (host: Host): readonly string[] => membersOf(host.status.raft.configuration)
const isDeleted = (host: Host): boolean => host.process.disk.isEmpty

interface Profile {
  readonly world: World
  /** All are killed. */
  readonly tabs: readonly Host[]
  /** Peers outside the browser. */
  readonly others: readonly Host[]
  readonly invariants: Invariants
  /** Starts the holder of shared tabs in the slot of this tab. */
  share(tab: Host, join?: Parameters<Host['startJoin']>[0]): Host
}

/** Tabs and other peers that have written in space 0 and in another space. */
function profile(seed: number, tabCount = 3, otherCount = 0): Profile {
  const world = new World(seed)
  const invariants = new Invariants()
  const trace: HostOptions['trace'] = (message, group) => {
    if (group === 0 && cluster !== undefined) invariants.onMessage(cluster, message)
  }
  let cluster: Host['status']['cluster'] | undefined
  const tabs = Array.from(
    { length: tabCount },
    (_, n) => new Host(world, `tab ${n}`, 'browser', { adopts: true, trace }),
  )
  const others = Array.from({ length: otherCount }, (_, n) => new Host(world, `other ${n}`, undefined, { trace }))
  const all = [...tabs, ...others]
  for (const host of all) expect(host.open().join()).toBeUndefined()
  const [first] = tabs as [Host]
  cluster = first.status.cluster
  expect(world.runUntil(() => all.length < 3 || first.status.raft.configuration.voters.length >= 3)).toBe(true)
  expect(first.put('k', 'old')).toBe('ok')
  let isWritten = false
  const put = writeOf([{ type: 'put', key: encodeText('k'), value: encodeText('in a space') }])
  first.peer.spaces.clientsOf(space).write(put, 10_000, result => {
    isWritten = !('error' in result)
  })
  expect(world.runUntil(() => isWritten)).toBe(true)
  for (const tab of tabs) tab.crash('kept')
  const share: Profile['share'] = ({ name }, join) =>
    new Host(world, name, 'browser', { isShared: true, trace }).restart().startJoin(join)
  return { world, tabs, others, invariants, share }
}

function expectOneSlot({ world, tabs, others, invariants }: Profile, holder: Host): void {
  const old = tabs.filter(({ name }) => name !== holder.name)
  expect(world.runUntil(() => old.every(isDeleted), 3 * minuteMs)).toBe(true)
  expect([...members(holder)].sort()).toEqual([holder, ...others].map(({ status }) => status.id).sort())
  expect([holder.get('k'), holder.put('k', 'new'), holder.adoption.adopted]).toEqual(['old', 'ok', []])
  let stored: unknown
  const read = (view: { get(key: Uint8Array): unknown }) => view.get(encodeText('k'))
  holder.peer.spaces.clientsOf(space).read({ consistency: 'linearizable' }, 10_000, read, found => {
    stored = found ?? 'absent'
  })
  world.runUntil(() => stored !== undefined)
  expect(stored).toBeInstanceOf(Uint8Array)
  expect(invariants.violations).toEqual([])
}

it.each([
  [2, 0],
  [3, 0],
  [4, 0],
  [3, 1],
  [2, 2],
])('%i tabs beside %i other peers become one slot, whichever of them is the main one', (tabCount, otherCount) => {
  for (let main = 0; main < tabCount; main++) {
    const made = profile(1, tabCount, otherCount)
    const holder = made.share(made.tabs[main]!)
    expectOneSlot(made, holder)
    expect(holder.told.filter(line => !/^(adopted|returned)/.test(line))).toEqual([])
  }
})

it('the holder writes all the time while the slots leave', () => {
  const made = profile(2)
  const { world, tabs } = made
  const holder = made.share(tabs[1]!)
  expect(world.runUntil(() => holder.joinError !== 'pending')).toBe(true)
  const failures: string[] = []
  for (let n = 0; n < 600 && tabs.filter(isDeleted).length < 2; n++) {
    const outcome = holder.put('n', `${n}`)
    if (outcome instanceof HarmonyError) failures.push(outcome.code)
    world.run(100)
  }
  expect([tabs.filter(isDeleted).length, failures]).toEqual([2, []])
})

it.each([
  [0, 0],
  [1, 1],
])('the holder in slot %i, beside %i other peers, is killed at every step', (main, otherCount) => {
  let kills = 0
  for (; ; kills++) {
    const made = profile(3, 3, otherCount)
    const { world, tabs } = made
    const holder = made.share(tabs[main]!)
    const disks = tabs.map(({ process }) => process.disk)
    const stateOf = (): string => {
      const { configuration, changePending } = holder.status.raft
      const locks = disks.map(disk => [disk.orphaned, disk.isEmpty, isDeep && disk.operations])
      return JSON.stringify([configuration, changePending, holder.told.length, locks])
    }
    const isOver = (): boolean => disks.filter(disk => disk.isEmpty).length === 2
    for (let step = 0; step < kills && !isOver(); step++) {
      const before = stateOf()
      expect(world.runUntil(() => stateOf() !== before)).toBe(true)
    }
    const wasOver = isOver()
    holder.crash(kills % 2 === 0 ? 'lost' : 'kept')
    expectOneSlot(made, made.share(holder))
    if (wasOver) break
  }
  expect(kills).toBeGreaterThan(15)
})

it('deletes nothing while the holder cannot catch up, although the slot was removed long ago', () => {
  const made = profile(4, 2, 2)
  const { world, tabs, others } = made
  const [main, old] = tabs as [Host, Host]
  const holder = new Host(world, main.name, 'browser').restart()
  expect(holder.join()).toBeUndefined()
  expect(world.runUntil(() => members(holder).length === 3, 3 * minuteMs)).toBe(true)
  holder.crash('kept')
  const shared = made.share(main)
  expect(world.runUntil(() => shared.joinError !== 'pending')).toBe(true)
  // It still takes the leader for alive when it has opened the slot.
  expect(world.runUntil(() => !old.process.disk.orphaned)).toBe(true)
  for (const { name } of others) world.network.cut(name, main.name)
  world.run(minuteMs)
  expect(isDeleted(old)).toBe(false)
  world.network.heal()
  expectOneSlot(made, shared)
})

it('leaves the slot of a separate tab alone while that is open, and after it has reloaded', () => {
  const made = profile(5)
  const { world, tabs } = made
  const [main, separate, closed] = tabs as [Host, Host, Host]
  const holder = made.share(main)
  expect(separate.restart().join()).toBeUndefined()
  const { id } = separate.status
  expect(world.runUntil(() => isDeleted(closed))).toBe(true)
  separate.crash('kept')
  world.run(3000)
  expect(separate.restart().join()).toBeUndefined()
  world.run(minuteMs)
  expect([separate.status.id, members(holder).includes(id)]).toEqual([id, true])
  separate.crash('kept')
  expectOneSlot(made, holder)
})

it('keeps the last vote in an old slot if the holder has asked never to vote', () => {
  const world = new World(6)
  const [voter, learner] = ['voter', 'learner'].map(name => new Host(world, name, 'browser').open()) as [Host, Host]
  expect([voter.join(), voter.put('k', 'old'), learner.join({ requestedRole: 'learner' })]).toEqual([
    undefined,
    'ok',
    undefined,
  ])
  for (const tab of [voter, learner]) tab.crash('kept')
  const holder = new Host(world, 'learner', 'browser', { isShared: true }).restart()
  expect(holder.join({ requestedRole: 'learner' })).toBeUndefined()
  world.run(2 * minuteMs)
  expect([holder.told.length, holder.put('k', 'new'), isDeleted(voter)]).toEqual([1, 'ok', false])
})

it.each([true, false])('names a slot with other data once, and leaves it untouched (in a room: %s)', isInRoom => {
  const world = new World(7)
  const [main, other, empty] = ['main', 'other', 'empty'].map(name => new Host(world, name, 'browser').open())
  expect([main!.put('k', 'main'), other!.put('k', 'other')]).toEqual(['ok', 'ok'])
  for (const tab of [main!, other!, empty!]) tab.close()
  const before = JSON.stringify(other!.process.disk.contents())
  main!.process.crash('kept')
  const holder = new Host(world, 'main', 'browser', { isShared: true }).restart()
  if (isInRoom) expect(holder.join()).toBeUndefined()
  world.run(2 * minuteMs)
  expect(holder.told).toEqual(['otherData 1'])
  expect(JSON.stringify(other!.process.disk.contents())).toBe(before)
  other!.process.crash('kept')
  expect(other!.restart().get('k')).toBe('other')
})

it('an empty main slot gets the data of the room from an old slot, which is then deleted', () => {
  const world = new World(8)
  const holder = new Host(world, 'main', 'browser', { isShared: true })
  const old = new Host(world, 'old', 'browser').open()
  expect([old.join(), old.put('k', 'old')]).toEqual([undefined, 'ok'])
  old.crash('kept')
  expect(holder.open().join()).toBeUndefined()
  expect(world.runUntil(() => isDeleted(old))).toBe(true)
  expect([holder.get('k'), members(holder)]).toEqual(['old', [holder.status.id]])
  expect(holder.told.filter(line => line.startsWith('otherData'))).toEqual([])
})
