/**
 * Which replicas are adopted and when, rule by rule (`src/engine/cluster/adoption/other-slots.ts`).
 */
import { describe, expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { clusterId } from '../../../src/base/ids.ts'
import type { AdoptionMode } from '../../../src/engine/cluster/adoption/other-slots.ts'
import { elsewhere, id, ids, Profile, stored, Tab } from './slots-kit.ts'

/** Tab 1 of three voters is alive, and has no leader. Slot 2 is free. */
function two(mode?: AdoptionMode) {
  const profile = new Profile()
  profile.store(2, stored('2', '123'))
  return { profile, tab: new Tab(profile, 1, '123', mode) }
}

describe('ADOPT1, ADOPT2: the grace period', () => {
  it.each([
    ['with a leader', { hasLeader: true }, 8000],
    ['without a leader', {}, 2000],
    ['for the only voter', { hasLeader: true, voters: ids('2') }, 200],
  ])('%s', (_what, own, graceMs) => {
    const { profile, tab } = two()
    profile.hold(2)
    tab.sees(own)
    profile.pass(10_000)
    profile.release(2)
    profile.pass(graceMs - 1)
    expect(tab.did).toEqual([])
    profile.pass(1)
    expect([tab.did, tab.others.adopted]).toEqual([['open 2', 'adopted 2'], ids('2')])
  })

  it('restarts when the slot was held in between, however briefly', () => {
    const { profile, tab } = two()
    for (let i = 0; i < 20; i++) {
      profile.pass(1500)
      profile.hold(2)
      profile.release(2)
    }
    expect(tab.did).toEqual([])
  })

  it('ends early if no leader is elected after one was lost', () => {
    const { profile, tab } = two()
    tab.sees({ hasLeader: true })
    profile.pass(3000)
    tab.sees({ hasLeader: false })
    profile.pass(2499)
    expect(tab.did).toEqual([])
    profile.pass(1)
    expect(tab.did).toEqual(['open 2', 'adopted 2'])
  })

  it('does not read the list again while all voters are held and there is a leader', () => {
    const { profile, tab } = two()
    profile.hold(2)
    tab.sees({ hasLeader: true })
    profile.pass(600_000)
    expect(profile.lists).toBe(1)
  })
})

describe('ADOPT3: one process runs a replica', () => {
  it('is adopted by one of two tabs, and by the other when that dies', () => {
    const { profile, tab } = two()
    const other = new Tab(profile, 3, '123')
    profile.pass(10_000)
    expect([tab.did, other.did]).toEqual([['open 2', 'adopted 2'], []])
    profile.kill('tab 1')
    profile.pass(10_000)
    expect(other.did).toEqual(['open 1', 'adopted 1', 'open 2', 'adopted 2'])
  })

  it('adopts at most eight replicas in one process', () => {
    const profile = new Profile()
    const voters = '0123456789a'
    for (const [slot, name] of [...voters].entries()) profile.store(slot, stored(name, voters))
    const { others } = new Tab(profile, 0, voters)
    profile.pass(60_000)
    expect(others.adopted).toHaveLength(8)
    profile.want(1)
    profile.hold(1)
    profile.pass(5000)
    expect(others.adopted).toHaveLength(8)
    expect(others.adopted).not.toContain(id('1'))
  })
})

describe('ADOPT4: which replicas are adopted', () => {
  it('ignores learners and stores of other clusters, and does not open them again', () => {
    const { profile, tab } = two()
    profile.store(3, stored('5', '123'))
    profile.store(4, stored('4', '4', elsewhere))
    profile.pass(60_000)
    expect(tab.did).toEqual(['open 2', 'adopted 2', 'open 3', 'open 4'])
    expect([...profile.holders.keys()].sort()).toEqual([1, 2])
  })

  it('opens an ignored store again after another process held it', () => {
    const { profile, tab } = two()
    profile.store(3, stored('5', '123'))
    profile.pass(10_000)
    profile.store(3, stored('5', '1235'))
    profile.pass(10_000)
    expect(tab.did.slice(2)).toEqual(['open 3', 'open 3', 'adopted 5'])
  })

  it("runs a peer that only another peer's log promotes, while there is no leader", () => {
    const profile = new Profile()
    // The leader 2 died with the promotion of 3 in its log alone, and 3 is opened first.
    profile.store(2, stored('3', '24'))
    profile.store(3, stored('2', '243'))
    const tab = new Tab(profile, 1, '24')
    profile.pass(20_000)
    expect(tab.did).toEqual(['open 2', 'open 3', 'adopted 2', 'open 2', 'adopted 3'])
  })

  it("follows the leader's configuration if there is a leader, whatever the store says", () => {
    const { profile, tab } = two()
    tab.sees({ voters: ids('134'), hasLeader: true })
    profile.pass(30_000)
    expect(tab.did).toEqual([])
    tab.sees({ voters: ids('124') })
    profile.pass(0)
    expect(tab.did).toEqual(['open 2', 'adopted 2'])
  })

  it('reads a store without an entry once, and records the entry', () => {
    const { profile, tab } = two()
    profile.entries.delete(2)
    tab.sees({ voters: ids('134'), hasLeader: true })
    profile.pass(120_000)
    expect([tab.did, profile.entries.get(2)?.peer]).toEqual([['open 2'], id('2')])
  })

  it('retries a store that cannot be opened after a minute', () => {
    const { profile, tab } = two()
    profile.stores.set(2, 'unusable')
    profile.pass(60_000)
    expect(tab.did).toEqual(['open 2'])
    profile.pass(5000)
    expect(tab.did).toEqual(['open 2', 'open 2'])
  })

  it('adopts nothing outside a room, by ADOPT9, or if it is switched off', () => {
    for (const [mode, own] of [
      ['voters', undefined],
      ['voters', { mayDropData: true }],
      ['none', {}],
    ] as const) {
      const { profile, tab } = two(mode)
      tab.sees(own)
      profile.pass(60_000)
      expect(tab.did).toEqual([])
    }
  })
})

describe('ADOPT5: handing replicas back', () => {
  it('returns a replica with its vote to its owner, and adopts it again when the owner dies', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    profile.want(2)
    profile.hold(2)
    profile.pass(20_000)
    profile.release(2)
    profile.pass(5000)
    const adoption = ['open 2', 'adopted 2']
    expect(tab.did).toEqual([...adoption, 'close 2 hand-over', 'returned 2: its owner is back', ...adoption])
  })

  it('returns a replica that is still being opened', () => {
    const { profile, tab } = two()
    tab.slow = true
    profile.pass(5000)
    expect(profile.holders.get(2)?.by).toBe('tab 1')
    profile.want(2)
    profile.want(2)
    tab.settle()
    expect([profile.holders.has(2), tab.did]).toEqual([false, ['open 2']])
  })

  it('returns a replica once, however often the owner asks', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    tab.slow = true
    for (let i = 0; i < 3; i++) profile.want(2)
    tab.settle()
    expect(tab.did.filter(line => line.startsWith('close'))).toEqual(['close 2 hand-over'])
  })

  it('closes a replica after five seconds without a vote, and not before', () => {
    const { profile, tab } = two()
    profile.pass(5500)
    tab.sees({ voters: ids('134'), hasLeader: true })
    profile.pass(4000)
    tab.sees({ voters: ids('123') })
    profile.pass(4000)
    expect(tab.did).toEqual(['open 2', 'adopted 2'])
    tab.sees({ voters: ids('134') })
    profile.pass(7000)
    expect(tab.did.slice(2)).toEqual(['close 2 hand-over', 'returned 2: it has no vote any more'])
    profile.pass(60_000)
    expect(tab.did).toHaveLength(4)
  })

  it('frees the slot when the peer stops, and retries after a minute', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    tab.stop.get(2)!(new HarmonyError('QUOTA', 'full'))
    profile.pass(59_000)
    expect([profile.holders.has(2), tab.did.slice(3)]).toEqual([false, ['returned 2: QUOTA: full']])
    profile.pass(3000)
    expect(tab.did.slice(4)).toEqual(['open 2', 'adopted 2'])
  })
})

describe('ADOPT7, ADOPT8: ends', () => {
  it('closes running replicas, waits for opening ones, and completes once', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    profile.store(3, stored('3', '123'))
    tab.slow = true
    profile.pass(5000)
    expect(profile.holders.get(3)?.by).toBe('tab 1')
    let closed = 0
    tab.others.close(undefined, () => void closed++)
    expect(closed).toBe(0)
    tab.settle()
    expect([closed, [...profile.holders.keys()]]).toEqual([1, [1]])
    expect(tab.did.slice(2)).toEqual(['close 2 as a tab', 'open 3', 'returned 2: this database was closed'])
    profile.pass(60_000)
    expect(tab.did).toHaveLength(5)
  })

  it('closes adopted replicas when this peer leaves the room', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    tab.sees(undefined)
    tab.others.leave(() => void tab.did.push('left'))
    expect(tab.did.slice(2)).toEqual(['close 2 as a tab', 'returned 2: this peer left the room', 'left'])
  })

  it('stops a replica at once when its lock is lost, even while it closes', () => {
    const { profile, tab } = two()
    profile.pass(5000)
    const { events } = profile.holders.get(2)!
    tab.slow = true
    profile.want(2)
    events?.onLost()
    const returned = 'returned 2: another process took the lock of its storage'
    expect(tab.did.slice(2)).toEqual(['close 2 hand-over', 'lose 2', returned])
    tab.settle()
    expect(tab.did).toHaveLength(5)
  })
})

describe('ADOPT11: an empty peer', () => {
  const empty = { isEmpty: true, hasLeader: true, cluster: elsewhere, voters: ids('1') }

  it('waits until the list is read, and then only for the room of a listed slot', () => {
    const { profile, tab } = two()
    const rooms = () => ['r', 's'].map(room => tab.others.isHeldNearby(room))
    expect(rooms()).toEqual([true, true])
    profile.pass(0)
    expect(rooms()).toEqual([true, false])
  })

  it('waits for a store without an entry until it was read, or has failed to open', () => {
    const ofNoRoom = stored('2', '2', clusterId('e'.repeat(32)))
    for (const store of [{ ...ofNoRoom, entry: { ...ofNoRoom.entry, home: 0 } }, 'unusable'] as const) {
      const { profile, tab } = two()
      profile.entries.delete(2)
      profile.stores.set(2, store)
      tab.sees(empty)
      profile.pass(1000)
      expect(tab.others.isHeldNearby('r')).toBe(true)
      profile.pass(2000)
      expect([tab.others.isHeldNearby('r'), tab.did]).toEqual([false, ['open 2']])
    }
  })

  it.each(['list', 'take'] as const)('waits while the browser fails to %s slots, and says so once', call => {
    const { profile, tab } = two()
    profile.failing = call
    tab.sees(empty)
    profile.pass(20_000)
    expect([tab.others.isHeldNearby('r'), tab.did]).toEqual([true, ['STORAGE_LOST']])
    profile.failing = undefined
    profile.pass(4000)
    expect(tab.others.adopted).toEqual(ids('2'))
  })

  it('reports a silent holder once', () => {
    const { profile, tab } = two()
    profile.hold(2)
    tab.sees(empty)
    profile.pass(4999)
    expect(tab.did).toEqual([])
    profile.pass(60_000)
    expect([tab.did, tab.others.isHeldNearby('r')]).toEqual([['TIMEOUT'], true])
  })
})

describe('ADOPT12: old slots', () => {
  it('dismisses one replica at a time, and none while a change of members is pending', () => {
    const { profile, tab } = two('sole')
    profile.store(3, stored('3', '123'))
    profile.pass(1000)
    tab.sees({ hasLeader: true })
    profile.pass(20_000)
    expect(tab.did).toEqual(['open 2', 'adopted 2', 'open 3', 'adopted 3'])
    tab.slow = true
    tab.sees({ members: ids('123') })
    profile.pass(20_000)
    expect(tab.did.slice(4)).toEqual(['close 2 remove'])
  })

  it('runs a replica again if its removal has failed, and deletes it only after a linearizable read', () => {
    const { profile, tab } = two('sole')
    tab.sees({ hasLeader: true, members: ids('123') })
    profile.pass(30_000)
    expect([tab.did.filter(line => line.startsWith('close')).length, tab.others.adopted]).toEqual([1, ids('2')])
    tab.hasCaughtUp = false
    tab.sees({ voters: ids('1'), members: ids('13') })
    profile.pass(120_000)
    expect(profile.stores.has(2)).toBe(true)
    tab.hasCaughtUp = true
    profile.pass(10_000)
    expect([...profile.stores.keys()]).toEqual([1])
  })
})
