/** A bucket that has lost its objects, and the rollback of a room, in virtual time. */
import { describe, expect, it } from 'vitest'
import { dayMs } from '../../../tools/runs/hosts/bucket.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { strict } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { newKey, toLatest, world } from '../hosts/saved-host.ts'
import { latest } from './backup-world.ts'

describe('a bucket that was emptied', () => {
  type World = Awaited<ReturnType<typeof world>>
  const keepAwake = (w: World) => w.cluster.run(w.host.enter('hall'))
  const ways: Record<string, (w: World, empty: () => void) => Promise<unknown>> = {
    async 'a start'(w, empty) {
      await w.close()
      empty()
      await w.start()
    },
    async 'a start that is killed once the register is saved again'(w, empty) {
      await w.close()
      empty()
      await w.start()
      while (w.bucket.namesOf('register/', '.changes').length === 0) await w.cluster.advance(1)
      w.machine.crash()
      await w.start()
    },
    'a write to a room that slept'(w, empty) {
      empty()
      return w.write(1)
    },
    async 'a room that stays awake, within a minute'(w, empty) {
      await keepAwake(w)
      await w.write(1)
      empty()
      await w.write(3, 31_000)
    },
    async 'a room before its next base hides the loss'(w, empty) {
      await keepAwake(w)
      await w.write(1)
      empty()
      await w.write(7)
    },
    async 'a room that has gone on without its beginning, at its next wake'(w, empty) {
      await w.write(1)
      empty()
      await w.write(1, 5000)
      await w.write(1)
    },
    async 'a restore, before it reads'(w, empty) {
      empty()
      await w.expectRestores(Math.floor(w.wall()))
    },
    async 'a restore that fails'(w, empty) {
      // With the owner records in place, only the replay can notice the loss.
      const records = [...w.bucket.objects].filter(([name]) => name.startsWith('owner'))
      empty()
      for (const [name, bytes] of records) w.bucket.objects.set(name, bytes)
      await expect(w.restore(Math.floor(w.wall()), 'copy')).rejects.toMatchObject({ code: 'ABSENT' })
    },
  }

  it.each(Object.entries(ways))('SAVE8: is noticed by %s, and gets all rooms again', async (_, notice) => {
    const w = await world({}, 20_000)
    for (const name of ['asleep', 'awake']) {
      await w.cluster.run(w.host.rooms.create(name))
      await w.use(db => db.put(['name'], name), name)
    }
    await w.cluster.run(w.host.enter('awake'))
    await w.write(1, 5000)
    await notice(w, () => w.bucket.objects.clear())
    await w.cluster.advance(10_000)
    expect(w.reported()).toEqual([expect.stringContaining('saves all rooms again')])
    // The high-water marks follow the last upload.
    await w.cluster.advance(30_000)
    const requests = w.bucket.chainRequests.length
    await w.cluster.advance(120_000)
    expect(w.bucket.chainRequests).toHaveLength(requests)
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.use(db => w.steps.faultOf(db, latest))).toBeUndefined()
    for (const name of ['asleep', 'awake']) expect(await w.use(db => db.get(['name']), name)).toBe(name)
  })
})

describe('the count of unsent rooms', () => {
  it('has a commit that arrives while a request hangs', async () => {
    const w = await world({}, 20_000)
    await w.cluster.run(w.host.enter('hall'))
    const unsent = () => w.host.backups!.stats().unsentRooms
    // After five objects a base is due, and the uploader lists the bucket first.
    while (w.bucket.namesOf(w.id).length < 5) {
      await w.write(1, 200)
      while (unsent() > 0) await w.cluster.advance(10)
    }
    w.bucket.state = 'hanging'
    await w.cluster.advance(3000)
    expect([w.bucket.chainRequests.at(-1)!.verb, unsent()]).toEqual(['list', 0])
    await w.write(1)
    expect(unsent()).toBe(1)
    expect(w.host.backups!.stats().lagSeconds).toBeGreaterThan(0)
  })

  it('has a commit as soon as that is acknowledged', async () => {
    const w = await world()
    await w.write(1, 1500)
    const stats = await w.use(db => db.put('a', 1).then(() => w.host.backups!.stats()))
    expect(stats.unsentRooms).toBe(1)
  })

  it('has the rooms that a start has yet to wake', async () => {
    const w = await world()
    w.bucket.state = 'down'
    for (let n = 0; n < 20; n++) await w.cluster.run(w.host.rooms.create(`room-${n}`))
    w.machine.crash()
    await w.start()
    for (let ms = 0; ms < 200; ms++) {
      expect(w.host.backups!.stats().unsentRooms).toBeGreaterThanOrEqual(20)
      await w.cluster.advance(1)
    }
    w.bucket.state = 'up'
    await w.cluster.advance(30_000)
    expect(w.host.backups!.stats().unsentRooms).toBe(0)
  })
})

it('a directory that was put back does not continue the base of another history', async () => {
  const w = await world()
  await w.write(1, 5000)
  await w.close()
  const copies = [w.machine.copyDirectories(), w.machine.copyDirectories()]
  async function run(name: string, commits: number): Promise<void> {
    w.bucket.state = 'down'
    await w.start()
    for (let n = 0; n < commits; n++) await w.use(db => db.put(['runs', n], name))
    w.bucket.state = 'up'
    await w.cluster.advance(20_000)
    expect(w.host.backups!.stats().fenced).toBe(name !== 'first')
    await w.cluster.run(w.host.takeOverBackup())
    await w.cluster.advance(20_000)
    await w.close()
    copies.pop()?.()
  }
  await run('first', 5)
  await run('second', 2)
  await run('third', 3)
  w.loseDisks()
  await w.start(toLatest)
  expect(await w.use(db => db.getMany([0, 1, 2].map(n => ['runs', n])))).toEqual(Array(3).fill('third'))
})

describe('a rollback', () => {
  const visitor = { who: { id: 'ada', claims: {} }, create: true }

  it('SAVE9: never frees the name, and can be undone', async () => {
    const w = await world({ rules: { ...strict, version: 1, create: () => true }, limits: { roomsMax: 1 } })
    const early = await w.write(2)
    const late = await w.write(2)
    const rollBack = (at: number) => w.host.rooms.restore('hall', { at, replace: true })
    const entered = new Set<string>()
    const visits: Promise<unknown>[] = []
    let id: string | undefined
    const restoring = rollBack(early).then(room => (id = room.id))
    for (let ms = 0; id === undefined && ms < 5000; ms++) {
      const visit = w.host.enter('hall', visitor).then(({ room, release }) => entered.add(room.id) && release())
      visits.push(visit)
      await w.cluster.advance(1)
    }
    await w.cluster.run(Promise.all([restoring, ...visits]))
    expect([...entered]).toEqual([w.id, id])
    expect(await w.use(db => w.steps.faultOf(db, early))).toBeUndefined()
    expect(await w.cluster.run(w.host.rooms.list())).toMatchObject([{ id, timersPaused: true, state: 'ready' }])
    expect(w.machine.roomIds).toEqual([id])
    await w.cluster.run(rollBack(late))
    await w.cluster.advance(5000)
    expect(w.reported()).toEqual([])
    w.loseDisks()
    await w.start(toLatest)
    expect(await w.use(db => w.steps.faultOf(db, late))).toBeUndefined()
  })

  it('SAVE9: keeps the room if it fails, and replaces one whose directory is lost', async () => {
    const w = await world()
    await w.write(2, 5000)
    const replace = (at?: number) => w.cluster.run(w.host.rooms.restore('hall', { at, replace: true }))
    await expect(replace(Math.floor(w.wall()) - dayMs)).rejects.toMatchObject({ code: 'ABSENT' })
    expect(w.machine.roomIds).toEqual([w.id])
    expect(await w.cluster.run(w.host.rooms.get('hall'))).toMatchObject({ id: w.id, state: 'ready' })
    w.machine.lose(w.id)
    await replace()
    expect(await w.use(db => db.get(['a']))).toBe(2)
    await expect(w.cluster.run(w.host.rooms.restore('hall', { replace: 'yes' as never }))).rejects.toMatchObject(
      refusal('VALIDATION', 'replace'),
    )
  })

  it('SAVE9: leaves the old room or the new one after a kill, also with a change of the key', async () => {
    const outcomes = new Set<unknown>()
    for (const stage of ['creating', 'deleting']) {
      const w = await world()
      const early = await w.write(1)
      await w.write(1)
      w.host.rooms.restore('hall', { at: early, replace: true }).catch(() => {})
      const reached = async (): Promise<void> => {
        for await (const { events } of w.host.registry.db.watch({ prefix: ['aside'] }))
          if (events.some(({ value }) => (value as { state?: string } | undefined)?.state === stage)) break
      }
      await w.cluster.run(reached())
      w.machine.crash()
      await w.start({}, { keys: [newKey, hostKey] })
      await w.cluster.advance(5000)
      await w.close()
      await w.start({}, { keys: [newKey] })
      outcomes.add(await w.use(db => db.get(['a'])))
      expect(w.machine.roomIds).toEqual([(await w.cluster.run(w.host.rooms.get('hall')))!.id])
      expect(w.host.gauges().rooms).toBe(1)
    }
    expect([...outcomes]).toEqual([2, 1])
  })
})
