/** Cells of three hosts: one case for each rule. `cell-faults.test.ts` mixes the faults. */
import { describe, expect, it } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { vacantVoters } from '../../../src/engine/cluster/voters/vacant.ts'
import type { MakeService } from '../../../src/hosting/host/ports.ts'
import { type CellMachine, CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { hostKey, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { strict } from '../../support/open-rules.ts'

const names = (count: number): string[] => Array.from({ length: count }, (_, n) => `r${n}`)
const messagesOf = ({ reports }: CellMachine): string => reports.map(({ error }) => String(error)).join('\n')
const votersOf = (machine: CellMachine, name: string) =>
  [...machine.host.awake()].find(room => room.name === name)!.local.peer.progress().raft.configuration.voters
const leaderOf = (cell: CellWorld): CellMachine => cell.running.find(({ host }) => host.cell.stats()!.roomsLed > 0)!
const readName = (db: Database) => db.get('name')

/** Each room has its name under the key `name`. */
async function cellWith(rooms: number, options: MachineOptions = {}, seed = 1): Promise<CellWorld> {
  const rules = {
    ...strict,
    version: 1,
    setUp: (tx, who) => tx.put('name', who.room!),
  } satisfies MachineOptions['rules']
  const cell = await new CellWorld(seed, { rules, sleepAfterMs: 200, ...options }).start()
  await cell.cluster.run(Promise.all(names(rooms).map(name => cell.machines[0].host.rooms.create(name))))
  return cell
}

const useAll = <T>(cell: CellWorld, { host }: CellMachine, rooms: number, run: (db: Database) => Promise<T>) =>
  cell.cluster.run(Promise.all(names(rooms).map(name => host.use(name, run))))

describe('a host that moves to another address', () => {
  const moves = ['0', 'z'].flatMap(to => ['bac', 'abc', 'cab'].map(order => ({ to, order })))

  it.each(moves.flatMap(move => [false, true].map(isAlias => ({ ...move, isAlias }))))(
    'MUX8: b to $to, with restarts in the order $order; both addresses work: $isAlias',
    async ({ to, order, isAlias }) => {
      const cell = await cellWith(4)
      const [, b] = cell.machines
      if (isAlias) b.reachedAt = ['b', to]
      for (const [step, name] of [...order].entries()) {
        const machine = cell.machines.find(one => one.name === name)!
        await cell.cluster.run(machine.close())
        await cell.use(cell.running[0]!, 'r3', db => db.put('step', step))
        await cell.cluster.run(cell.running[1]!.host.rooms.delete(`r${step}`))
        if (machine === b && !isAlias) b.reachedAt = [to]
        machine.listed = ['a', 'c', to].sort()
        await cell.start()
        expect(await cell.use(machine, 'r3', db => db.get('step'))).toBe(step)
      }
      await cell.until('the deleted rooms are removed', () => cell.machines.every(one => one.roomIds.length === 1))
      expect(cell.machines.map(({ host }) => host.cell.self)).toEqual(['a', to, 'c'])
      expect(cell.machines.map(({ host }) => host.cell.stats()!.hostsLinked)).toEqual([2, 2, 2])
    },
  )

  it('keeps a room whose id a restore has used again after a deletion', async () => {
    const cell = await cellWith(1)
    const { host, roomIds } = cell.machines[0]
    await cell.cluster.run(host.registry.db.put(['gone', 'former', roomIds[0]!], true))
    await cell.cluster.advance(5000)
    expect(await cell.use(cell.machines[0], 'r0', readName)).toBe('r0')
  })

  it('CELL1: two hosts that are each first in their lists found one register', async () => {
    const cell = new CellWorld(1)
    const [a, b] = cell.machines
    b.reachedAt = ['0']
    b.listed = ['0', 'a', 'c']
    await cell.start()
    const { id } = await cell.cluster.run(a.host.rooms.create('hall'))
    expect(await cell.cluster.run(b.host.rooms.get('hall'))).toMatchObject({ id })
  })
})

describe('the start of a cell', () => {
  it('CELL1: needs all three hosts, each of which finds its own address', async () => {
    const cell = new CellWorld(1)
    const [a, b, c] = cell.machines
    await a.boot()
    await b.boot()
    await expect(cell.cluster.run(a.host.rooms.create('hall'))).rejects.toThrow(/A new cell needs all three/)
    expect([a.host.isReady, b.host.isReady]).toEqual([false, false])
    expect(messagesOf(a)).toContain('the host c cannot be reached')
    await c.boot()
    await cell.untilReady()
    expect(cell.machines.map(({ host }) => host.cell.self)).toEqual(['a', 'b', 'c'])
  })

  it('CELL1: two hosts with new disks found no second register, and the survivor serves nothing', async () => {
    const cell = await cellWith(1)
    const [a, b, c] = cell.machines
    for (const machine of cell.machines) machine.crash()
    for (const machine of [a, b]) machine.wipe()
    for (const machine of [a, b]) await machine.boot()
    await cell.cluster.advance(2000)
    await c.boot()
    await cell.cluster.advance(6000)
    expect(cell.machines.map(({ host }) => host.hasStarted)).toEqual([false, false, false])
    await cell.cluster.run(Promise.all(cell.machines.map(machine => machine.close())))
  })

  it('CELL1: refuses to found a registry beside directories of rooms', async () => {
    const cell = await cellWith(1)
    for (const machine of cell.machines) machine.crash()
    for (const machine of cell.machines) machine.lose('register')
    cell.machines[0].wipe()
    for (const machine of cell.machines) await machine.boot()
    await expect(cell.cluster.run(cell.machines[0].host.started)).rejects.toThrow(
      /no host of the cell has the register/,
    )
  })

  it('CELL1: founds no register while a host cannot list its rooms', async () => {
    const cell = await cellWith(1)
    const [a, b, c] = cell.machines
    for (const machine of cell.machines) machine.crash()
    for (const machine of [a, b]) machine.wipe()
    c.lose('register')
    await c.boot()
    c.host.platform.disk.hasRooms = () => {
      throw new Error('input/output error')
    }
    for (const machine of [a, b]) await machine.boot()
    await expect(cell.cluster.run(a.host.started)).rejects.toThrow(/no host of the cell has the register/)
  })

  it('CELL4: one host grows into three, and may then be lost', async () => {
    const cell = new CellWorld(1, { sleepAfterMs: 200 })
    const [a, b, c] = cell.machines
    await cell.cluster.run(c.start())
    for (const name of names(3)) await cell.cluster.run(c.host.rooms.create(name))
    await useAll(cell, c, 3, db => db.put('seat', 'ada'))
    await cell.cluster.run(c.close())
    await cell.start()
    c.crash()
    for (const machine of [a, b])
      expect(await useAll(cell, machine, 3, db => db.get('seat'))).toEqual(['ada', 'ada', 'ada'])
  })

  it('CELL4: a host of a cell does not start alone', async () => {
    const cell = await cellWith(0)
    const [a] = cell.machines
    await cell.cluster.run(a.close())
    await expect(cell.cluster.run(a.start())).rejects.toThrow(/belongs to a cell of three hosts/)
  })

  it('MUX5: links hosts that share any key, and no host with another one', async () => {
    const cell = new CellWorld(1)
    const [a, b, c] = cell.machines
    const other = `hs1_${'n'.repeat(26)}`
    await a.boot({ keys: [other, hostKey] })
    await b.boot({ keys: [hostKey] })
    await c.boot({ keys: [`hs1_${'x'.repeat(26)}`] })
    await cell.cluster.advance(15_000)
    expect(cell.machines.map(({ host }) => host.cell.stats()!.hostsLinked)).toEqual([1, 1, 0])
  })
})

describe('a room of a cell', () => {
  it('HOST2: has three voters when it is ready, so its founder may die at once', async () => {
    const cell = await cellWith(1)
    const [a, b] = cell.machines
    expect(votersOf(a, 'r0')).toHaveLength(3)
    a.crash('lost')
    a.wipe()
    expect(await cell.use(b, 'r0', readName)).toBe('r0')
  })

  it('HOST2, PILOT11: is born on two hosts beside a vacant seat, which the third takes before it is ready', async () => {
    const cell = await cellWith(0)
    const [a, b, c] = cell.machines
    c.crash()
    await cell.cluster.run(a.host.rooms.create('late'))
    expect(votersOf(a, 'late')).toContain(vacantVoters[0])
    await cell.untilAsleep()
    await cell.start()
    a.crash()
    await cell.use(c, 'late', db => db.put('seat', 'ada'))
    expect(votersOf(b, 'late')).not.toContain(vacantVoters[0])
  })

  it('HOST2: another host replaces the row of a founder that has died', async () => {
    const cell = await cellWith(0)
    const [a, b] = cell.machines
    void a.host.create('hall', { fill: () => new Promise(() => {}) })
    await cell.until('it is founded', () => a.roomIds.length > 0)
    const [first] = a.roomIds
    a.crash()
    await cell.cluster.advance(30_000)
    const { id } = await cell.cluster.run(b.host.rooms.create('hall'))
    expect(id).not.toBe(first)
    await cell.start()
    await cell.until('the first directory is gone', () => !a.roomIds.includes(first!))
    expect(a.roomIds).toEqual([id])
  })

  it.each(['missing', 'damaged'])('HOST3: a directory that is %s is filled, under a new peer id', async how => {
    const cell = await cellWith(1)
    const [a, b] = cell.machines
    const before = votersOf(a, 'r0')
    await cell.untilAsleep()
    const [id] = b.roomIds
    if (how === 'missing') b.lose(id!)
    else b.diskOf(id!).decay(20_000, cell.cluster.world.random('rot'))
    expect(await cell.use(b, 'r0', readName)).toBe('r0')
    await cell.until('it has a seat', () => votersOf(a, 'r0').some(voter => !before.includes(voter)))
    await cell.untilAsleep()
    a.crash()
    expect(await cell.use(b, 'r0', readName)).toBe('r0')
  })

  it.each([
    [2, 'NO_QUORUM'],
    [3, 'CORRUPT'],
  ])('HOST3: is refused, and never empty, if %i hosts have lost it', async (lost, code) => {
    const cell = await cellWith(2)
    await cell.untilAsleep()
    const { id } = (await cell.cluster.run(cell.machines[0].host.rooms.get('r0')))!
    for (const machine of cell.machines.slice(0, lost)) machine.lose(id)
    await expect(cell.use(cell.machines[0], 'r0', readName)).rejects.toMatchObject({ code })
    const uses = cell.machines.flatMap(({ host }) =>
      names(2).map(name => host.use(name, readName).catch(() => 'refused')),
    )
    expect(await cell.cluster.run(Promise.all(uses))).toEqual(cell.machines.flatMap(() => ['refused', 'r1']))
  })

  it('HOST3: a room whose log was cut comes as a snapshot, also over a slow line', async () => {
    const cell = await cellWith(1)
    const [a, , c] = cell.machines
    await cell.untilAsleep()
    cell.coreOptions = { checkpointBytes: 20_000 }
    for (let at = 0; at < 6; at++) await cell.use(a, 'r0', db => db.put(at, new Uint8Array(40_000)))
    const hold = await cell.cluster.run(a.host.enter('r0'))
    c.crash()
    c.wipe()
    cell.bytesPerMs = 50
    await cell.start()
    const [room] = c.host.awake()
    expect(room!.local.peer.progress().raft.firstIndex).toBeGreaterThan(1)
    expect(c.host.counters.wakeFailures).toBe(0)
    hold.release()
    a.crash()
    expect(await cell.use(c, 'r0', db => db.get(5))).toHaveLength(40_000)
  })

  it('CELL3: a host is not ready while it fills a room that it has woken for its mark', async () => {
    const cell = await cellWith(1)
    const [a, , c] = cell.machines
    c.crash()
    c.lose(c.roomIds[0]!)
    await cell.untilAsleep()
    await cell.start()
    a.crash()
    expect(await cell.use(c, 'r0', readName)).toBe('r0')
  })

  it('CELL3: a host is not ready while `awakeMax` keeps it from filling its rooms', async () => {
    const cell = await cellWith(6)
    const [a, , c] = cell.machines
    await cell.untilAsleep()
    c.crash()
    c.wipe()
    await c.boot({ limits: { awakeMax: 1 } })
    const hold = await cell.cluster.run(c.host.enter('r0'))
    await cell.cluster.advance(20_000)
    expect([c.host.isReady, messagesOf(c)]).toEqual([false, ''])
    hold.release()
    await cell.untilReady()
    expect(c.roomIds).toEqual(a.roomIds)
  })

  it('CELL3: a room that could not be filled without another host is filled when that returns', async () => {
    const cell = await cellWith(1)
    const [, b, c] = cell.machines
    await cell.untilAsleep()
    for (const machine of [b, c]) machine.crash()
    c.lose(c.roomIds[0]!)
    await c.boot()
    await cell.untilReady()
    expect([c.host.cell.stats()!.roomsBehind, messagesOf(c)]).toEqual([1, expect.stringContaining('cannot catch up')])
    // Until its pauses are long.
    await cell.cluster.advance(13_000)
    await b.boot()
    await cell.until('they are linked', () => c.host.cell.stats()!.hostsLinked === 2)
    await cell.until('it has the room', () => c.host.cell.stats()!.roomsBehind === 0, 3000)
  })

  it('is deleted on all hosts, also on one that was away', async () => {
    const cell = await cellWith(1)
    const [, b, c] = cell.machines
    c.crash()
    await cell.cluster.run(b.host.rooms.delete('r0'))
    await cell.start()
    await cell.until('no host has it', () => cell.machines.every(({ roomIds }) => roomIds.length === 0))
  })
})

describe('sleep in a cell', () => {
  it('SLEEP3: a use on any host keeps the room awake on all, and then it sleeps on all', async () => {
    const cell = await cellWith(1)
    for (const machine of cell.machines) {
      const hold = await cell.cluster.run(machine.host.enter('r0'))
      await cell.cluster.advance(3000)
      expect(cell.machines.map(({ host }) => host.gauges().awake)).toEqual([1, 1, 1])
      hold.release()
      await cell.untilAsleep()
    }
    const wakes = cell.machines.map(({ host }) => host.counters.wakes)
    await cell.cluster.advance(60_000)
    expect(cell.machines.map(({ host }) => host.counters.wakes)).toEqual(wakes)
    expect(cell.machines.map(messagesOf)).toEqual(['', '', ''])
  })

  it('HASTE1, HASTE2: the first write to a sleeping room waits for no timeout and no tick', async () => {
    const cell = await cellWith(4)
    const waits: number[] = []
    for (const machine of cell.machines) {
      await cell.untilAsleep()
      const { nowMs } = cell.cluster
      await useAll(cell, machine, 4, db => db.put('seat', machine.name))
      waits.push(cell.cluster.nowMs - nowMs)
    }
    // In virtual time, where a sync is slow now and then.
    expect(Math.min(...waits)).toBeLessThan(100)
    expect(Math.max(...waits)).toBeLessThan(300)
  })

  it('SLEEP3: a host that returns wakes only the rooms that have changed, and is ready after that', async () => {
    const cell = await cellWith(5)
    const [a, b, c] = cell.machines
    await cell.untilAsleep()
    await cell.cluster.run(c.close())
    await cell.use(b, 'r3', db => db.put('seat', 'ada'))
    await cell.untilAsleep()
    await cell.start()
    expect(c.host.counters.wakes).toBe(1)
    a.crash()
    b.crash()
    const [room] = c.host.awake()
    expect(await cell.cluster.run(room!.db.get('seat', { consistency: 'local' }))).toBe('ada')
  })

  it('SLEEP4: what only the leader knows of a room is on the lists of all hosts', async () => {
    let wakes = 0
    const service: MakeService = ({ local }) => {
      const knows = ++wakes <= 3
      const note = { isUnsent: true, wakeAtMs: local.clock.wall() + 10_000 }
      return { stop: () => (knows && local.peer.progress().raft.role === 'leader' ? note : undefined) }
    }
    const cell = await cellWith(1, { services: () => [service] })
    const leader = leaderOf(cell)
    await cell.untilAsleep()
    await cell.cluster.advance(1000)
    leader.crash()
    expect(cell.running.map(({ host, roomIds }) => host.list.isUnsent(roomIds[0]!))).toEqual([true, true])
    await cell.cluster.advance(15_000)
    expect(wakes).toBe(3 + 2)
  })

  it('SLEEP3: a room that the other hosts have closed is woken there by its next call', async () => {
    const cell = await cellWith(1, { sleepAfterMs: 30_000 })
    const [a, b, c] = cell.machines
    for (const { host } of [b, c]) await cell.cluster.run(host.hibernation.end(a.roomIds[0]!, 'close'))
    for (const { host } of [b, c]) host.list.stop()
    await cell.cluster.advance(8000)
    expect(await cell.use(a, 'r0', readName)).toBe('r0')
  })

  it('SLEEP2: more rooms than `awakeMax` are served in turn from all hosts', async () => {
    const cell = await cellWith(0, { limits: { awakeMax: 3 }, sleepAfterMs: 30_000 })
    for (const name of names(7)) await cell.cluster.run(cell.machines[0].host.rooms.create(name))
    for (let at = 0; at < 21; at++)
      expect(await cell.use(cell.machines[at % 3]!, `r${at % 7}`, readName)).toBe(`r${at % 7}`)
    await cell.cluster.advance(65_000)
    await cell.untilAsleep()
  })
})

describe('a cell with many rooms', () => {
  const rooms = 18
  const awake = { sleepAfterMs: 3_600_000 }

  it('CELL2: idle rooms send nothing, and their leaders are spread, also after a restart', async () => {
    const cell = await cellWith(rooms, awake)
    const isSpread = () => cell.machines.every(({ host }) => host.cell.stats()!.roomsLed >= 3)
    await cell.until('leaders are spread', isSpread)
    await cell.cluster.run(cell.machines[1].close())
    await useAll(cell, cell.machines[0], rooms, readName)
    await cell.start()
    await cell.until('leaders are spread again', isSpread)
    await cell.cluster.advance(10_000)
    const { messages } = cell
    await cell.cluster.advance(10_000)
    // Four pings and four pongs a second, in both directions of three multiplexed connections. Each
    // leader may also still owe its two followers the summary of its last state (`comparison.ts`).
    expect(cell.messages - messages).toBeLessThanOrEqual(41 * 2 * 6 + 2 * (rooms + 1))
  })

  it.each([
    ['is killed', 'kept', 500],
    ['loses power', 'lost', 3000],
  ] as const)('all quiet rooms write again soon after their leader %s', async (_, cache, limitMs) => {
    const cell = await cellWith(rooms, awake)
    const [a, b] = cell.machines
    await useAll(cell, b, rooms, readName)
    await cell.cluster.advance(1500)
    expect(a.host.cell.stats()!.roomsLed).toBeGreaterThan(rooms / 2)
    const { nowMs } = cell.cluster
    a.crash(cache)
    await useAll(cell, b, rooms, db => db.put('seat', 'ada'))
    expect(cell.cluster.nowMs - nowMs).toBeLessThan(limitMs)
  })

  it('creations at the same time outlast a slow register', async () => {
    const cell = await cellWith(0)
    for (const machine of cell.machines) machine.diskOf('register').slowSyncMs = 1500
    await cell.cluster.run(Promise.all(names(12).map(name => cell.machines[0].host.rooms.create(name))))
    expect(await cell.cluster.run(cell.machines[0].host.rooms.list())).toHaveLength(12)
  })

  it('CELL1: a host with a new disk gets the awake rooms first, 16 at a time', async () => {
    const cell = await cellWith(rooms)
    const [a, b, c] = cell.machines
    await cell.untilAsleep()
    c.crash()
    c.wipe()
    const hold = await cell.cluster.run(a.host.enter('r9'))
    c.opened.length = 0
    await c.boot()
    let filling = 0
    await cell.until('it is ready', () => {
      filling = Math.max(filling, c.host.hibernation.count - [...c.host.awake()].length)
      return c.host.isReady
    })
    expect([c.opened[2], filling, c.roomIds]).toEqual([hold.room.id, 16, b.roomIds])
    b.crash()
    expect(await useAll(cell, c, rooms, readName)).toEqual(names(rooms))
  })

  it('CELL3: a rolling restart fails no write', async () => {
    const cell = await cellWith(4, awake)
    for (const [at, machine] of cell.machines.entries()) {
      const { host } = cell.machines[(at + 1) % 3]!
      let isOver = false
      const writing = names(4).map(async name => {
        for (; !isOver; await new Promise<void>(resolve => host.platform.clock.after(30, resolve)))
          await host.use(name, db => db.put('seat', at))
      })
      const closing = machine.close()
      expect(machine.host.isReady).toBe(false)
      await cell.cluster.run(closing)
      await cell.start()
      isOver = true
      await cell.cluster.run(Promise.all(writing))
    }
    expect(cell.machines.map(messagesOf)).toEqual(['', '', ''])
  })

  it('a host that is cut off is not ready, and one that lacks a single multiplexed connection serves every room', async () => {
    const cell = await cellWith(4, awake)
    const [a, b] = cell.machines
    cell.isolate(b)
    await cell.until('it is not ready', () => !b.host.isReady)
    await expect(cell.use(b, 'r0', readName)).rejects.toMatchObject({ retryable: true })
    cell.cuts.delete('bc')
    cell.cuts.delete('cb')
    await cell.untilReady()
    await cell.cluster.advance(10_000)
    for (const machine of [a, b]) expect(await useAll(cell, machine, 4, readName)).toEqual(names(4))
  })

  it("MUX2: one room's large values hold up no write in another", async () => {
    const cell = await cellWith(2, awake)
    const [a] = cell.machines
    cell.bytesPerMs = 2000
    let isOver = false
    const large = a.host.use('r0', db => db.put('large', new Uint8Array(4_000_000))).finally(() => (isOver = true))
    const waits: number[] = []
    while (!isOver) {
      const { nowMs } = cell.cluster
      await cell.use(a, 'r1', db => db.put('seat', nowMs))
      waits.push(cell.cluster.nowMs - nowMs)
    }
    await large
    // The line takes two seconds for the value, and 130 ms for a window.
    expect(waits.length).toBeGreaterThan(4)
    expect(Math.max(...waits)).toBeLessThan(600)
  })
})
