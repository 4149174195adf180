/** A backup under settings that were left out, changed or left over, in virtual time. */

import { describe, expect, it } from 'vitest'
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import { messageOf } from '../../../src/base/errors.ts'
import type { BackupSettings } from '../../../src/hosting/host/backup/backup-deps.ts'
import { leads } from '../../../src/hosting/host/cell/spread-leaders.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { dayMs, SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { type CellMachine, CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { HostMachine, hostKey, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { strict } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { newKey, toLatest, world } from '../hosts/saved-host.ts'

const saying = (text: string) => expect.stringContaining(text)
const reportsOf = ({ reports }: HostMachine): string[] => reports.map(({ error }) => messageOf(error))
const to = (atMs: number) => ({ restore: { atMs, isPartial: false } })

describe('SAVE16: a cell', () => {
  const names = ['a', 'b', 'c', 'd']

  async function cellWorld() {
    const cell = new CellWorld(1, { sleepAfterMs: 500, keys: [hostKey, newKey] })
    const { cluster, machines } = cell
    const bucket = new SimulatedBucket(cluster)
    for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process) })
    await cell.untilReady()
    for (const name of names) await cluster.run(machines[0].host.rooms.create(name))
    await cell.untilAsleep()
    async function restart(machine: CellMachine, options: MachineOptions = {}): Promise<void> {
      await cluster.run(machine.close())
      await machine.boot({ backup: bucket.settingsFor(machine.process), ...options })
      await cell.untilReady()
    }
    async function restored(): Promise<unknown[]> {
      const spare = new HostMachine(cluster, `spare ${cluster.nowMs}`)
      const host = await cluster.run(spare.start({ backup: bucket.copy().settingsFor(spare.process, toLatest) }))
      return cluster.run(Promise.all(names.map(name => host.use(name, db => db.get('n'))))).finally(() => spare.crash())
    }
    return { cell, cluster, machines, odd: machines[2], bucket, restart, restored }
  }

  const others: Record<string, (cluster: SimulatedCluster, usual: SimulatedBucket) => SimulatedBucket | undefined> = {
    'no backup': () => undefined,
    'another prefix': cluster => new SimulatedBucket(cluster, 0, 's3://simulated/typo'),
    'another endpoint': (_, usual) => usual.copy(),
  }

  it.each(Object.entries(others))('reports a host with %s, and saves the rooms that it leads', async (_, other) => {
    const { cell, cluster, machines, odd, bucket, restart, restored } = await cellWorld()
    await restart(odd, { backup: other(cluster, bucket)?.settingsFor(odd.process) })
    for (const machine of machines) expect(reportsOf(machine)).toContainEqual(saying('--backup'))
    const holds = await cluster.run(Promise.all(names.map(name => odd.host.enter(name))))
    // Random ids decide the elections, so that host may have won none.
    await cluster.advance(1000)
    const { id, local } = holds[0]!.room
    for (const { host } of machines) {
      const room = host.hibernation.roomOf(id)!
      if (host !== odd.host && leads(room)) room.local.peer.room!.transferLeadership(local.peer.id, () => {})
    }
    await cell.until('that host leads a room', () => odd.host.cell.stats()!.roomsLed > 0)
    for (const { room } of holds) await cluster.run(room.db.put('n', 1))
    await cluster.advance(3000)
    expect(await restored()).toEqual(names.map(() => 1))

    bucket.state = 'down'
    for (const { room, release } of holds) await cluster.run(room.db.put('n', 2).finally(release))
    await cell.untilAsleep()
    bucket.state = 'up'
    await cell.until('all is saved', () => machines[0].host.backups!.stats().unsentRooms === 0)
    expect(await restored()).toEqual(names.map(() => 2))
    await cluster.advance(15_000)
    const { wakes } = odd.host.counters
    await cluster.advance(40_000)
    expect(odd.host.counters.wakes).toBe(wakes)
  })

  it('reports another key and retention until they agree, and keeps the longest', async () => {
    const { cell, cluster, machines, odd, bucket, restart } = await cellWorld()
    const at = odd.process.time.wall()
    await cluster.advance(100)
    await cell.use(odd, 'a', db => db.put('n', 1))
    const short = (machine: CellMachine) => ({ backup: bucket.settingsFor(machine.process, { keepMs: 1000 }) })
    await restart(odd, { ...short(odd), keys: [newKey, hostKey] })
    await restart(machines[1], short(machines[1]))
    await cluster.advance(25_000)
    expect(reportsOf(machines[0])).toEqual([saying('c keeps'), saying('b keeps'), saying('another first host key')])
    await cluster.run(machines[0].close())
    await cluster.advance(15_000)
    await machines[0].boot({ backup: bucket.settingsFor(machines[0].process) })
    await cell.untilReady()
    for (const machine of machines.slice(1)) await restart(machine)
    await cluster.run(odd.host.rooms.restore('a', { at, as: 'early' }))
    const reports = machines.map(reportsOf)
    await cluster.advance(65_000)
    expect(machines.map(reportsOf)).toEqual(reports)
  })

  it('reports hosts that each have a folder of their own under one name', async () => {
    const cell = new CellWorld(1)
    for (const machine of cell.machines)
      await machine.boot({ backup: new SimulatedBucket(cell.cluster).settingsFor(machine.process) })
    await cell.cluster.advance(135_000)
    expect(cell.machines.map(reportsOf)).toEqual(Array(3).fill([saying('the same storage')]))
  })

  it('SAVE19: is quiet in a rolling restart under writes, and not if it stops in an outage', async () => {
    const { cell, cluster, machines, odd, bucket, restart } = await cellWorld()
    let writes = true
    const write = async (): Promise<void> => {
      for (let n = 0; writes; n++) {
        await Promise.all(names.map(name => odd.host.use(name, db => db.put('n', n))))
        await pause(odd.host.platform.clock, 20)
      }
    }
    const writing = write()
    await cluster.advance(300)
    for (const machine of machines.slice(0, 2)) await restart(machine)
    writes = false
    await cluster.run(writing)
    expect(machines.flatMap(reportsOf)).toEqual([])
    bucket.state = 'hanging'
    await cell.use(odd, 'a', db => db.put('n', -1))
    await cluster.run(Promise.all(machines.map(machine => machine.close())))
    expect(reportsOf(odd)).toContainEqual(saying('stops with unsent commits'))
  })
})

describe('a single host', () => {
  it('reports each start without its backup, and a room that it deletes stays in the backup', async () => {
    const w = await world()
    const at = await w.write(1)
    for (let i = 0; i < 2; i++) {
      await w.close()
      await w.start({}, { backup: undefined })
    }
    await w.cluster.run(w.host.rooms.delete('hall'))
    await w.close()
    await w.start()
    expect(w.reported()).toEqual(Array(2).fill(saying('saves no commit there')))
    await w.expectRestores(at)
  })

  it('reports another prefix', async () => {
    const w = await world()
    await w.close()
    await w.start(new SimulatedBucket(w.cluster, 0, 's3://typo').settingsFor(w.machine.process))
    expect(w.reported()).toEqual([saying('from s3://simulated to s3://typo')])
  })

  it.each([0, 10_000])('SAVE19: reports a stop %i ms after a commit that the bucket lacks', async afterMs => {
    const w = await world()
    await w.write(1, 0)
    await w.close()
    expect(w.reported()).toEqual([])
    await w.start()
    w.bucket.state = 'hanging'
    await w.write(1, afterMs)
    await w.close()
    expect(w.reported()).toEqual([saying('may lack those of 1 room')])
  })
})

describe('a whole restore', () => {
  it('SAVE17: does not go back to the same moment over newer commits', async () => {
    const w = await world()
    const at = await w.write(1)
    const onNewDisks = async (more: Partial<BackupSettings>): Promise<unknown> => {
      await w.cluster.advance(3000)
      w.loseDisks()
      await w.start(more)
      await w.cluster.advance(3000)
      return w.use(db => db.get(['a']))
    }
    await w.cluster.advance(10)
    await w.write(1)
    expect([await onNewDisks(to(at)), w.reported()]).toEqual([1, []])
    expect([await onNewDisks(to(at)), w.reported()]).toEqual([1, [saying('Remove --at')]])
    await w.use(db => db.put(['a'], 500))
    // The second time, a restore of the latest moment lies between.
    for (let i = 0; i < 2; i++) {
      await expect(onNewDisks(to(at))).rejects.toMatchObject(refusal('EXISTS', 'has newer commits'))
      await w.start(toLatest)
      expect(await w.use(db => db.get(['a']))).toBe(500)
    }
    expect(await onNewDisks(to(at + 1))).toBe(1)
  })

  it('brings back more than the limits allow, which hold for new data', async () => {
    const w = await world({ rules: { ...strict, version: 1, create: () => true, jobs: { remind() {} } } })
    for (const name of ['first', 'second']) {
      const who = await w.host.identify({ id: 'ada', claims: {} }, name)
      const { room, release } = await w.cluster.run(w.host.enter(name, { who, create: true }))
      await w.cluster.run(room.db.transaction(tx => tx.schedule('remind', {}, { afterMs: dayMs })))
      await w.cluster.run(room.db.put('text', name).finally(release))
    }
    await w.close()
    w.loseDisks()
    const limits = { roomsMax: 1, creationsPerUser: 1, awakeMax: 1 }
    await w.start(toLatest, { limits, roomLimits: { bytes: 1, timers: 0, links: 0, writesPerSecond: 1 } })
    await w.cluster.advance(10_000)
    for (const name of ['first', 'second']) expect(await w.use(db => db.get('text'), name)).toBe(name)
    await expect(w.cluster.run(w.host.rooms.create('third'))).rejects.toMatchObject({ code: 'QUOTA' })
    await w.cluster.run(w.host.rooms.restore('first', { replace: true }))
  })
})

it.each(['a room', 'all rooms'])(
  'the restore of %s outlasts an outage at any request, but not a long one',
  async what => {
    const w = await world()
    await w.write(2)
    const restore = (): Promise<unknown> => {
      if (what === 'a room') return w.host.rooms.restore('hall', { replace: true })
      w.loseDisks()
      return w.machine.start({ backup: w.bucket.settingsFor(w.machine.process, toLatest) })
    }
    for (let afterMs = 0; afterMs < 400; afterMs += 50) {
      const outcome = restore().then(() => 'restored', messageOf)
      await w.cluster.advance(afterMs)
      w.bucket.state = 'down'
      await w.cluster.advance(10_000)
      w.bucket.state = 'up'
      expect(await w.cluster.run(outcome)).toBe('restored')
      expect(await w.use(db => db.get(['a']))).toBe(2)
      await w.cluster.advance(15_000)
    }
    w.bucket.state = 'down'
    await expect(w.cluster.run(restore(), 100_000)).rejects.toMatchObject({ code: 'TIMEOUT' })
  },
)
