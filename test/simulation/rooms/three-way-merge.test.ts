/** FORK8 and FORK9: what a merge makes of a lost history, in each kind of room. */

import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { SimulatedWitness } from '../../../platform/simulation/witness.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { loadOwnMerge, Replica } from '../../../src/hosting/sync/replica/replica.ts'
import { collection, type Database } from '../../../src/index.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { hasUnfinishedImport } from '../../../src/kv/peer/unfinished-imports.ts'
import { importRow } from '../../../src/kv/rows/backup-rows.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { deploy } from '../../support/next-release.ts'
import { strict } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ofTab } from '../members/member-run.ts'
import { via } from '../witnesses/witness-world.ts'

await loadOwnMerge()

const release = (version: number) => ({
  notes: collection({
    schema: z.object({ id: z.string(), text: z.string(), slug: z.string().optional(), parent: z.string().optional() }),
    key: 'id',
    indexes: { bySlug: { on: ['slug'], unique: true } },
    references: { parent: 'notes' },
    migrations: emptyMigrations(version),
  }),
})
type App = ReturnType<typeof release>
type Kind = 'peers' | 'witness' | 'host'

/** The hub makes all writes, and is put back. Devices see its data at some time, and merge them. */
class Room {
  readonly cluster = simulate('three-way')
  readonly hub = this.cluster.peer<App>('hub')
  /** The rules refuse all writes of members to the notes with these letters. */
  locked = ''
  private readonly kind: Kind
  private readonly guests = new GuestWorld(this.cluster, 'three-way')
  private readonly witness = new SimulatedWitness(this.cluster.world)
  private readonly replicas = new Set<string>()
  private version = 1
  private link = ''

  constructor(kind: Kind) {
    this.kind = kind
  }

  get notes() {
    return this.hub.db.collections.notes
  }

  pause(ms: number): Promise<void> {
    return sleepIn(this.cluster, ms)
  }

  private boot(peer: SimulatedPeer<App>) {
    deploy(peer, release(this.version))
    return peer.start()
  }

  async start(): Promise<void> {
    const { hub, kind } = this
    if (kind === 'witness') await this.witness.start()
    await this.boot(hub)
    const write = {
      notes: {
        collection: 'notes',
        allow: (_: unknown, { before, value }: Record<string, { id: string }>) =>
          !this.locked.includes((value ?? before)!.id),
      },
    }
    if (kind === 'host')
      await this.guests.serve(
        hub as never,
        {
          ...strict,
          version: this.version,
          collections: release(this.version),
          access: 'member',
          write,
          members: { write: 'allow' },
        } as never,
      )
    else this.link ||= await hub.db.cluster.share({ via, witness: kind === 'witness' })
    await this.pause(15_000)
  }

  async restart(meanwhile: () => void): Promise<void> {
    this.guests.leave(this.hub as never)
    this.hub.crash()
    if (this.kind === 'witness') this.witness.crash()
    meanwhile()
    await this.start()
  }

  upgrade(version: number): Promise<void> {
    return this.restart(() => {
      this.version = version
    })
  }

  backUp(): () => Promise<void> {
    const { world, nowMs } = this.cluster
    const disks = [world.process('hub').disk, this.witness.process.disk]
    const copies = disks.map((_, n) => world.process(`copy ${n} ${nowMs}`).disk)
    for (const [n, copy] of copies.entries()) copy.copyFrom(disks[n]!)
    return () =>
      this.restart(() => {
        for (const [n, disk] of disks.entries()) {
          disk.wipe()
          disk.copyFrom(copies[n]!)
        }
      })
  }

  /** The device is on for a while, and merges if it must. Returns its conflicts. */
  async visit(name: string, isKilled?: () => Promise<boolean>): Promise<string[]> {
    const peer = this.cluster.peer<App>(name)
    let isOff = false
    await (this.kind === 'host' ? peer.start() : this.boot(peer))
    const entering = this.enter(peer, () => isOff)
    const conflicts: string[] = []
    if (isKilled !== undefined) while (!(await isKilled())) await this.pause(2)
    else {
      const { cluster } = await entering
      await this.pause(15_000)
      expect(cluster.status()).toMatchObject({ health: 'ok' })
      expect(cluster.status().merge).toBeUndefined()
      for await (const { id, key, code, value } of cluster.conflicts())
        conflicts.push(`${id ?? key} ${code}${value === undefined ? ' deleted' : ''}`)
    }
    isOff = true
    peer.crash()
    await this.pause(10_000)
    return conflicts.sort()
  }

  private async enter(peer: SimulatedPeer<App>, isOff: () => boolean): Promise<Pick<Database, 'cluster'>> {
    if (this.kind !== 'host') {
      await peer.db.cluster.join(this.link, { onConflict: 'merge', ...(this.kind === 'peers' && { role: 'learner' }) })
      return peer.db
    }
    const store = coreOf(peer)
    const device: Device = {
      onConflict: 'merge',
      hasReplica: async () => this.replicas.has(peer.name),
      noteReplica: async () => void this.replicas.add(peer.name),
      open: given => Replica.open(ofTab(store), given),
    }
    const seed = new Uint8Array(32).fill(peer.name.charCodeAt(0))
    return this.guests.member(device, store.clock, isOff, undefined, { seed, collections: release(this.version) })
  }

  /** `a=1 -b` puts one note and deletes another, each with an entry under the same name. */
  async edit(changes: string): Promise<void> {
    for (const change of changes.split(' ')) {
      const [id, text] = change.replace('-', '').split('=') as [string, string?]
      await (text === undefined ? this.notes.delete(id) : this.notes.put({ id, text }))
      await (text === undefined ? this.hub.db.delete(id) : this.hub.db.put(id, text))
    }
  }

  async texts(): Promise<string> {
    return (await this.notes.find()).map(({ id, text }) => `${id}=${text}`).join(' ')
  }

  async expect(state: string): Promise<void> {
    const entries = await this.hub.db.scan({}).toArray()
    expect([await this.texts(), entries.map(({ key, value }) => `${key}=${value}`).join(' ')]).toEqual([state, state])
  }
}

const inRoom = (kind: Kind, story: (room: Room) => Promise<void>) => () => {
  const room = new Room(kind)
  return room.cluster.run(() => room.start().then(() => story(room)), 1_000_000)
}

describe.each(['peers', 'witness', 'host'] as const)('with %s', kind => {
  const story = (title: string, run: (room: Room) => Promise<void>) => it(title, inRoom(kind, run))

  story('FORK8 what only one side has changed survives, and an edit beats a deletion', async room => {
    await room.edit('a=0 b=0 c=0 d=0 e=0 f=0 g=0 h=0 i=0')
    const putBack = room.backUp()
    await room.edit('a=lost -b e=lost -f g=lost h=same j=lost')
    await room.visit('phone')
    await putBack()
    await room.edit('c=room -d -e f=room g=room h=same k=room')
    expect(await room.visit('phone')).toEqual(['g EXISTS', 'g EXISTS'])
    await room.expect('a=lost c=room e=lost f=room g=room h=same i=0 j=lost k=room')
  })

  for (const order of ['stale,fresh', 'fresh,stale', 'fresh+stale'])
    story(`FORK9 devices of one lost history merge as ${order}`, async room => {
      await room.edit('a=0 b=0 c=0')
      const putBack = room.backUp()
      await room.edit('a=1 b=1 -c d=1 e=1')
      await room.visit('stale')
      await room.edit('a=2 -b c=2 -d')
      await room.visit('fresh')
      await putBack()
      for (const [n, names] of order.split(',').entries()) {
        expect((await Promise.all(names.split('+').map(name => room.visit(name)))).flat()).toEqual([])
        if (n === 0) await room.edit('-e')
      }
      await room.expect('a=2 c=2')
    })

  story('a migration is no edit, on either side', async room => {
    await room.edit('a=0 b=0 c=0 d=0 e=0')
    const putBack = room.backUp()
    await room.edit('a=lost -b')
    for (const version of [2, 3]) await room.upgrade(version)
    await room.edit('e=lost')
    await room.visit('phone')
    await putBack()
    await room.edit('c=room -d')
    expect(await room.visit('phone')).toEqual([])
    await room.expect('a=lost c=room e=lost')
  })

  story('deletions free unique values, and keep references whole', async room => {
    const put = (id: string, fields = {}) => room.notes.put({ id, text: '', ...fields })
    await put('a', { slug: 'home' })
    await put('b', { parent: 'a' })
    await put('c', { parent: 'b' })
    await put('wanted')
    const putBack = room.backUp()
    await put('c')
    for (const id of ['b', 'a', 'wanted']) await room.notes.delete(id)
    await put('heir', { slug: 'home' })
    await put('z')
    await put('c', { parent: 'z' })
    await room.visit('phone')
    await putBack()
    await put('new', { parent: 'wanted' })
    expect(await room.visit('phone')).toEqual(['wanted REFERENCED deleted'])
    expect(await room.texts()).toBe('c= heir= new= wanted= z=')
  })

  // A host sends no such state to its members.
  if (kind !== 'host')
    story('a device with an unfinished import deletes nothing', async room => {
      await room.edit('a=0 b=0')
      const putBack = room.backUp()
      await room.edit('-a b=lost')
      await room.visit('phone')
      const ops = [{ type: 'put', key: importRow, value: encodeValue({}) } as const]
      await coreOf(room.hub).write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 5000 })
      // A join with `merge` does not end while the room has only a part of its data (WHOLE1).
      await room.visit('phone', () => hasUnfinishedImport(coreOf(room.cluster.peer('phone'))))
      await putBack()
      await room.visit('phone')
      await room.expect('a=0 b=lost')
    })

  story('a merge goes on after a kill, also if the room has gone back further', async room => {
    const keys = Array.from({ length: 450 }, (_, n) => ['old', n])
    await room.hub.db.batch(keys.map(key => ({ type: 'put', key, value: 0 })))
    const putBackFurther = room.backUp()
    await room.edit('a=0 a=1 a=2 a=3 a=4 a=5')
    const putBack = room.backUp()
    await room.hub.db.batch(keys.map(key => ({ type: 'delete', key })))
    await room.edit('b=lost')
    await room.visit('phone')
    await putBack()
    // A witness confirms no read until the phone has decided (WIT11).
    await room.visit('phone', async () => (await room.hub.db.get(keys[0]!, { consistency: 'local' })) === undefined)
    expect(await room.hub.db.get(keys.at(-1)!)).toBe(0)
    await putBackFurther()
    await room.edit('c=room')
    expect(await room.visit('phone')).toEqual([])
    await room.expect('a=5 b=lost c=room')
  })
})

it(
  'what the rules refuse to one member, another can still merge',
  inRoom('host', async room => {
    await room.edit('a=0')
    const putBack = room.backUp()
    await room.edit('-a b=lost')
    for (const name of ['ada', 'bob']) await room.visit(name)
    await putBack()
    room.locked = 'ab'
    expect(await room.visit('ada')).toEqual(['a FORBIDDEN deleted', 'b FORBIDDEN'])
    room.locked = ''
    expect(await room.visit('bob')).toEqual([])
    await room.expect('b=lost')
  }),
)

it(
  'each space has its own fork point, and a missing space deletes nothing',
  inRoom('peers', async room => {
    const space = (name: string) => room.hub.db.space(name)
    for (const name of ['kept', 'dropped']) for (const key of 'abc') await space(name).put(key, 0)
    const putBack = room.backUp()
    await space('kept').put('a', 1)
    await space('kept').delete('b')
    await space('dropped').drop()
    await room.visit('phone')
    await putBack()
    await space('kept').delete('c')
    expect(await room.visit('phone')).toEqual([])
    expect(await space('kept').getMany([...'abc'])).toEqual([1, undefined, undefined])
    expect(await space('dropped').getMany([...'abc'])).toEqual([0, 0, 0])
  }),
)
