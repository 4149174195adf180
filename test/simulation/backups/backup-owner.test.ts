/** A backup has one owner: second hosts, old directories and old buckets, in virtual time. */
import { describe, expect, it } from 'vitest'
import { epochKey } from '../../../src/hosting/host/backup/registry-rows.ts'
import { dayMs } from '../../../tools/runs/hosts/bucket.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { refusal } from '../../support/refusal.ts'
import { toLatest, world } from '../hosts/saved-host.ts'

type World = Awaited<ReturnType<typeof world>>

async function put(w: World, value: string, { host } = w.machine): Promise<void> {
  await w.cluster.run(host.use('hall', db => db.put('by', value)))
  await w.cluster.advance(5000)
}

let spares = 0

async function spare(w: World, bucket = w.bucket): Promise<HostMachine> {
  const machine = new HostMachine(w.cluster, `spare ${spares++}`)
  await machine.start({ backup: bucket.settingsFor(machine.process, toLatest) })
  return machine
}

async function restored(w: World, bucket = w.bucket): Promise<unknown> {
  const machine = await w.cluster.run(spare(w, bucket.copy()))
  return w.cluster.run(machine.host.use('hall', db => db.get('by'))).finally(() => machine.crash())
}

async function secondHostWrites(w: World): Promise<void> {
  const second = await w.cluster.run(spare(w))
  await put(w, 'newer', second)
  await w.cluster.run(second.close())
}

function dropOwnerRecords({ bucket }: World): void {
  for (const name of bucket.namesOf('owner')) bucket.objects.delete(name)
}

/** Leaves the directory and the bucket without epochs, as release 0.3 does. */
async function closeAsReleased(w: World): Promise<void> {
  await w.close()
  await w.start({}, { backup: undefined })
  expect(w.machine.reports.pop()?.error).toMatchObject(refusal('VALIDATION', '--backup'))
  await w.cluster.run(Promise.all([w.host.registry.db.delete(epochKey), w.host.list.db.delete(['claim'])]))
  await w.close()
  dropOwnerRecords(w)
}

const oldDirectory = (before: (w: World) => Promise<unknown>) => async (w: World) => {
  await before(w)
  const putBack = w.machine.copyDirectories()
  await put(w, 'newer')
  w.machine.crash()
  putBack()
  await w.start()
}

describe('a fence', () => {
  const causes: Record<string, (w: World) => Promise<void>> = {
    async 'a second host beside an idle one'(w) {
      await secondHostWrites(w)
      await w.cluster.advance(30_000)
    },
    async 'a second host beside a busy one'(w) {
      await w.cluster.run(w.host.enter('hall'))
      await put(w, 'busy')
      await secondHostWrites(w)
      await put(w, 'late')
    },
    async 'the restart of a former host'(w) {
      w.machine.crash()
      await secondHostWrites(w)
      await w.start(toLatest)
    },
    async 'the upgrade of a former host, in a bucket without records'(w) {
      await closeAsReleased(w)
      await secondHostWrites(w)
      dropOwnerRecords(w)
      await w.start()
    },
    'an old directory in which the room sleeps': oldDirectory(async () => {}),
    'an old directory in which the room is awake': oldDirectory(w => w.write(1)),
    async 'an old directory whose next record has failed'(w) {
      const putBack = w.machine.copyDirectories()
      const { objects } = w.bucket
      const before = new Map(objects)
      const requests = w.bucket.requests.length
      await w.use(db => db.put('by', 'newer'))
      // The list passes, and the put of the record fails.
      while (!w.bucket.requests.slice(requests).some(({ name }) => name === 'owner/')) await w.cluster.advance(1)
      w.bucket.state = 'down'
      await w.cluster.advance(200)
      expect(w.machine.reports.splice(0)).toHaveLength(1)
      expect([w.bucket.requests.at(-1)!.verb, objects]).toEqual(['put', before])
      w.bucket.state = 'up'
      await w.cluster.advance(5000)
      w.machine.crash()
      putBack()
      await w.start()
    },
    async 'the old directory of one room, when that is read'(w) {
      const copy = w.cluster.world.process('copy').disk
      copy.copyFrom(w.machine.diskOf(w.id))
      await put(w, 'newer')
      await w.close()
      w.machine.diskOf(w.id).copyFrom(copy)
      await w.start()
      await w.use(db => db.get('by'))
    },
    async 'an old directory without an epoch'(w) {
      await closeAsReleased(w)
      const putBack = w.machine.copyDirectories()
      await w.start()
      await put(w, 'newer')
      await closeAsReleased(w)
      putBack()
      await w.start()
    },
  }

  it.each(Object.entries(causes))('OWNER1, OWNER3: follows %s, until the operator takes over', async (_, cause) => {
    const w = await world()
    await w.cluster.run(w.host.rooms.create('expiring').then(() => w.host.rooms.delete('expiring')))
    await put(w, 'older')
    await cause(w)
    await w.cluster.advance(2000)
    expect(w.host.backups!.stats().fenced).toBe(true)
    expect(w.host.backups!.stats().unsentRooms).toBeGreaterThan(0)
    expect(w.reported()).toEqual([expect.stringContaining('take-over-backup')])

    const names = w.bucket.namesOf('')
    await w.close()
    await w.start({ keepMs: 1000 })
    await w.cluster.run(w.host.rooms.create('later'))
    await put(w, 'fenced')
    await expect(w.restore(undefined, 'copy')).rejects.toMatchObject(refusal('LOCKED', 'fenced'))
    expect(w.bucket.namesOf('')).toEqual(names)
    expect(await restored(w)).toBe('newer')

    await w.cluster.run(w.host.takeOverBackup())
    await w.cluster.advance(15_000)
    expect(w.host.backups!.stats()).toMatchObject({ fenced: false, unsentRooms: 0 })
    expect(await restored(w)).toBe('fenced')
  })

  it('OWNER2: leaves at most one owner of two hosts that restore at once', async () => {
    const w = await world()
    await w.close()
    const both = await w.cluster.run(Promise.all([spare(w), spare(w)]))
    for (const [i, machine] of both.entries()) await put(w, `host ${i}`, machine)
    expect(both.filter(({ host }) => !host.backups!.stats().fenced).length).toBeLessThan(2)
    await w.cluster.run(both[0].host.takeOverBackup())
    await put(w, 'late', both[1])
    await w.cluster.advance(10_000)
    expect(await restored(w)).toBe('host 0')
  })

  it('OWNER4: deletes no record, however often rooms wake', async () => {
    const w = await world()
    await w.write(40, 3000)
    expect(w.host.counters.wakes).toBeGreaterThanOrEqual(40)
    expect(w.bucket.requests.filter(({ verb }) => verb === 'delete')).toEqual([])
    expect(w.bucket.namesOf('owner')).toHaveLength(17)
  })

  it('costs an idle host two lists and two gets a minute, and leaves one listed record', async () => {
    const w = await world()
    await w.write(4, 40_000)
    // The high-water marks follow the last upload.
    await w.cluster.advance(30_000)
    const before = w.bucket.requests.length
    await w.cluster.advance(dayMs / 24)
    const requests = w.bucket.requests.slice(before).map(({ verb, name }) => `${verb} ${name.split('/')[0]}`)
    expect(new Set(requests)).toEqual(new Set(['list owner', 'get owner-renewals']))
    expect(requests.length).toBeLessThanOrEqual(240)
    await w.close()
    expect(w.bucket.namesOf('owner/')).toHaveLength(1)
  })
})

describe('a bucket that is behind gets all rooms again', () => {
  it.each(['another', 'the same'])('a copy at %s endpoint', async endpoint => {
    const w = await world()
    await w.write(1)
    const copy = w.bucket.copy()
    if (endpoint === 'the same') copy.endpoint = w.bucket.endpoint
    await put(w, 'last')
    await w.close()
    await w.start(copy.settingsFor(w.machine.process))
    while (w.host.backups!.stats().unsentRooms > 0) await w.cluster.advance(1)
    expect(await restored(w, copy)).toBe('last')
  })

  it.each(['emptied', 'mounted after the start'])('a folder that is %s, beside an idle host', async how => {
    const w = await world()
    await put(w, 'first')
    await w.close()
    const disk = how === 'emptied' ? [] : [...w.bucket.objects]
    w.bucket.objects.clear()
    await w.start()
    await put(w, 'last')
    w.bucket.objects.clear()
    for (const [name, bytes] of disk) w.bucket.objects.set(name, bytes)
    await w.cluster.advance(35_000)
    expect(w.reported()).toEqual(Array(2).fill(expect.stringContaining('saves all rooms again')))
    expect(await restored(w)).toBe('last')
  })
})
