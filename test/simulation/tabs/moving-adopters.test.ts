/** ADOPT9: tabs that run the replicas of closed ones, and leave their room or enter another one. */
import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { codeOfJoin, Host } from '../hosts/simulated-host.ts'

const discards = { onConflict: 'discard-local' } as const

/** Tabs of one browser, which all vote in the room `r`. It has data. */
function browser(seed: number, count = 3): { world: World; tabs: Host[] } {
  const world = new World(seed)
  const tabs = Array.from({ length: count }, (_, n) => new Host(world, `tab ${n}`, 'browser', { adopts: true }).open())
  for (const tab of tabs) expect(tab.join()).toBeUndefined()
  expect(tabs[0]!.put('k', 'old')).toBe('ok')
  expect(world.runUntil(() => voters(tabs[0]!).length === count, 20_000)).toBe(true)
  return { world, tabs }
}

/** The first tab runs the replicas of the others, which were killed. */
function survivor(seed: number): { world: World; tab: Host } {
  const { world, tabs } = browser(seed)
  const [tab, ...others] = tabs as [Host, ...Host[]]
  for (const other of others) other.crash()
  const isAlone = (): boolean => tab.adoption.adopted.length === others.length && tab.status.health === 'ok'
  expect(world.runUntil(isAlone, 20_000)).toBe(true)
  return { world, tab }
}

const voters = (host: Host): readonly PeerId[] => host.status.raft.configuration.voters

/** A peer outside the browser. */
function other(world: World, name: string, room: string, value?: string): Host {
  const host = new Host(world, name).open()
  expect(host.join({ room })).toBeUndefined()
  if (value !== undefined) expect(host.put('k', value)).toBe('ok')
  return host
}

it('a tab that moves to another room at once leaves the others a majority', () => {
  const { world, tab } = survivor(1)
  other(world, 'founder', 's', 'new')
  const left = other(world, 'left', 'r')
  expect(world.runUntil(() => voters(left).includes(left.status.id), 20_000)).toBe(true)
  tab.leave()
  expect(tab.join({ room: 's', ...discards })).toBeUndefined()
  world.run(10_000)
  expect(left.put('k', 'newer')).toBe('ok')
  expect(tab.get('k')).toBe('new')
})

it('a tab that has left brings no data to another room', () => {
  for (const laterMs of [0, 10_000]) {
    const { world, tab } = survivor(3)
    tab.leave()
    world.run(5000)
    tab.startJoin({ room: 's' })
    world.run(laterMs)
    const founder = new Host(world, 'founder').open().startJoin({ room: 's' })
    expect(world.runUntil(() => [tab, founder].every(host => host.joinError !== 'pending'), 60_000)).toBe(true)
    expect([codeOfJoin(tab), codeOfJoin(founder), founder.get('k')]).toEqual(['ROOM_CONFLICT', 'ok', undefined])
  }
})

it('a tab can give up its data for another database in its room', () => {
  const { world, tabs } = browser(2)
  const [tab] = tabs as [Host]
  for (const one of tabs) one.crash('kept')
  other(world, 'founder', 'r', 'new')
  expect(tab.restart().join()).toBeUndefined()
  expect(tab.told).toContain('error ROOM_CONFLICT')
  tab.leave()
  expect(tab.join(discards)).toBeUndefined()
  expect(tab.get('k')).toBe('new')
})

it.each(['fail', 'discard-local'] as const)('a tab returns to a room where all others are closed (%s)', onConflict => {
  const { world, tab } = survivor(5)
  const { id } = tab.status
  tab.leave()
  world.run(5000)
  expect(tab.join({ onConflict })).toBeUndefined()
  expect([tab.get('k'), tab.status.id]).toEqual(['old', id])
})

it('a tab brings the closed ones to a new room, if they are a majority', () => {
  const { world, tabs } = browser(6)
  for (const one of tabs) one.crash('kept')
  const founder = other(world, 'founder', 's')
  expect(tabs[1]!.restart().join({ room: 's' })).toBeUndefined()
  expect(world.runUntil(() => founder.status.health === 'ok' && founder.get('k') === 'old', 20_000)).toBe(true)
})

it('no room dissolves into a cluster of closed tabs that cannot go on', () => {
  const { world, tabs } = browser(4)
  tabs.pop()!.leave()
  const others = ['x', 'y', 'z'].map(name => other(world, name, 'r'))
  expect(world.runUntil(() => voters(others[0]!).length === 5, 20_000)).toBe(true)
  for (const tab of tabs) tab.crash('kept')
  const founder = other(world, 'founder', 's')
  const [tab] = tabs as [Host]
  tab.restart().startJoin({ room: 's' })
  expect(world.runUntil(() => tab.adoption.adopted.length === 1, 20_000)).toBe(true)
  expect(world.runUntil(() => tab.joinError !== 'pending', 60_000)).toBe(true)
  expect(codeOfJoin(tab)).toBe('ROOM_CONFLICT')
  expect(founder.put('k', 'new')).toBe('ok')
})
