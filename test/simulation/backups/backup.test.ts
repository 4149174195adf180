/** The backup of a host, in virtual time. `backup-run.ts` has the run under faults. */
import { afterAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { EncryptedObjectStore } from '../../../src/hosting/host/backup/encrypted-object-store.ts'
import { fillFrom } from '../../../src/hosting/host/backup/fill.ts'
import { roomFolder } from '../../../src/hosting/host/backup/names.ts'
import { UploadLimiter } from '../../../src/hosting/host/backup/upload-limiter.ts'
import { Uploader } from '../../../src/hosting/host/backup/uploader.ts'
import { visitorRow } from '../../../src/hosting/sync/server/guest-rows.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { nextRow, onlyOf } from '../../../src/kv/rows/own-row.ts'
import { dayMs, SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { strict } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { newKey, toLatest, world } from '../hosts/saved-host.ts'
import { firstBroken } from '../seeds.ts'
import { backupMutations } from './backup-mutations.ts'
import { runBackup } from './backup-run.ts'
import { latest, Steps } from './backup-world.ts'

afterAll(removeBundles)

describe('a backup under faults', () => {
  it('SAVE1 to SAVE7: each room comes back as it was at any moment', async () => {
    for (const seed of seedsOf(2, 200))
      expect(await runBackup(seed), `SEED=${seed} npx vitest run simulation/backups/backup`).toEqual([])
  })

  it.each(backupMutations)('$name: still applies', expectToApply)

  it.each(backupMutations.slice(0, isDeep ? undefined : 1))('$name: found', async mutation => {
    const mutated = (await import(await bundle('test/simulation/backups/backup-run.ts', mutation))) as {
      runBackup: typeof runBackup
    }
    expect((await firstBroken(40, mutated.runBackup)).what).toMatch(/ has (step|a state)/)
  })

  it('SAVE3: leaders that overlap leave one history', async () => {
    const cluster = new SimulatedCluster(1)
    const bucket = new SimulatedBucket(cluster)
    const peers = await cluster.peers(3)
    const { clock, random } = cluster.world.process('uploads').platform
    const objectStore = new EncryptedObjectStore(bucket.settingsFor(cluster.world.process('bucket')).bucket, [
      new Uint8Array(32),
    ])
    const source = { id: '0'.repeat(32), name: 'hall' }
    const ownership = {
      epoch: 0,
      async confirmed() {},
      async check() {},
      async renew() {},
      fence: () => expect.unreachable(),
    }
    const quiet = { ownership, what: 'hall', hold: () => undefined, onBase() {}, async onLost() {}, onError() {} }
    // Each takes itself for the leader, all the time.
    const shared = {
      ...quiet,
      objectStore,
      random,
      folder: roomFolder(source.id),
      wasSaved: false,
      isAlone: () => true,
    }
    for (const peer of peers) new Uploader({ ...shared, limiter: new UploadLimiter(clock), core: coreOf(peer) })
    const steps = new Steps(() => clock.wall(), 8000)
    const moments: number[] = []
    bucket.state = 'shaky'
    for (let round = 0; round < 30; round++) {
      if (round % 10 === 3) cluster.isolate(peers[round % 3]!.name)
      if (round % 10 === 4) cluster.heal()
      await cluster.advance(round % 10 === 3 || round % 10 === 4 ? 4000 : 400)
      await cluster.run(steps.take(peers[(round + 1) % 3]!.db))
      await cluster.advance(10)
      moments.push(Math.floor(clock.wall()))
    }
    bucket.state = 'up'
    await cluster.advance(20_000)
    const firsts = bucket.namesOf(source.id, '.changes').map(name => name.split('-')[3])
    expect(new Set(firsts).size).toBeLessThan(firsts.length)
    expect(bucket.changed).toEqual([])
    for (const atMs of [moments[2]!, moments[14]!, moments[24]!, latest]) {
      const copy = cluster.peer(`copy at ${atMs}`)
      await copy.open()
      expect((await cluster.run(fillFrom(objectStore, source, atMs, coreOf(copy)))).gap).toBeUndefined()
      expect(await cluster.run(steps.faultOf(copy.db, atMs))).toBeUndefined()
    }
  })
})

describe('uploads', () => {
  it('SAVE2: an idle room causes no request, awake, asleep, woken or after a restart', async () => {
    const w = await world()
    await w.write(3)
    // The high-water marks follow the last upload.
    await w.cluster.advance(35_000)
    const before = w.bucket.chainRequests.length
    await w.cluster.advance(10_000)
    await w.use(async db => {
      await db.get(['a'])
      await db.put(['a'], 0, { ifVersion: null }).catch(() => {})
    })
    await w.cluster.advance(10_000)
    await w.close()
    await w.start()
    await w.use(db => db.get(['a']))
    await w.cluster.advance(dayMs / 20)
    // A host that starts asks once where the registry stands.
    expect(w.bucket.chainRequests.slice(before)).toMatchObject([{ verb: 'list', name: 'register/' }])
    await w.write(1)
    expect(w.bucket.chainRequests.slice(before + 1).map(({ verb }) => verb)).toEqual(['list', 'put'])
    await w.expectRestores(latest)
    expect(w.bucket.namesOf(w.id, '.base')).toEqual([])
  })

  it('SAVE2: a busy room sends one object a second, and a base when the changes outweigh the last', async () => {
    const w = await world({}, 2000)
    const lags: number[] = []
    const fromMs = w.cluster.nowMs
    for (let i = 0; i < 120; i++) {
      await w.write(1, 100)
      lags.push(w.host.backups!.stats().lagSeconds)
    }
    const seconds = (w.cluster.nowMs - fromMs) / 1000
    expect(w.bucket.namesOf(w.id).length).toBeLessThanOrEqual(seconds + 2)
    expect(w.bucket.namesOf(w.id, '.base').length).toBeGreaterThan(0)
    expect(Math.max(...lags)).toBeLessThan(2.1)
    await w.close()
    await w.start()
    w.bucket.objects.delete(w.bucket.namesOf(w.id)[0]!)
    await w.expectRestores(latest)
  })

  it('SAVE2: the log is kept across checkpoints, sleep and a restart; beyond its limit a new chain begins', async () => {
    const w = await world({}, 4000)
    await w.write(20, 300)
    await w.cluster.advance(2000)
    w.bucket.state = 'down'
    const inOutage = await w.write(5)
    await w.write(7)
    await w.close()
    await w.start()
    w.bucket.state = 'up'
    await w.cluster.advance(15_000)
    await w.expectRestores(inOutage)

    w.bucket.state = 'down'
    const lost = await w.write(5, 100)
    await w.write(40, 100)
    w.bucket.state = 'up'
    await w.cluster.advance(15_000)
    await expect(w.restore(lost, 'lost')).rejects.toMatchObject(refusal('CORRUPT', 'the next one after the gap is'))
    expect(await w.cluster.run(w.host.rooms.get('lost'))).toBeUndefined()
    await w.expectRestores(latest)
  })

  it('SAVE5: a failing bucket stops no write, keeps no room awake, and gets few requests', async () => {
    const w = await world()
    const names = Array.from({ length: 20 }, (_, i) => `room-${i}`)
    w.bucket.state = 'down'
    for (const name of names) await w.cluster.run(w.host.rooms.create(name))
    await w.write(1, 20_000)
    const before = { requests: w.bucket.requests.length, wakes: w.host.counters.wakes }
    await w.cluster.advance(60_000)
    expect(w.host.gauges().awake).toBeLessThan(2)
    expect(w.host.counters.wakes - before.wakes).toBeLessThan(10)
    expect(w.bucket.requests.length - before.requests).toBeLessThan(30)
    expect(w.host.backups!.stats()).toMatchObject({ unsentRooms: 22 })
    expect(w.host.backups!.stats().lagSeconds).toBeGreaterThan(80)
    expect(w.reported()).toEqual(Array(2).fill(expect.stringContaining('the backup is behind')))
    w.bucket.state = 'up'
    await w.cluster.advance(12_000)
    expect(w.host.backups!.stats()).toMatchObject({ unsentRooms: 0, lagSeconds: 0 })
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.cluster.run(w.host.rooms.list())).toHaveLength(21)
  })

  it('sends the tail at close, and closes in time if the bucket hangs', async () => {
    const w = await world()
    await w.write(3, 0)
    await w.close()
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.use(db => db.get(['a']))).toBe(3)
    w.bucket.state = 'hanging'
    await w.write(1, 0)
    await w.close()
  })

  it('saves rooms that slept before there was a backup, and renews all bases for a new key', async () => {
    const w = await world()
    await w.close()
    await w.start({}, { backup: undefined })
    const early = await w.write(2)
    await w.close()
    await w.start()
    await w.cluster.advance(5000)
    await w.close()
    await w.start({}, { keys: [newKey, hostKey] })
    await w.cluster.advance(5000)
    await w.expectRestores(early)
    w.loseDisks()
    await expect(w.start(toLatest)).rejects.toMatchObject(refusal('UNAUTHORIZED', 'another host key'))
    await w.start(toLatest, { keys: [newKey] })
    expect(await w.use(db => db.get(['a']))).toBe(2)
    await expect(w.restore(early, 'old')).rejects.toMatchObject(refusal('UNAUTHORIZED', 'another host key'))
  })

  it('begins a new generation on request if the room has lost commits that the bucket has', async () => {
    const w = await world()
    await w.write(2)
    await w.close()
    const disk = w.machine.diskOf(w.id)
    const copy = w.cluster.world.process('copy').disk
    copy.copyFrom(disk)
    await w.start()
    const beforeLoss = await w.write(3)
    await w.close()
    disk.copyFrom(copy)
    await w.start()
    await w.use(async db => {
      for (let i = 0; i < 9; i++) await db.put(['other'], i)
    })
    await expect(w.restore(undefined, 'now')).rejects.toMatchObject(refusal('LOCKED', 'the room "hall" lacks'))
    await w.cluster.run(w.host.takeOverBackup())
    await w.restore(undefined, 'now')
    expect(await w.use(db => db.getMany([['a'], ['other']]), 'now')).toEqual([2, 8])
    await w.expectRestores(beforeLoss)
  })
})

describe('restores', () => {
  it('SAVE1: has documents with their indexes, timers, and the rows of guests, from changes and from a base', async () => {
    const collections = {
      seats: collection({
        schema: z.object({ id: z.number(), row: z.string() }),
        key: 'id',
        indexes: { byRow: ['row'] },
      }),
    }
    const seatsOf = (db: unknown) => (db as Database<typeof collections>).collections.seats
    const w = await world({ rules: { ...strict, version: 1, collections, jobs: { release() {} } } })
    const rows = [1, 4, 6, 0x0d].map(number => Uint8Array.of(0x60, 0, number, 7))
    const hold = await w.cluster.run(w.host.enter('hall'))
    const ops = rows.map(key => ({ type: 'put', key, value: encodeValue(1) }) as const)
    const visitor = (at: number, forgotten: number) => ({ tabs: [{ run: 'outbox', serial: 5, at }], forgotten })
    const mark = { type: 'put', key: visitorRow('ada'), value: encodeValue(visitor(900, 800)) } as const
    await w.cluster.run(
      hold.room.core.write({ ops: [...ops, mark], checks: [], idempotencyKey: undefined, timeoutMs: 1000 }),
    )
    await w.use(db => seatsOf(db).put({ id: 1, row: 'A' }))
    await w.use(db => db.transaction(tx => tx.schedule('release', {}, { afterMs: dayMs, id: 'hold' })))
    const restored = await w.restore(undefined, 'copy')
    expect(restored).toMatchObject({ name: 'copy', timersPaused: true, labels: { team: 'acme' } })
    await w.cluster.run(w.host.rooms.restore('copy', { as: 'again' }))
    expect(w.bucket.namesOf(restored.id)).toEqual([expect.stringMatching(/\.base$/)])
    const { room } = await w.cluster.run(w.host.enter('again'))
    const seats = seatsOf(room.db).find({ index: 'byRow', eq: ['A'] })
    expect(await w.cluster.run(seats)).toEqual([{ id: 1, row: 'A' }])
    expect(await w.cluster.run(room.db.timers.get('hold'))).toMatchObject({ name: 'release' })
    for (const key of rows) expect(onlyOf(await room.core.getMany([key], readDefaults))).toBeDefined()
    // Versions count anew. With the former ones, every new tab would be told COMMIT_UNKNOWN.
    expect(nextRow(new EntryReader(await room.core.getMany([mark.key], readDefaults))).value).toEqual(visitor(0, 1))
  })

  it('SAVE6: finds the room that had the name at that moment, also a deleted one', async () => {
    const w = await world()
    const beforeAll = Math.floor(w.wall()) - 5000
    const inFirst = await w.write(2)
    await w.write(1, 0)
    await expect(w.restore(undefined, 'hall')).rejects.toMatchObject({ code: 'EXISTS' })
    await expect(w.restore(beforeAll, 'none')).rejects.toMatchObject(refusal('ABSENT', 'the next moment'))
    await w.cluster.run(w.host.rooms.delete('hall'))
    await w.expectRestores(latest)
    await w.cluster.run(w.host.rooms.create('hall'))
    await w.expectRestores(inFirst)
    await w.restore(undefined, 'second')
    expect(await w.use(db => db.get(['a']), 'second')).toBeUndefined()
    await expect(w.cluster.run(w.host.rooms.restore('other'))).rejects.toMatchObject({ code: 'ABSENT' })
  })

  it('SAVE4: takes an older base in place of a damaged one', async () => {
    const w = await world({}, 20_000)
    await w.write(14)
    const bases = w.bucket.namesOf(w.id, '.base')
    expect(bases).toHaveLength(2)
    w.bucket.objects.get(bases[1]!)![100]! ^= 1
    await w.expectRestores(latest)
  })

  it('SAVE6: keeps the newest base that is older than 30 days, and a deleted room for as long', async () => {
    const w = await world({}, 20_000)
    const skip = (days: number): void => w.machine.process.time.jumpWall(days * dayMs)
    const dropped = await w.write(2)
    await w.write(12)
    const kept = w.bucket.namesOf(w.id, '.base').at(-1)
    skip(10)
    const oldest = Math.floor(w.wall())
    skip(29.9)
    await w.write(1)
    // The clock has jumped, so only the time of that write proves an age, after the grace period.
    skip(3)
    await w.write(7)
    expect(w.bucket.namesOf(w.id, '.base')[0]).toBe(kept)
    await w.expectRestores(oldest)
    await expect(w.restore(dropped, 'dropped')).rejects.toMatchObject({ code: 'ABSENT' })
    await w.cluster.run(w.host.rooms.delete('hall'))
    skip(29.9)
    await w.cluster.advance(dayMs / 23)
    await w.expectRestores(latest)
    skip(1)
    await w.cluster.advance(dayMs / 23)
    expect(w.bucket.namesOf(w.id)).not.toEqual([])
    skip(3)
    await w.cluster.advance(dayMs / 23)
    expect(w.bucket.namesOf(w.id)).toEqual([])
  })
})

describe('a whole restore', () => {
  it('SAVE7: an empty cell does not start beside a backup, nor without knowing', async () => {
    const w = await world()
    await w.write(1)
    w.loseDisks()
    await expect(w.start()).rejects.toMatchObject(refusal('EXISTS', '--restore'))
    w.bucket.state = 'down'
    await expect(w.start()).rejects.toMatchObject({ code: 'TIMEOUT' })
    w.bucket.state = 'up'
    const empty = new SimulatedBucket(w.cluster).settingsFor(w.machine.process, toLatest)
    await expect(w.start(empty)).rejects.toMatchObject({ code: 'ABSENT' })
    await w.start({}, { backup: undefined })
    await w.cluster.run(w.host.rooms.create('own'))
    await w.close()
    await expect(w.start(toLatest)).rejects.toMatchObject(refusal('EXISTS', 'another cell'))
  })

  it('pauses the timers of all rooms if it is asked to, also over the next start', async () => {
    const w = await world()
    await w.write(2)
    w.loseDisks()
    await w.start({ restore: { ...toLatest.restore, pausesTimers: true } })
    await w.close()
    await w.start()
    expect(await w.cluster.run(w.host.rooms.list())).toMatchObject([{ id: w.id, timersPaused: true }])
  })

  it('reports a pause that a drill has saved, and refuses one that would do nothing', async () => {
    const w = await world()
    const drill = { restore: { ...toLatest.restore, pausesTimers: true } }
    await w.write(2)
    w.loseDisks()
    for (const _ of ['restore', 'restart']) await w.start(drill).then(() => w.close())
    w.loseDisks()
    await w.start(toLatest)
    expect(w.machine.reports.splice(0)).toMatchObject([{ error: refusal('VALIDATION', 'run no timers') }])
    await w.close()
    await expect(w.start(drill)).rejects.toMatchObject(refusal('EXISTS', 'timers would run'))
  })

  it('goes on in a new generation, and keeps the former moments and the later rooms', async () => {
    const w = await world()
    const chosen = await w.write(2)
    await w.cluster.run(w.host.rooms.create('later'))
    const undone = await w.write(3)
    w.loseDisks()
    const toChosen = { restore: { atMs: chosen, isPartial: false } }
    await w.start(toChosen)
    expect(await w.cluster.run(w.host.rooms.list())).toMatchObject([{ id: w.id, timersPaused: false }])
    await w.use(db => db.put(['new'], true))
    await w.close()
    await w.start(toChosen)
    await w.expectRestores(undone)
    await w.cluster.run(w.host.rooms.restore('later'))
    await w.close()
    const toUndone = { restore: { atMs: undone, isPartial: false } }
    await expect(w.start(toUndone)).rejects.toMatchObject(refusal('EXISTS', 'this cell has data'))
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.use(db => db.getMany([['a'], ['new']]))).toEqual([2, true])
  })

  it('fails at a gap, and can then take another moment, or what there is', async () => {
    const w = await world()
    await w.cluster.run(w.host.rooms.create('sound'))
    const early = await w.write(2)
    await w.write(1)
    await w.use(db => db.put(['late'], true), 'sound')
    await w.write(2)
    w.bucket.objects.delete(w.bucket.namesOf(w.id).at(-2)!)
    const before = [...w.bucket.objects]
    w.loseDisks()
    await expect(w.start(toLatest)).rejects.toMatchObject(refusal('CORRUPT', 'the last moment that can be restored'))
    await expect(w.start({}, { backup: undefined })).rejects.toMatchObject(refusal('EXISTS', 'has not ended'))
    expect([...w.bucket.objects.keys()]).toEqual(before.map(([name]) => name))
    await w.start({ restore: { atMs: early, isPartial: false } })
    expect(await w.use(db => db.get(['late']), 'sound')).toBeUndefined()

    w.loseDisks()
    await w.cluster.advance(100)
    w.bucket.objects.clear()
    for (const [name, bytes] of before) w.bucket.objects.set(name, bytes)
    await w.start({ restore: { atMs: latest, isPartial: true } })
    expect(await w.use(db => db.get(['a']))).toBe(3)
    expect(await w.use(db => db.get(['late']), 'sound')).toBe(true)
    expect(w.reported()).toEqual([expect.stringContaining('has a gap')])
  })
})
