/** Timers among devices whose wall clocks disagree: through each way in, and beside 0.11. */
import { describe, expect, it } from 'vitest'
import { type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { openTimers } from '../../../src/app/timers/open-timers.ts'
import { roomTimers } from '../../../src/hosting/host/room-timers.ts'
import type { Database, ScheduleOptions, Transaction } from '../../../src/index.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { lastRelease } from '../../released/fixture.ts'
import { strict } from '../../support/open-rules.ts'
import { MixedRoom, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'
import { browserWith, room as tabsRoom } from '../tabs/shared-tabs-setup.ts'

const hourMs = 3_600_000
const holdMs = 120_000
const hold = (tx: Transaction, args?: unknown) => tx.schedule('end', args, { id: 'hold', afterMs: holdMs })
const newAborter = () => new AbortController()

/** @param runs Which peers have the code. The first peer leads. */
async function roomOf(runs: (at: number) => boolean = () => true, more: PeerOptions = {}) {
  const cluster = simulate(1)
  const ran: unknown[] = []
  const code = {
    jobs: { end: (_: Transaction, args: unknown) => void ran.push(args), fail: () => Promise.reject(ran.push('fail')) },
    actions: { mail: (args: unknown) => void ran.push(args) },
  }
  const peers: SimulatedPeer[] = []
  for (let at = 0; at < 3; at++) {
    const peer = cluster.peer(`p${at}`, { ...more, ...(runs(at) && code) }) as unknown as SimulatedPeer
    await peer.open()
    await peer.join()
    peers.push(peer)
  }
  // The room falls idle.
  await cluster.advance(15_000)
  const [leader, member, third] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  expect(leader.db.cluster.status().role).toBe('leader')
  const schedule = (peer: SimulatedPeer, name: string, options?: ScheduleOptions) =>
    cluster.run(peer.db.transaction(tx => tx.schedule(name, name, options)))
  /** The minutes until the hold ends, by this peer's clock. */
  const minutesLeft = async (peer = third) =>
    Math.round(((await cluster.run(peer.db.timers.get('hold')))!.atMs - peer.time.wall()) / 60_000)
  return { cluster, leader, member, third, ran, schedule, minutesLeft }
}

describe('TIME3: a runner whose clock is ahead', () => {
  it.each([
    ['end', true],
    ['end', false],
    ['mail', false],
  ])('starts "%s" in time (the others have the code: %s)', async (name, allRun) => {
    const { cluster, leader, member, ran, schedule } = await roomOf(at => allRun || at === 1)
    await schedule(leader, name, { afterMs: holdMs })
    await cluster.advance(60_000)
    member.time.jumpWall(hourMs)
    await cluster.advance(holdMs - 61_000)
    expect(ran).toEqual([])
    await cluster.advance(3000)
    expect(ran).toEqual([name])
  })

  it('delays neither its own timers that are due at once, nor their retries', async () => {
    const { cluster, member, ran, schedule } = await roomOf(at => at === 1)
    member.time.jumpWall(hourMs)
    await schedule(member, 'end', { afterMs: holdMs })
    await schedule(member, 'mail')
    await schedule(member, 'fail')
    await cluster.advance(3000)
    expect(ran).toEqual(['mail', 'fail', 'fail'])
    const [waiting] = await cluster.run(member.db.timers.list({ name: 'end' }))
    await cluster.run(member.db.timers.retry(waiting!.id))
    await cluster.advance(1000)
    expect(ran).toContain('end')
  })

  it('follows a new leader, also after it has led itself', async () => {
    const { cluster, leader, member, third, ran, schedule } = await roomOf()
    await schedule(third, 'end', { afterMs: holdMs })
    leader.freeze()
    await cluster.advance(10_000)
    leader.time.jumpWall(hourMs)
    leader.thaw()
    await cluster.advance(40_000)
    expect([leader.db.cluster.status().role, ran]).toEqual(['follower', []])
    await cluster.run(member.db.put('awake', true))
    await cluster.advance(holdMs)
    expect(ran).toEqual(['end'])
  })

  it('catches up with a leader whose clock is corrected', async () => {
    const { cluster, leader, member, ran, schedule } = await roomOf(at => at === 1)
    leader.time.jumpWall(-hourMs)
    await schedule(member, 'end', { afterMs: 1000 })
    await cluster.advance(60_000)
    expect(ran).toEqual([])
    leader.time.jumpWall(hourMs)
    await cluster.advance(31_000)
    expect(ran).toEqual(['end'])
  })
})

describe('TIME12: the hold of a device whose clock is behind', () => {
  const ways: Record<string, (db: Database) => Promise<unknown>> = {
    'a transaction': db => db.transaction(hold),
    'one that has read': db => db.transaction(async tx => hold(tx, await tx.get('seat'))),
    'one without a time limit': db => db.transaction(hold, { timeoutMs: Infinity }),
    'one with locks': db => db.transaction(hold, { locking: 'pessimistic' }),
    'one with an idempotency key': db => db.transaction(hold, { idempotencyKey: 'once' }),
    'one of a space': db => db.space('hall').transaction(tx => [tx.put('seat', 1), hold(tx.in(db))]),
    async 'a prepared one'(db) {
      const tx = await db.begin()
      hold(tx)
      await db.prepared.commit((await tx.prepare()).id)
    },
    'a mutator': db =>
      (db as Database & { mutate: { hold(): { committed: Promise<unknown> } } }).mutate.hold().committed,
  }

  it.each(Object.entries(ways))('lasts its time in %s', async (_, way) => {
    const { cluster, member, minutesLeft } = await roomOf(() => true, { mutators: { hold } })
    member.time.jumpWall(-hourMs)
    await cluster.run(way(member.db))
    expect(await minutesLeft()).toBe(2)
  })

  it('leaves tx.nowMs, atMs and the arguments as they are', async () => {
    const { cluster, member } = await roomOf()
    member.time.jumpWall(-hourMs)
    const atMs = member.time.wall() + 2 * hourMs
    const write = (tx: Transaction) => {
      const seats = [1]
      hold(tx, seats)
      seats.push(2)
      tx.schedule('end', tx.nowMs === member.time.wall(), { atMs })
    }
    await cluster.run(member.db.transaction(write))
    expect(await cluster.run(member.db.timers.list())).toMatchObject([{ args: [1] }, { args: true, atMs }])
  })

  it('SKEW1: is right after a jump, a restart and a change of leaders', async () => {
    const { cluster, leader, member, third, minutesLeft } = await roomOf(() => false)
    const left = async (by: SimulatedPeer) => {
      await cluster.run(member.db.transaction(hold))
      return minutesLeft(by)
    }
    expect(await left(leader)).toBe(2)
    member.time.jumpWall(-hourMs)
    expect(await left(leader)).toBe(2)
    third.time.jumpWall(hourMs)
    await cluster.run(leader.db.cluster.transferLeadership(third.db.cluster.status().self))
    expect(await left(third)).toBe(2)
    member.crash()
    await member.open()
    await member.join()
    expect(await left(third)).toBe(2)
  })

  it('is right if the device wakes, and believes that it still leads', async () => {
    const { cluster, leader, member, minutesLeft } = await roomOf()
    await cluster.run(leader.db.transaction(hold))
    leader.freeze()
    await cluster.advance(10_000)
    await cluster.run(member.db.put('seat', 1))
    leader.time.jumpWall(-hourMs)
    leader.thaw()
    await cluster.run(leader.db.transaction(hold))
    expect(await minutesLeft()).toBe(2)
  })

  it('is right if the clock is corrected before the commit', async () => {
    const { cluster, member, minutesLeft } = await roomOf()
    member.time.jumpWall(-hourMs)
    await cluster.run(member.db.transaction(tx => [hold(tx), member.time.jumpWall(hourMs)]))
    expect(await minutesLeft()).toBe(2)
  })

  it('is right if it was made in an outage', async () => {
    const { cluster, member, minutesLeft } = await roomOf()
    member.time.jumpWall(-hourMs)
    cluster.isolate(member.name)
    const held = member.db.transaction(hold, { timeoutMs: Infinity })
    await cluster.advance(60_000)
    cluster.heal()
    await cluster.run(held)
    expect(await minutesLeft()).toBe(1)
  })

  it('SKEW2: clocks that agree need no correction, however slow the line', async () => {
    const { cluster, member } = await roomOf()
    cluster.shape(member.name, { roundTripMs: 400 })
    const [, nowMs] = await cluster.run(member.db.transaction(tx => [hold(tx), tx.nowMs] as const))
    expect(await cluster.run(member.db.timers.get('hold'))).toMatchObject({ atMs: nowMs + holdMs })
  })
})

it('a tab that does not run the peer schedules and runs by the leader, too', async () => {
  const { cluster, browser, tabs, dbs, others, run } = await browserWith(2, 1)
  await run(dbs[0].cluster.join(tabsRoom))
  const jump = (ms: number) => {
    for (const { name, time } of cluster.world.processes) if (name !== 'p0') time.jumpWall(ms)
  }
  const ran: unknown[] = []
  const jobs = { end: () => void ran.push('end') }
  const core = await tabs[1].opened
  const runner = openTimers(dbs[1], { core, jobs, actions: undefined, newAborter, onFailure: undefined })
  jump(-hourMs)
  await run(dbs[1].transaction(hold))
  jump(2 * hourMs)
  await cluster.advance(holdMs - 1000)
  expect([others[0]!.cluster.status().role, ran]).toEqual(['leader', []])
  await cluster.advance(3000)
  expect(ran).toEqual(['end'])
  runner.stop()
  browser.dispose()
})

it.each([hourMs, -hourMs])('a host whose clock is off by %i ms neither ends a hold nor wakes its room', async ms => {
  let runs = 0
  const cell = new CellWorld(1, {
    rules: { ...strict, version: 1, jobs: { end: () => void runs++ } },
    sleepAfterMs: 1000,
    services: host => [roomTimers(host, newAborter)],
  })
  const { machines, cluster } = await cell.start()
  await cluster.run(machines[0].host.rooms.create('hall'))
  const roles = []
  for (const machine of machines) roles.push(await cell.use(machine, 'hall', async db => db.cluster.status().role))
  const wrong = machines[roles.indexOf('follower')]!
  wrong.process.time.jumpWall(ms)
  await cell.use(ms < 0 ? wrong : machines[roles.indexOf('leader')]!, 'hall', db => db.transaction(hold))
  await cell.untilAsleep()
  const { wakes } = wrong.host.counters
  await cluster.advance(holdMs - 20_000)
  expect([runs, wrong.host.counters.wakes]).toEqual([0, wakes])
  await cell.until('the hold ends', () => runs > 0, 60_000)
})

it('SKEW3: beside the last release, a device goes by its own clock, and sends nothing new', async () => {
  const room = new MixedRoom(1)
  const [old, device] = await room.start([await releasedBuild(lastRelease), thisBuild])
  const atMsOn = async ({ db, process }: typeof old) => {
    await room.cluster.run(db.transaction(tx => hold(tx as Transaction)))
    return Math.round(((await room.cluster.run(db.timers.get('hold')))!.atMs - process.time.wall()) / 60_000)
  }
  device.process.time.jumpWall(-hourMs)
  expect([await atMsOn(device), await atMsOn(old)]).toEqual([2, 2])
  expect(old.events.filter(({ type }) => type === 'error')).toEqual([])
})
