/** SAVE20: no restore lets a revoked token in again. In virtual time. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import { useAs } from '../../../src/hosting/host/local-user.ts'
import { Registry } from '../../../src/hosting/host/registry.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { strict } from '../../support/open-rules.ts'
import { world } from '../hosts/saved-host.ts'

const rules = defineRules({ ...strict, version: 1, read: () => [['a']] })
const revoke = (db: Database) => db.cluster.revoke('app:ada')

/** The outcome of a read with a token of Ada from this time. */
const entering = (host: HostCore, room: string, issuedMs: number): Promise<string> =>
  useAs(new RoomGuests(host), room, db => db.get('a'), {
    as: { id: 'app:ada', claims: { iat: issuedMs / 1000 } },
  }).then(
    () => 'admitted',
    ({ code }) => code,
  )

/** The token is stolen at `at`, which is also the moment to restore. */
async function robbed() {
  const w = await world({ rules })
  const at = await w.write(2)
  await w.write(2)
  const enter = (room = 'hall', issuedMs = at) => w.cluster.run(entering(w.host, room, issuedMs))
  const restore = (options: object, name = 'hall') => w.cluster.run(w.host.rooms.restore(name, { at, ...options }))
  async function expectBlocked(room = 'hall'): Promise<void> {
    expect(await w.use(db => w.steps.faultOf(db, at), room)).toBeUndefined()
    await w.cluster.advance(2000)
    expect([await enter(room), await enter(room, w.wall())]).toEqual(['UNAUTHORIZED', 'admitted'])
  }
  async function restoreAll(): Promise<void> {
    await w.cluster.advance(10_000)
    w.loseDisks()
    await w.start({ restore: { atMs: at, isPartial: false } })
  }
  expect(await enter()).toBe('admitted')
  return { w, at, enter, restore, restoreAll, expectBlocked }
}

type Robbed = Awaited<ReturnType<typeof robbed>>

/** Each returns the name of the restored room, unless that is "hall". */
const forms: Record<string, (site: Robbed) => Promise<unknown>> = {
  'with replace': ({ restore }) => restore({ replace: true }),
  'with as': ({ restore }) => restore({ as: 'copy' }).then(({ name }) => name),
  async 'of a deleted room'({ w, restore }) {
    await w.cluster.run(w.host.rooms.delete('hall'))
    await restore({})
  },
  async 'of a room that a page has created again'({ w, restore }) {
    await w.cluster.run(w.host.rooms.delete('hall'))
    await w.cluster.run(w.host.rooms.create('hall'))
    await restore({ replace: true })
  },
  'of a whole host': ({ restoreAll }) => restoreAll(),
}

const histories: Record<string, (site: Robbed) => Promise<unknown>> = {
  'of a moment ago': ({ w }) => w.use(revoke),
  async 'that only a later base has'({ w }) {
    await w.use(revoke)
    await w.cluster.run(w.host.takeOverBackup())
    await w.cluster.advance(60_000)
  },
  async 'from after an earlier rollback'({ w, restore }) {
    await restore({ replace: true })
    await w.use(revoke)
  },
}

describe.for(Object.entries(forms))('a restore %s', ([, form]) => {
  it.for(Object.entries(histories))('keeps a block %s', async ([, history]) => {
    const site = await robbed()
    await history(site)
    const name = await form(site)
    await site.expectBlocked(typeof name === 'string' ? name : 'hall')
    expect(site.w.reported()).toEqual([])
  })
})

it('takes the later of two blocks of a user', async () => {
  const { w, enter, restore } = await robbed()
  await w.use(revoke)
  const between = await w.write(2)
  await w.use(revoke)
  await restore({ at: between, replace: true })
  expect(await enter('hall', between)).toBe('UNAUTHORIZED')
})

it('keeps the blocks of the room that it replaces, also at the latest moment', async () => {
  const { w, restore, expectBlocked } = await robbed()
  await restore({ as: 'copy' })
  await w.use(revoke)
  await restore({ at: undefined, as: 'hall', replace: true }, 'copy')
  await expectBlocked()
})

it('keeps a block that the bucket has not got', async () => {
  const { w, restore, expectBlocked } = await robbed()
  await w.close()
  const { bucket } = w.bucket.settingsFor(w.machine.process)
  const put: typeof bucket.put = (name, bytes) =>
    name.includes(w.id) ? new Promise(() => {}) : bucket.put(name, bytes)
  await w.start({ bucket: { ...bucket, put } })
  await w.use(revoke)
  await restore({ as: 'copy' })
  await expectBlocked('copy')
})

it('keeps a block from the last moment of the room that it replaces', async () => {
  const { w, restore, expectBlocked } = await robbed()
  const { exchange } = Registry.prototype
  const spy = vi.spyOn(Registry.prototype, 'exchange').mockImplementationOnce(async function (
    this: Registry,
    ...given
  ) {
    await w.host.use('hall', revoke)
    return exchange.apply(this, given)
  })
  onTestFinished(() => spy.mockRestore())
  await restore({ replace: true })
  await expectBlocked()
})

it('keeps a block behind a gap, and reports that others may be lost', async () => {
  const { w, restore, expectBlocked } = await robbed()
  await w.write(2)
  const lost = w.bucket.namesOf(w.id, '.changes').at(-1)!
  await w.use(revoke)
  await w.cluster.run(w.host.rooms.delete('hall'))
  w.bucket.objects.delete(lost)
  await restore({})
  await expectBlocked()
  expect(w.reported()).toEqual([expect.stringContaining('revoke them again')])
})

it('never admits the token, wherever the host crashes in a rollback', async () => {
  for (let afterMs = 0, isDone = false; !isDone; afterMs += 25) {
    const { w, at, enter } = await robbed()
    await w.use(revoke)
    w.host.rooms.restore('hall', { at, replace: true }).then(
      () => (isDone = true),
      () => {},
    )
    await w.cluster.advance(afterMs)
    w.machine.crash()
    await w.start()
    expect(await enter(), `after ${afterMs} ms`).toBe('UNAUTHORIZED')
  }
})

it('in a cell, keeps a block that another host has just committed', async () => {
  const cell = new CellWorld(1, { rules, sleepAfterMs: 2000 })
  const { cluster, machines } = cell
  const bucket = new SimulatedBucket(cluster)
  for (const machine of machines) await machine.boot({ backup: bucket.settingsFor(machine.process) })
  await cell.untilReady()
  await cluster.run(machines[0].host.rooms.create('hall'))
  await cluster.advance(5000)
  const at = Math.floor(machines[0].process.time.wall())
  await cluster.advance(2000)
  await cell.use(machines[1], 'hall', revoke)
  await cluster.run(machines[2].host.rooms.restore('hall', { at, as: 'copy' }))
  await cluster.run(machines[2].host.rooms.restore('hall', { at, replace: true }))
  for (const { host } of machines)
    for (const room of ['hall', 'copy']) expect(await cluster.run(entering(host, room, at))).toBe('UNAUTHORIZED')
  await cell.untilAsleep()
})
