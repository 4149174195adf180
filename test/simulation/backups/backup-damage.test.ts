/** Objects that are lost or damaged, and what the metrics say, in virtual time. */
import { describe, expect, it } from 'vitest'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { refusal } from '../../support/refusal.ts'
import { toLatest, world } from '../hosts/saved-host.ts'
import { latest } from './backup-world.ts'

type World = Awaited<ReturnType<typeof world>>

const stats = (w: World) => w.host.backups!.stats()
const problems = async (w: World) => (await w.cluster.run(w.host.verifyBackup())).problems
const loseNewest = (w: World, folder = w.id) => w.bucket.objects.delete(w.bucket.namesOf(folder).at(-1)!)
const truncate = (w: World, folder = w.id) => w.bucket.objects.set(w.bucket.namesOf(folder)[0]!, new Uint8Array())
const loseAll = (w: World) => w.bucket.namesOf(w.id).map(name => w.bucket.objects.delete(name))
const stops = Object.entries({ close: (w: World) => w.close(), kill: (w: World) => w.machine.crash() })
const saved = { unsentRooms: 0, lagSeconds: 0 }
const gap = refusal('CORRUPT', 'has a gap')

async function written(idleMs = 100_000) {
  const w = await world()
  await w.write(3)
  await w.cluster.advance(idleMs)
  return w
}

describe('SAVE11: a damaged backup', () => {
  describe.each(Object.entries({ truncate, loseNewest, loseAll }))('by %s', (_, damage) => {
    it.each<[string, (w: World) => Promise<unknown>]>([
      ['a write', w => w.write(1)],
      ['a takeover', w => w.cluster.run(w.host.backups!.takeOver())],
    ])('is unsent, also after a kill, until %s', async (_, repair) => {
      const w = await written()
      damage(w)
      w.bucket.requests.length = 0
      expect(await problems(w)).toHaveLength(1)
      await w.cluster.advance(70_000)
      expect(w.bucket.requests.filter(({ verb }) => verb === 'put')).toEqual([])
      w.machine.crash()
      await w.start()
      await w.cluster.advance(5000)
      expect(stats(w).unsentRooms).toBe(1)
      expect(stats(w).lagSeconds).toBeGreaterThan(70)
      await repair(w)
      await w.cluster.advance(10_000)
      expect(stats(w)).toMatchObject(saved)
      w.loseDisks()
      await w.start(toLatest)
      expect(await w.use(db => w.steps.faultOf(db, latest))).toBeUndefined()
    })
  })

  it('is noticed by a restore, and forgotten with its room', async () => {
    const w = await written()
    truncate(w)
    await expect(w.restore(Math.floor(w.wall()), 'copy')).rejects.toMatchObject(gap)
    await w.cluster.advance(10_000)
    expect(stats(w).unsentRooms).toBe(1)
    await w.cluster.run(w.host.rooms.delete('hall'))
    await w.cluster.advance(10_000)
    expect(stats(w)).toMatchObject(saved)
  })

  it('of the registry is repaired by its next commit', async () => {
    const w = await written()
    truncate(w, 'register/')
    expect([(await problems(w)).length, stats(w).unsentRooms]).toEqual([1, 1])
    await w.cluster.run(w.host.rooms.create('other'))
    await w.cluster.advance(5000)
    expect(stats(w)).toMatchObject(saved)
    expect(await problems(w)).toEqual([])
  })

  it('counts on each host of a cell that has seen it, until a verification passes or a takeover', async () => {
    const cell = new CellWorld(1, { sleepAfterMs: 2000 })
    const { cluster, machines } = cell
    const bucket = new SimulatedBucket(cluster)
    for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process) })
    await cell.untilReady()
    const { id } = await cluster.run(machines[0].host.rooms.create('hall'))
    await cell.untilAsleep()
    const unsent = () => machines.map(({ host }) => host.backups!.stats().unsentRooms)
    const bytes = bucket.objects.get(bucket.namesOf(id)[0]!)!.reverse()
    for (const { host } of machines) await cluster.run(host.verifyBackup())
    bytes.reverse()
    await cluster.run(machines[0].host.verifyBackup())
    expect(unsent()).toEqual([0, 1, 1])
    await cluster.run(machines[0].host.backups!.takeOver())
    await cluster.advance(50_000)
    expect(unsent()).toEqual([0, 0, 0])
  })
})

describe('the lag', () => {
  it.each(stops)('goes on after a %s, and ends with the upload', async (_, stop) => {
    const w = await written()
    w.bucket.state = 'down'
    await w.write(1, 100_000)
    for (let n = 0; n < 2; n++) {
      await stop(w)
      await w.start()
      expect(stats(w).lagSeconds).toBeGreaterThan(99)
      await w.cluster.advance(12_000)
    }
    w.bucket.state = 'up'
    await w.cluster.advance(30_000)
    await stop(w)
    await w.start()
    expect(stats(w).lagSeconds).toBeLessThan(5)
  })

  it('grows for a room that cannot wake', async () => {
    const w = await written()
    await w.cluster.run(w.host.platform.disk.remove(w.id))
    w.bucket.objects.clear()
    await w.cluster.advance(100_000)
    expect(stats(w).lagSeconds).toBeGreaterThan(60)
    await w.close()
    await w.start()
    await w.cluster.advance(10_000)
    expect(stats(w).lagSeconds).toBeGreaterThan(70)
  })
})

describe('SAVE12: the loss of the newest objects', () => {
  it.each([...stops, ['sleep', undefined] as const])('fails the restore of a room after a %s', async (_, stop) => {
    const w = await world()
    const moment = await w.write(1)
    await w.write(2, 4000)
    if (stop !== undefined) {
      await stop(w)
      await w.start()
    }
    loseNewest(w)
    for (const at of [undefined, Math.floor(w.wall())]) await expect(w.restore(at, 'copy')).rejects.toMatchObject(gap)
    await w.expectRestores(moment)
  })

  describe.each(stops)('after a %s', (how, stop) => {
    it.each<[string, (w: World) => unknown]>([
      ['of a room', loseNewest],
      ['of a young room, with all others', loseAll],
      ['of the registry', w => loseNewest(w, 'register/')],
    ])('%s fails a whole restore, unless that is partial', async (_, lose) => {
      const w = await written(how === 'kill' ? 70_000 : 0)
      await stop(w)
      lose(w)
      w.loseDisks()
      await expect(w.start(toLatest)).rejects.toMatchObject({ code: 'CORRUPT' })
      w.loseDisks()
      await w.start({ restore: { atMs: latest, isPartial: true } })
      expect(w.reported()).toHaveLength(1)
      await w.cluster.advance(5000)
      w.loseDisks()
      await w.start(toLatest)
    })
  })

  it('is not assumed when a new chain ends before a lost base, at the same state', async () => {
    const w = await written()
    await w.use(db => db.delete('absent'))
    await w.cluster.run(w.host.backups!.takeOver())
    await w.cluster.advance(70_000)
    await w.close()
    w.bucket.objects.clear()
    await w.start()
    await w.cluster.advance(5000)
    w.loseDisks()
    await w.start(toLatest)
    await w.expectRestores(latest)
  })
})
