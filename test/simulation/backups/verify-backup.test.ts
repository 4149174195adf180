/** `verifyBackup` and the upload interval, in virtual time. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { VerifyBackupOptions, VerifyProgress } from '../../../src/hosting/host/types.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { HostMachine, hostKey, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { strict } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { newKey, toLatest, world } from '../hosts/saved-host.ts'
import { latest } from './backup-world.ts'

type World = Awaited<ReturnType<typeof world>>

const verify = (w: World, options?: VerifyBackupOptions) => w.cluster.run(w.host.verifyBackup(options))
const passed = { rooms: 1, problems: [] }
const inHall = (code: string, text: string) => ({ rooms: 1, problems: [{ room: 'hall', ...refusal(code, text) }] })

describe('verifyBackup', () => {
  it('only reads the bucket, reports progress, and leaves the rooms asleep', async () => {
    const w = await world({ limits: { awakeMax: 2 } }, 20_000)
    await w.use(db =>
      db.batch(Array.from({ length: 2500 }, (_, n) => ({ type: 'put', key: ['n', n], value: 'x'.repeat(40) }))),
    )
    await w.write(12)
    await w.use(db => db.delete(['n', 1500]))
    for (const name of ['a', 'b', 'c']) await w.cluster.run(w.host.rooms.create(name))
    // The owner renews its owner record once more after the last upload.
    await w.cluster.advance(70_000)
    w.bucket.requests.length = 0
    const seen: VerifyProgress[] = []
    expect(await verify(w, { onProgress: progress => seen.push(progress) })).toEqual({ rooms: 4, problems: [] })
    expect(w.host.gauges().awake).toBe(0)
    expect([...new Set(seen.map(({ done, total }) => `${done}/${total}`))].join()).toBe('0/4,1/4,2/4,3/4,4/4')
    expect(seen.at(-1)!.rows).toBeGreaterThan(2500)
    // A restore would fall back to the base before this one.
    w.bucket.objects.get(w.bucket.namesOf(w.id, '.base').at(-1)!)!.fill(0, 30)
    expect(await verify(w, { rooms: ['hall', 'hall'] })).toEqual(passed)
    await w.cluster.advance(10_000)
    expect(new Set(w.bucket.requests.map(({ verb }) => verb))).toEqual(new Set(['list', 'get']))
  })

  it.each<[string, (db: Database) => Promise<unknown>]>([
    ['a new first key', db => db.put('a', 1)],
    ['a new last key', db => db.put('z', 1)],
    ['a new value', db => db.put('m', 2)],
    ['a deletion', db => db.delete('m')],
  ])('finds the loss of the newest object, with %s', async (_, change) => {
    const w = await world()
    await w.use(db => db.put('m', 1))
    await w.cluster.advance(5000)
    await w.use(change)
    expect(await verify(w)).toEqual(passed)
    await w.cluster.advance(5000)
    w.bucket.objects.delete(w.bucket.namesOf(w.id).at(-1)!)
    expect(await verify(w)).toEqual(inHall('CORRUPT', 'in 1 row'))
  })

  it('finds damage, a room without objects, and a registry that is behind', async () => {
    const w = await world()
    await w.write(3)
    await w.cluster.run(w.host.rooms.update('hall', { labels: { plan: 'paid' } }))
    await w.cluster.advance(5000)
    const { objects } = w.bucket
    objects.get(w.bucket.namesOf(w.id).at(-2)!)!.fill(0, 30)
    expect(await verify(w)).toEqual(inHall('CORRUPT', 'is damaged'))
    for (const name of w.bucket.namesOf(w.id)) objects.delete(name)
    expect(await verify(w)).toEqual(inHall('ABSENT', 'no backup'))
    objects.delete(w.bucket.namesOf('register/').at(-1)!)
    expect((await verify(w, { rooms: [] })).problems).toEqual([refusal('CORRUPT', 'the register')])
  })

  it('uses the present key alone, and waits for the bases after a key change or a restore', async () => {
    const w = await world()
    await w.write(2)
    await w.close()
    await w.start({}, { keys: [newKey, hostKey] })
    expect(await verify(w)).toEqual(passed)
    await w.cluster.advance(5000)
    for (const name of w.bucket.namesOf(w.id, '.base')) w.bucket.objects.delete(name)
    expect(await verify(w)).toEqual(inHall('UNAUTHORIZED', 'another host key'))
    w.loseDisks()
    await w.start(toLatest, { keys: [newKey, hostKey] })
    expect(await verify(w)).toEqual(passed)
  })

  it('reports a loss that the host finds and mends before the turn of the room', async () => {
    const w = await world({ limits: { awakeMax: 4 } })
    await w.cluster.run(w.host.rooms.create('a'))
    await w.close()
    await w.start({ intervalMs: 10_000 }, { sleepAfterMs: 20_000 })
    await w.cluster.advance(30_000)
    for (const n of [1, 2]) await w.use(db => db.put('n', n), 'a').then(() => w.cluster.advance(1000))
    for (const name of w.bucket.namesOf(w.id)) w.bucket.objects.delete(name)
    const verifying = w.host.verifyBackup()
    await w.write(1)
    expect((await w.cluster.run(verifying)).problems).toContainEqual(refusal('CORRUPT', 'the room "hall"'))
  })

  it('fails on a host whose backup another host has taken over', async () => {
    const w = await world()
    await w.cluster.advance(5000)
    const former = w.host
    w.machine = new HostMachine(w.cluster, 'second')
    await w.start(toLatest)
    await w.cluster.advance(3000)
    const problems = async () => (await w.cluster.run(former.verifyBackup())).problems
    expect(await problems()).toContainEqual(refusal('CORRUPT', 'commits that this host lacks'))
    await w.cluster.advance(60_000)
    expect(await problems()).toContainEqual(refusal('LOCKED', 'fenced'))
  })

  it('skips a room that is deleted meanwhile, and rejects what it cannot do', async () => {
    const w = await world()
    await expect(verify(w, { rooms: ['none'] })).rejects.toMatchObject({ code: 'ABSENT' })
    for (const bad of [{ rooms: 'hall' }, { rooms: [1] }, { onProgress: 1 }, { room: 'hall' }])
      await expect(verify(w, bad as never)).rejects.toMatchObject({ code: 'VALIDATION' })
    await w.cluster.advance(5000)
    await w.write(2, 100)
    const verifying = w.host.verifyBackup()
    await w.cluster.advance(300)
    await w.cluster.run(w.host.rooms.delete('hall'))
    expect(await w.cluster.run(verifying)).toEqual({ rooms: 0, problems: [] })
    w.bucket.state = 'down'
    await expect(verify(w)).rejects.toMatchObject({ code: 'TIMEOUT' })
  })

  it('passes on each host of a cell, during writes and new bases, and when the room sleeps', async () => {
    const cell = new CellWorld(1, { sleepAfterMs: 2000 })
    const { cluster, machines } = cell
    const bucket = new SimulatedBucket(cluster)
    for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process) })
    await cell.untilReady()
    const { id } = await cluster.run(machines[0].host.rooms.create('hall'))
    const results: Promise<unknown>[] = []
    for (let n = 0; n < 45; n++) {
      results.push(machines[n % 3]!.host.verifyBackup())
      await cell.use(machines[0], 'hall', db => db.put(['n', n % 4], `${n}`.repeat(5000)))
      await cluster.advance(300)
    }
    expect(await cluster.run(Promise.all(results))).toEqual(Array(45).fill(passed))
    expect(bucket.namesOf(id, '.base').length).toBeGreaterThan(1)
    for (const { host } of machines) {
      await cell.untilAsleep()
      bucket.requests.length = 0
      expect(await cluster.run(host.verifyBackup(), 5000)).toEqual(passed)
      await cell.untilAsleep()
      expect(new Set(bucket.requests.map(({ verb }) => verb))).toEqual(new Set(['list', 'get']))
    }
  })
})

describe.each([1, 3])('verifyBackup of sleeping rooms on %d hosts', count => {
  const rulesOf = (version: number) => {
    const notes = collection({ key: 'id', migrations: emptyMigrations(version), schema: z.object({ id: z.number() }) })
    return { ...strict, version, collections: { notes } }
  }
  const restarts = {
    'a restart': {},
    'a key change': { keys: [newKey, hostKey] },
    'a new schema': { rules: rulesOf(2) },
  }

  async function asleepAfter(options: MachineOptions) {
    const cell = new CellWorld(1, { sleepAfterMs: 2000, rules: rulesOf(1) })
    const { cluster } = cell
    const machines = cell.machines.slice(0, count)
    const [first] = cell.machines
    const bucket = new SimulatedBucket(cluster)
    const start = async (more: MachineOptions) => {
      for (const one of machines)
        await cluster.run(one[count === 1 ? 'start' : 'open']({ backup: bucket.settingsFor(one.process), ...more }))
      await cell.untilReady()
    }
    await start({})
    const { id } = await cluster.run(first.host.rooms.create('hall'))
    for (let n = 0; n < 3; n++) {
      await cell.use(first, 'hall', db =>
        (db as unknown as Database<ReturnType<typeof rulesOf>['collections']>).collections.notes.put({ id: n }),
      )
      await cell.untilAsleep()
    }
    await cluster.run(Promise.all(machines.map(one => one.close())))
    await start(options)
    await cluster.advance(70_000)
    const verifyOnEach = async () => {
      bucket.requests.length = 0
      const found = []
      for (const { host } of machines) {
        expect(host.gauges().awake).toBe(0)
        found.push((await cluster.run(host.verifyBackup())).problems.map(({ room }) => room))
        await cluster.advance(35_000)
      }
      return { found, writes: bucket.requests.filter(({ verb }) => verb !== 'list' && verb !== 'get') }
    }
    return { bucket, id, verifyOnEach }
  }

  describe.each(Object.entries(restarts))('after %s', (_, options) => {
    it.each<[string, (names: string[]) => string[]]>([
      ['nothing', () => []],
      ['the newest objects', names => names.slice(-2)],
      ['all objects', names => names],
    ])('writes nothing, and tells that the bucket has lost %s', async (_, select) => {
      const { bucket, id, verifyOnEach } = await asleepAfter(options)
      const lost = select(bucket.namesOf(id))
      if (lost.length > 0) for (const name of [...lost, ...bucket.namesOf(id, '.base')]) bucket.objects.delete(name)
      expect(await verifyOnEach()).toEqual({ found: Array(count).fill(lost.length > 0 ? ['hall'] : []), writes: [] })
    })
  })
})

describe('the upload interval', () => {
  it.each([200, 30_000])('SAVE2: of %d ms gives one object each time, and keeps each moment', async intervalMs => {
    const w = await world({ sleepAfterMs: 60_000 })
    await w.close()
    await w.start({ intervalMs })
    const [before, fromMs] = [w.bucket.namesOf(w.id).length, w.cluster.nowMs]
    const moment = await w.write(7, intervalMs / 5)
    await w.write(15, intervalMs / 5)
    const intervals = (w.cluster.nowMs - fromMs) / intervalMs
    expect(Math.abs(w.bucket.namesOf(w.id).length - before - intervals)).toBeLessThanOrEqual(1)
    expect(await verify(w)).toEqual(passed)
    await w.write(1, 10)
    await w.close()
    w.loseDisks()
    await w.start(toLatest)
    await w.expectRestores(latest)
    await w.expectRestores(moment)
  })
})
