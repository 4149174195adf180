/** Rooms that were deleted, replaced, or left behind by a change of owner, in virtual time. */
import { describe, expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { Bucket } from '../../../src/hosting/host/backup/bucket.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { refusal } from '../../support/refusal.ts'
import { world } from '../hosts/saved-host.ts'

type World = Awaited<ReturnType<typeof world>>

/** Returns a moment at which the room has the value. */
async function put(w: World, value: string, name = 'hall'): Promise<number> {
  await w.use(db => db.put('by', value), name)
  await w.cluster.advance(5000)
  return Math.floor(w.wall()) - 1
}

let copies = 0

async function restored(w: World, at?: number, name = 'hall'): Promise<unknown> {
  const as = `copy-${copies++}`
  await w.cluster.run(w.host.rooms.restore(name, { at, as }))
  return w.use(db => db.get('by'), as)
}

const remove = (w: World, name = 'hall') => w.cluster.run(w.host.rooms.delete(name))

async function takeOver(w: World): Promise<void> {
  await w.cluster.run(w.host.takeOverBackup())
  await w.cluster.advance(15_000)
}

/** The host runs on a directory from before a rollback of "hall", and before two other rooms. */
async function onOldDirectory() {
  const w = await world()
  const first = await put(w, 'first')
  const putBack = w.machine.copyDirectories()
  await w.cluster.run(w.host.rooms.restore('hall', { replace: true }))
  for (const name of ['newer', 'deleted']) {
    await w.cluster.run(w.host.rooms.create(name))
    await put(w, name, name)
  }
  await remove(w, 'deleted')
  const second = await put(w, 'second')
  await w.close()
  const putNewerBack = w.machine.copyDirectories()
  putBack()
  await w.start()
  return { w, first, second, putNewerBack }
}

describe('SAVE13: a name means the room that the owner of that moment had', () => {
  it('on a fenced host', async () => {
    const { w, first, second } = await onOldDirectory()
    expect([await restored(w, second), await restored(w, first)]).toEqual(['second', 'first'])
    for (const name of ['newer', 'deleted']) expect(await restored(w, second, name)).toBe(name)
  })

  it('after each of two takeovers', async () => {
    const { w, first, second, putNewerBack } = await onOldDirectory()
    await takeOver(w)
    const moments = { first, second, third: await put(w, 'third') }
    for (const [value, at] of Object.entries(moments)) expect(await restored(w, at)).toBe(value)
    await w.close()
    putNewerBack()
    await w.start()
    await takeOver(w)
    const fourth = await put(w, 'fourth')
    for (const [value, at] of Object.entries({ ...moments, fourth })) expect(await restored(w, at)).toBe(value)
  })

  it('after a whole restore to a moment before a rollback', async () => {
    const { w, first, second } = await onOldDirectory()
    w.loseDisks()
    await w.start({ restore: { atMs: first, isPartial: false } })
    const third = await put(w, 'third')
    expect([await restored(w, second), await restored(w, third)]).toEqual(['second', 'third'])
    await remove(w)
    expect([await restored(w), await restored(w, third)]).toEqual(['third', 'third'])
  })

  it('or the restore fails, if the register of that owner is damaged', async () => {
    const { w, second } = await onOldDirectory()
    for (const name of w.bucket.namesOf('register/')) w.bucket.objects.get(name)![30]! ^= 1
    await takeOver(w)
    await expect(restored(w, second)).rejects.toMatchObject(refusal('CORRUPT', 'the register'))
    expect(w.reported()).toContainEqual(expect.stringContaining('former owner'))
    expect(await restored(w, await put(w, 'third'))).toBe('third')
  })
})

it('a takeover counts the rooms of the former owner as deleted, until they expire', async () => {
  const { w } = await onOldDirectory()
  await takeOver(w)
  for (const name of ['newer', 'deleted']) expect(await restored(w, undefined, name)).toBe(name)
  await w.close()
  await w.start({ keepMs: 1000 })
  await w.cluster.advance(20_000)
  const saved = w.bucket.namesOf('rooms/').map(name => name.split('/')[1])
  expect(new Set(saved)).toEqual(new Set(w.machine.roomIds))
})

describe('SAVE14: a room with unsent commits', () => {
  async function beforeEachPut(w: World, hook: () => Promise<unknown>): Promise<void> {
    await w.close()
    const { bucket } = w.bucket.settingsFor(w.machine.process)
    const put: Bucket['put'] = (name, bytes) => hook().then(() => bucket.put(name, bytes))
    await w.start({ bucket: { ...bucket, put } })
  }

  async function inOutage(state: 'down' | 'hanging' = 'down'): Promise<World> {
    const w = await world({ limits: { awakeMax: 2 } })
    for (const name of ['idle', 'other']) await w.cluster.run(w.host.rooms.create(name))
    await put(w, 'sent')
    w.bucket.state = state
    await put(w, 'unsent')
    return w
  }

  it.each(['down', 'hanging'] as const)('is not deleted while the bucket is %s', async state => {
    const w = await inOutage(state)
    const refused = { ...refusal('TIMEOUT', 'is kept'), retryable: true }
    await expect(remove(w)).rejects.toMatchObject(refused)
    expect(await remove(w, 'idle')).toBe(true)
    w.machine.crash()
    await w.start()
    await expect(remove(w)).rejects.toMatchObject(refused)
    w.bucket.state = 'up'
    await w.cluster.advance(60_000)
    expect(await remove(w)).toBe(true)
    expect(await restored(w)).toBe('unsent')
  })

  it('is not deleted while it has no place to wake', async () => {
    const w = await inOutage()
    for (const name of ['idle', 'other']) await w.cluster.run(w.host.enter(name))
    w.bucket.state = 'up'
    await expect(remove(w)).rejects.toMatchObject(refusal('TIMEOUT', 'is kept'))
  })

  it('is not deleted on a fenced host', async () => {
    const { w } = await onOldDirectory()
    await put(w, 'unsent')
    await expect(remove(w)).rejects.toMatchObject(refusal('LOCKED', 'is kept'))
  })

  it.each([0, 1, 2])('is not deleted by host %i of a cell', async n => {
    const cell = new CellWorld(1, { sleepAfterMs: 2000 })
    const { cluster, machines } = cell
    const bucket = new SimulatedBucket(cluster)
    for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process) })
    await cell.untilReady()
    await cluster.run(machines[0].host.rooms.create('hall'))
    await cell.untilAsleep()
    bucket.state = 'down'
    const deletion = () => machines[n]!.host.rooms.delete('hall')
    const writing = machines[0].host.use('hall', db => db.put('by', 'unsent'))
    await expect(cluster.run(writing.then(deletion))).rejects.toMatchObject(refusal('TIMEOUT', 'is kept'))
    await cluster.advance(10_000)
    await expect(cluster.run(deletion())).rejects.toMatchObject(refusal('TIMEOUT', 'is kept'))
    bucket.state = 'up'
    expect(await cluster.run(deletion())).toBe(true)
  })

  it.each(['hall', 'other'])('is not replaced by "%s" while the bucket refuses uploads', async source => {
    const w = await world()
    await w.cluster.run(w.host.rooms.create('other'))
    const at = await put(w, 'sent')
    await beforeEachPut(w, () => Promise.reject(new HarmonyError('UNAUTHORIZED', 'read only')))
    await put(w, 'unsent')
    const replacing = w.host.rooms.restore(source, { at, as: 'hall', replace: true })
    await expect(w.cluster.run(replacing)).rejects.toMatchObject(refusal('UNAUTHORIZED', 'is kept'))
    expect(await w.use(db => db.get('by'))).toBe('unsent')
    expect(w.machine.roomIds).toHaveLength(2)
  })

  it('is deleted after a new base, if its backup is known to be damaged', async () => {
    const w = await world()
    await put(w, 'damaged')
    w.bucket.objects.get(w.bucket.namesOf(w.id)[0]!)!.reverse()
    await w.cluster.run(w.host.verifyBackup())
    await w.cluster.advance(10_000)
    await remove(w)
    expect(await restored(w)).toBe('damaged')
  })

  it('is deleted after a slow upload, also by two callers', async () => {
    const w = await world()
    await beforeEachPut(w, () => pause(w.machine.process.platform.clock, 8000))
    await w.use(db => db.put('by', 'slow'))
    expect(await w.cluster.run(Promise.all([0, 1].map(() => w.host.rooms.delete('hall'))))).toContain(true)
    expect(w.reported()).toEqual([])
    expect(await restored(w)).toBe('slow')
  })

  it.each(['the disk is full', 'its directory is lost'])('is deleted with a report if %s', async cause => {
    const w = await inOutage()
    if (cause === 'the disk is full') w.machine.setFull(true)
    else {
      await w.close()
      w.machine.lose(w.id)
      await w.start()
    }
    const { disk } = w.host.platform
    const removeFiles = disk.remove
    disk.remove = name => removeFiles(name).then(() => w.machine.setFull(false))
    expect(await remove(w)).toBe(true)
    expect(w.machine.roomIds).not.toContain(w.id)
    expect(w.reported()).toContainEqual(expect.stringContaining('deleted before its newest commits'))
  })
})

it.each(['asleep', 'awake'])(
  'SAVE14: a deletion notices an older copy of the bucket, with the room %s',
  async state => {
    const w = await world()
    if (state === 'awake') await w.cluster.run(w.host.enter('hall'))
    await put(w, 'older')
    const older = w.bucket.copy()
    await put(w, 'newer')
    w.bucket.objects.clear()
    for (const [name, bytes] of older.objects) w.bucket.objects.set(name, bytes)
    await remove(w)
    expect(await restored(w)).toBe('newer')
  },
)
