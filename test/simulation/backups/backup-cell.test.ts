/** The backup of three hosts, in virtual time. */
import { describe, expect, it } from 'vitest'
import { messageOf } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { BackupSettings } from '../../../src/hosting/host/backup/backup-deps.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { type CellMachine, CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { seedsOf } from '../../support/seeds.ts'
import { latest, Steps } from './backup-world.ts'

async function world(seed: number, names: readonly string[]) {
  const cell = new CellWorld(seed, { sleepAfterMs: 2000 })
  const { cluster, machines } = cell
  const bucket = new SimulatedBucket(cluster, seed)
  const wall = (): number => machines[0].process.time.wall()
  const boot = (machine: CellMachine, more: Partial<BackupSettings> = {}) =>
    machine.boot({ backup: bucket.settingsFor(machine.process, more) })
  for (const machine of machines) await boot(machine)
  await cell.untilReady()
  for (const name of names) await cluster.run(machines[0].host.rooms.create(name))
  const rooms = names.map(name => ({ name, steps: new Steps(wall, 5000) }))
  const loseDisks = (): void => {
    for (const machine of machines) {
      machine.crash()
      machine.wipe()
    }
  }
  const expectRooms = async (atMs: number): Promise<void> => {
    await cell.untilReady()
    for (const [i, { name, steps }] of rooms.entries())
      expect(await cell.use(machines[i % 3]!, name, db => steps.faultOf(db, atMs)), name).toBeUndefined()
  }
  return { cell, cluster, machines, bucket, wall, boot, rooms, loseDisks, expectRooms }
}

const restoreTo = (atMs: number) => ({ restore: { atMs, isPartial: false } })

describe('the backup of a cell', () => {
  it('SAVE2: only the leader asks the bucket, and no host does when the room sleeps or wakes', async () => {
    const { cell, cluster, machines, bucket, rooms } = await world(1, ['hall'])
    await cell.untilAsleep()
    await cluster.advance(35_000)
    const before = bucket.chainRequests.length
    await cell.use(machines[1], 'hall', db => rooms[0]!.steps.take(db))
    await cell.untilAsleep()
    for (const machine of machines) {
      await cell.use(machine, 'hall', db => db.get(['a']))
      await cluster.advance(40_000)
    }
    // The high-water marks follow the last upload.
    const requests = bucket.chainRequests.slice(before).map(({ verb, name }) => `${verb} ${name.split('/')[0]}`)
    expect(requests).toEqual(['list rooms', 'put rooms', 'list register', 'put register'])
  })

  it('SLEEP4: a room that sleeps unsent is saved although its leader never returns', async () => {
    const { cell, cluster, machines, bucket, rooms, boot, loseDisks, expectRooms } = await world(1, ['hall'])
    await cell.untilAsleep()
    bucket.state = 'down'
    await cell.use(machines[1], 'hall', db => rooms[0]!.steps.take(db))
    await cell.untilAsleep()
    machines.find(({ host }) => host.backups!.stats().unsentRooms > 0)!.crash()
    bucket.state = 'up'
    await cluster.advance(60_000)
    loseDisks()
    for (const machine of machines) await boot(machine, restoreTo(latest))
    await expectRooms(latest)
  })

  it('SAVE1: a backup that is added in a rolling restart gets every room', async () => {
    const cell = await new CellWorld(1, { sleepAfterMs: 200 }).start()
    const { cluster, machines } = cell
    const bucket = new SimulatedBucket(cluster)
    for (let n = 0; n < 6; n++) await cluster.run(machines[0].host.rooms.create(`r${n}`))
    await cell.untilAsleep()
    for (const machine of machines) {
      await cluster.run(machine.close())
      await machine.boot({ backup: bucket.settingsFor(machine.process) })
      await cell.untilReady()
      await cluster.advance(3000)
      // Whichever host has led them, and although the others have no backup yet.
      expect(machine.roomIds.filter(id => bucket.namesOf(id).length === 0)).toEqual([])
    }
    // The high-water marks follow the last upload.
    await cluster.advance(35_000)
    const requests = bucket.chainRequests.length
    await cluster.advance(40_000)
    expect(bucket.chainRequests).toHaveLength(requests)
  })

  it('SLEEP4: a host whose local list is new does not take a room for saved', async () => {
    const { cell, cluster, machines, bucket, rooms, boot, loseDisks, expectRooms } = await world(1, ['hall'])
    await cell.untilAsleep()
    bucket.state = 'down'
    await cell.use(machines[1], 'hall', db => rooms[0]!.steps.take(db))
    await cell.untilAsleep()
    for (const machine of machines) machine.crash()
    bucket.state = 'up'
    for (const machine of machines) machine.lose('local')
    for (const machine of machines) await boot(machine)
    await cluster.advance(10_000)
    loseDisks()
    for (const machine of machines) await boot(machine, restoreTo(latest))
    await expectRooms(latest)
  })

  it('SAVE7: a room whose creation is given up during a restore is created again, and not left out', async () => {
    const { cell, machines, boot, loseDisks, expectRooms } = await world(1, ['hall'])
    await cell.untilAsleep()
    loseDisks()
    let attempts = 0
    for (const machine of machines) {
      const { cell: own, changes } = await boot(machine, restoreTo(latest))
      const spread = own.spread.bind(own)
      own.spread = async room => void (await (++attempts === 1 ? changes.delete(room.name) : spread(room)))
    }
    await expectRooms(latest)
    expect(attempts).toBe(2)
  })

  it('SAVE8: a bucket that was emptied gets all rooms again, whichever host leads them', async () => {
    const names = ['busy', 'asleep', 'held-a', 'held-b', 'held-c']
    const { cell, cluster, machines, bucket, rooms, boot, loseDisks, expectRooms } = await world(1, names)
    for (const { name, steps } of rooms) await cell.use(machines[0], name, db => steps.take(db))
    await cell.untilAsleep()
    for (const [i, { host }] of machines.entries()) await cluster.run(host.enter(names[2 + i]!))
    await cluster.advance(10_000)
    bucket.objects.clear()
    await cell.use(machines[1], 'busy', db => rooms[0]!.steps.take(db))
    await cluster.advance(10_000)
    expect(machines.flatMap(({ reports }) => reports.map(({ error }) => messageOf(error)))).toEqual([
      expect.stringContaining('saves all rooms again'),
    ])
    loseDisks()
    for (const machine of machines) await boot(machine, restoreTo(latest))
    await expectRooms(latest)
  })

  it.each(['a second host', 'old directories'])(
    'OWNER1: after %s, all hosts are fenced, and one takes over',
    async cause => {
      const { cell, cluster, machines, bucket, rooms, boot, loseDisks, expectRooms } = await world(1, ['hall'])
      const fenced = () => machines.map(({ host }) => host.backups!.stats().fenced)
      await cell.untilAsleep()
      if (cause === 'a second host') {
        const second = new HostMachine(cluster, 'second')
        await cluster.run(second.start({ backup: bucket.settingsFor(second.process, restoreTo(latest)) }))
      } else {
        const copies = machines.map(machine => machine.copyDirectories())
        await cell.use(machines[0], 'hall', db => db.put(['a'], -1))
        await cell.untilAsleep()
        for (const machine of machines) machine.crash()
        for (const putBack of copies) putBack()
        for (const machine of machines) await boot(machine)
      }
      await cluster.advance(40_000)
      expect(fenced()).toEqual([true, true, true])
      await cell.use(machines[1], 'hall', db => rooms[0]!.steps.take(db))
      await cluster.run(machines[2].host.takeOverBackup())
      await cluster.advance(20_000)
      expect(fenced()).toEqual([false, false, false])
      loseDisks()
      for (const machine of machines) await boot(machine, restoreTo(latest))
      await expectRooms(latest)
    },
  )

  it('SAVE9: a rollback reaches all hosts, also one that is away, and survives the death of its host', async () => {
    const { cell, cluster, machines, wall, rooms, boot, loseDisks, expectRooms } = await world(1, ['hall'])
    const [a, b, c] = machines
    const { steps } = rooms[0]!
    await cell.use(a, 'hall', db => steps.take(db))
    await cluster.advance(100)
    const at = Math.floor(wall())
    await cluster.advance(100)
    await cell.use(a, 'hall', db => steps.take(db))
    const old = await cluster.run(b.host.enter('hall'))
    const expectOnly = (id: string) =>
      cell.until('only that room is left', () => cell.running.every(({ roomIds }) => `${roomIds}` === id))

    a.host.rooms.restore('hall', { at, replace: true }).catch(() => {})
    await cell.until('the new room is being filled', () => a.roomIds.length === 2)
    a.crash()
    await cluster.advance(40_000)
    expect(await cluster.run(b.host.registry.busyRows())).toEqual([])
    await expectOnly(old.room.id)
    expect(await cell.use(c, 'hall', db => db.get(['a']))).toBe(2)

    const { id } = await cluster.run(c.host.rooms.restore('hall', { at, replace: true }))
    await expectOnly(id)
    await expect(cluster.run(old.room.db.put(['a'], 0))).rejects.toMatchObject({ code: 'CLOSED' })
    await boot(a)
    await expectRooms(at)
    await expectOnly(id)
    await cluster.advance(5000)
    loseDisks()
    for (const machine of machines) await boot(machine, restoreTo(latest))
    await expectRooms(at)
  })

  it('SAVE3, SAVE7: comes back as it was at any moment, after kills before and during the restore', async () => {
    for (const seed of seedsOf(1, 40)) {
      const w = await world(seed, ['ash', 'birch', 'cedar'])
      const { cell, cluster, machines, bucket } = w
      const random = seededRandom(`cell backup ${seed}`)
      const firstMs = Math.ceil(w.wall())
      for (let round = 0; round < 24; round++) {
        if (random.chance(0.3)) bucket.state = (['up', 'down', 'shaky'] as const)[random.below(3)]!
        for (const { name, steps } of w.rooms)
          await cell.use(cell.running[random.below(cell.running.length)]!, name, db => steps.take(db))
        await cluster.advance(random.below(random.chance(0.2) ? 6000 : 600))
        const machine = machines[(round >> 2) % 3]!
        if (round % 4 === 1) machine.crash()
        if (round % 4 !== 2) continue
        if (random.chance(0.3)) machine.wipe()
        await w.boot(machine)
        await cell.untilReady()
      }
      const atMs = random.chance(0.3) ? latest : random.between(firstMs, Math.floor(w.wall()))
      bucket.state = 'up'
      await cluster.advance(60_000)
      w.loseDisks()
      for (const machine of machines) await w.boot(machine)
      const refused = await cluster.run(Promise.race(machines.map(({ host }) => host.started.catch(messageOf))))
      expect(refused).toContain('--restore')
      for (const machine of machines) machine.crash()
      for (const machine of machines) await w.boot(machine, restoreTo(atMs))
      await cell.until('a room is being restored', () => machines.some(({ roomIds }) => roomIds.length > 0))
      const founder = machines.find(({ roomIds }) => roomIds.length > 0)!
      founder.crash()
      await cluster.advance(random.below(30_000))
      await w.boot(founder, restoreTo(atMs))
      await w.expectRooms(atMs)
      expect(bucket.changed).toEqual([])
    }
  })
})
