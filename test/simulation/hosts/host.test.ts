/** One host in virtual time: rooms, their sleep, their limits, its keys, and lost directories. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Who } from '../../../src/api/types.ts'
import { encodeText } from '../../../src/base/text.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import type { RoomService, SleepNote } from '../../../src/hosting/host/ports.ts'
import { HostMachine, hostKey, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { harmonyCodeOf } from '../../support/errors.ts'
import { strict } from '../../support/open-rules.ts'
import { bellsWith } from './host-run.ts'

const newKey = `hs1_${'n'.repeat(26)}`

/** Enters as a user who asks for the room to be created, unless `create` is false. */
const visitAs = async (host: HostCore, id: string, room: string, create = true) =>
  host.enter(room, { who: await host.identify({ id, claims: {} }, room), create })

async function started(options: MachineOptions = {}, ...rooms: string[]) {
  const cluster = simulate(1)
  const machine = new HostMachine(cluster, 'host', options)
  const run = <T>(work: Promise<T>): Promise<T> => cluster.run(work)
  const use = <T>(room: string, fn: (db: Database) => T | Promise<T>): Promise<T> => run(machine.host.use(room, fn))
  const restart = async (given?: MachineOptions) => {
    if (machine.running !== undefined) await run(machine.close())
    return run(machine.start(given))
  }
  const host = await restart()
  const ids: Record<string, string> = {}
  for (const room of rooms) ids[room] = (await run(host.rooms.create(room))).id
  const awake = (): string[] => [...machine.host.awake()].map(({ name }) => name).sort()
  return { cluster, machine, host, run, use, restart, ids, awake }
}

function gate(): { readonly passed: Promise<void>; open(): void } {
  let open!: () => void
  const passed = new Promise<void>(resolve => {
    open = resolve
  })
  return { passed, open }
}

describe('creating and deleting', () => {
  it('HOST1: an unknown name creates nothing', async () => {
    const { host, machine, run } = await started({ rules: { ...strict, version: 1, create: () => true } })
    const before = host.registry.db.status().log.lastIndex
    expect(await run(harmonyCodeOf(visitAs(host, 'a:1', 'none', false)))).toBe('ABSENT')
    expect(await run(harmonyCodeOf(host.use('none', () => {})))).toBe('ABSENT')
    expect(await run(host.rooms.delete('none'))).toBe(false)
    expect(await run(harmonyCodeOf(host.rooms.update('none', {})))).toBe('ABSENT')
    expect(machine.opened).toEqual(['local', 'register'])
    expect(host.registry.db.status().log.lastIndex).toBe(before)
    expect(host.counters).toMatchObject({ wakes: 0, wakeFailures: 0 })
  })

  it('HOST2: visitors who create one name at once share a room, and enter after setUp', async () => {
    const setUp = gate()
    const creators: Who[] = []
    const { host, cluster, run } = await started({
      rules: {
        ...strict,
        version: 1,
        claims: z.object({}),
        create: () => true,
        setUp: async (tx, who) => {
          creators.push(who)
          await setUp.passed
          tx.put('owner', tx.who.id)
        },
      },
    })
    const owners: unknown[] = []
    const visits = ['a:1', 'a:2', 'a:3'].map(async id => {
      const { room } = await visitAs(host, id, 'hall')
      owners.push(await room.db.get('owner'))
    })
    await cluster.advance(1_000)
    expect(owners).toEqual([])
    expect(await run(host.rooms.get('hall'))).toMatchObject({ state: 'creating' })
    setUp.open()
    await run(Promise.all(visits))
    expect(creators).toEqual([{ id: 'a:1', claims: {}, room: 'hall' }])
    expect(owners).toEqual(['a:1', 'a:1', 'a:1'])
  })

  it('leaves nothing of a room whose setUp throws or hangs, and tells a visitor no more than that', async () => {
    const setUp = (_: unknown, { room }: Who) => {
      if (room === 'throws') throw new Error('a secret of the app')
      return room === 'hangs' ? new Promise(() => {}) : undefined
    }
    const { host, machine, run, ids } = await started(
      { rules: { ...strict, version: 1, create: () => true, setUp } },
      'good',
    )
    await expect(run(host.rooms.create('throws'))).rejects.toThrow('a secret of the app')
    expect(await run(harmonyCodeOf(host.rooms.create('hangs')))).toBe('TIMEOUT')
    await expect(run(visitAs(host, 'a:1', 'throws'))).rejects.toMatchObject({
      code: 'REFUSED',
      message: 'the room "throws" could not be set up',
    })
    expect(machine.reports).toEqual([{ error: new Error('a secret of the app'), room: 'throws' }])
    expect(machine.roomIds).toEqual([ids.good])
    expect(await run(host.rooms.list())).toMatchObject([{ name: 'good' }])
  })

  it('lets a visitor create a room only if the rule returns true, and only so many', async () => {
    const verdicts: Record<string, unknown> = { no: false, truthy: 1, why: 'pay first', hangs: new Promise(() => {}) }
    const create = (_: Who, room: string) => {
      if (room === 'throws') throw new Error('a bug')
      return verdicts[room] ?? true
    }
    const limits = { creationsPerUser: 2, roomsMax: 3 }
    const { host, run, restart } = await started({ rules: { ...strict, version: 1, create }, limits })
    const visit = (id: string, room: string) => run(harmonyCodeOf(visitAs(host, id, room)))
    for (const room of ['no', 'truthy', 'why', 'throws']) expect(await visit('a:1', room), room).toBe('FORBIDDEN')
    await expect(run(visitAs(host, 'a:1', 'why'))).rejects.toThrow(': pay first')
    expect(await visit('a:1', 'hangs')).toBe('TIMEOUT')
    expect([await visit('a:1', 'one'), await visit('a:1', 'two'), await visit('a:1', 'three')]).toEqual([
      'done',
      'done',
      'QUOTA',
    ])
    await run(host.rooms.delete('one'))
    expect([await visit('a:1', 'three'), await visit('a:2', 'four'), await visit('a:2', 'five')]).toEqual([
      'done',
      'done',
      'QUOTA',
    ])
    expect(host.counters.refusals).toMatchObject({ creationsPerUser: 1, roomsMax: 1 })
    const without = await restart({ rules: { ...strict, version: 1 }, limits: {} })
    expect(await run(harmonyCodeOf(visitAs(without, 'a:3', 'six')))).toBe('FORBIDDEN')
  })

  it('creates more rooms at once than may be awake', async () => {
    const { host, run } = await started({ limits: { awakeMax: 2 } })
    await run(Promise.all([...'abcdefgh'].map(name => host.rooms.create(name))))
    expect(host.gauges()).toMatchObject({ rooms: 8, awake: 2 })
  })

  it('creations and deletions at the same time share commits, and the limits stay exact', async () => {
    const { host, machine, run } = await started({ limits: { roomsMax: 14 } })
    // One after the other, they would not end within their time.
    machine.diskOf('register').slowSyncMs = 2_000
    const names = [...'abcdefghijklmnop']
    const codes = await run(Promise.all(names.map(name => harmonyCodeOf(host.rooms.create(name)))))
    expect(codes.sort()).toEqual([...Array(2).fill('QUOTA'), ...Array(14).fill('done')])
    const existed = await run(Promise.all(names.map(name => host.rooms.delete(name))))
    expect(existed.filter(Boolean)).toHaveLength(14)
    expect([await run(host.rooms.list()), host.gauges().rooms, machine.roomIds]).toEqual([[], 0, []])
  })

  it('HOST2: gives up the creation of another host that has stalled, and takes a new id', async () => {
    const { host, cluster, run } = await started()
    const id = 'f'.repeat(32)
    const row = { name: 'hall', id, founder: 'other', sealed: host.keys.seal(id, 'secret'), limits: {}, labels: {} }
    await run(host.registry.claim({ ...row, state: 'creating', createdMs: host.platform.clock.wall() }, host.limits))
    await expect(run(host.rooms.create('hall'))).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true })
    await cluster.advance(9_000)
    expect((await run(host.rooms.create('hall'))).id).not.toBe(id)
    expect(host.gauges().rooms).toBe(1)
  })

  it('HOST5: a deletion ends a room that is in use, and the name starts anew', async () => {
    const { host, machine, run, use, ids } = await started({}, 'hall')
    const { room, release } = await run(host.enter('hall'))
    await run(room.db.put('k', 1))
    expect(await run(host.rooms.delete('hall'))).toBe(true)
    const { id } = await run(host.rooms.create('hall'))
    expect(await run(harmonyCodeOf(room.db.put('k', 2)))).toBe('CLOSED')
    expect(await run(harmonyCodeOf(host.attend(room.row)))).toBe('ABSENT')
    release()
    expect(await use('hall', db => db.get('k'))).toBeUndefined()
    expect(id).not.toBe(ids.hall)
    expect(machine.roomIds).toEqual([id])
  })

  it('HOST5: a deletion ends a creation', async () => {
    const setUp = gate()
    const { host, machine, cluster, run } = await started({
      rules: { ...strict, version: 1, setUp: () => setUp.passed },
    })
    const creating = harmonyCodeOf(host.rooms.create('hall'))
    await cluster.advance(500)
    await run(host.rooms.delete('hall'))
    setUp.open()
    expect(await run(creating)).not.toBe('done')
    expect([await run(host.rooms.list()), machine.roomIds]).toEqual([[], []])
  })

  it('lists in pages, by prefix and after a name', async () => {
    const { host, run } = await started()
    const names = Array.from({ length: 1_100 }, (_, n) => `${n % 2 === 0 ? 'a' : 'b'}.${n}`)
    const row = { id: 'f'.repeat(32), state: 'ready', limits: {}, labels: {}, createdMs: 0 }
    await run(
      host.registry.db.batch(names.map(name => ({ type: 'put', key: ['room', name], value: { ...row, name } }))),
    )
    const listed = async (options?: object) => (await run(host.rooms.list(options))).map(({ name }) => name)
    names.sort()
    expect(await listed()).toEqual(names)
    expect(await listed({ prefix: 'b.' })).toEqual(names.slice(550))
    expect(await listed({ after: 'a.10', limit: 501 })).toEqual(names.filter(name => name > 'a.10').slice(0, 501))
    expect(await listed({ prefix: 'a.10', after: 'a.1098' })).toEqual([])
    expect(await listed({ limit: 0 })).toEqual([])
  })
})

describe('sleep', () => {
  it('SLEEP2: a room sleeps 30 seconds after its last use, and not while it is held', async () => {
    const { host, cluster, run, use, awake } = await started({}, 'held', 'used')
    const { release } = await run(host.enter('held'))
    await cluster.advance(20_000)
    await use('used', () => {})
    await cluster.advance(29_000)
    expect(awake()).toEqual(['held', 'used'])
    await cluster.advance(2_000)
    expect(awake()).toEqual(['held'])
    release()
    await cluster.advance(31_000)
    expect(awake()).toEqual([])
  })

  it('SLEEP2: at awakeMax the longest unused room goes, and with all in use the answer is retryable', async () => {
    const { host, run, use, awake } = await started({ limits: { awakeMax: 2 } }, 'a', 'b', 'c')
    await use('b', () => {})
    await run(host.enter('a'))
    expect(awake()).toEqual(['a', 'b'])
    const { release } = await run(host.enter('b'))
    await expect(use('c', () => {})).rejects.toMatchObject({
      retryable: true,
      message: expect.stringMatching(/limit awakeMax/),
    })
    release()
    await use('c', () => {})
    expect(awake()).toEqual(['a', 'c'])
  })

  it('SLEEP2: a room that the host has woken for its own work sleeps when that is done', async () => {
    const { cluster, run, restart, ids, awake } = await started({}, 'hall')
    const { release } = await run((await restart()).attend({ name: 'hall', id: ids.hall! }))
    expect(awake()).toEqual(['hall'])
    release()
    await cluster.advance(31_000)
    expect(awake()).toEqual([])
  })

  it('SLEEP1: callers share one wake, also those that come while the room stops', async () => {
    const stop = gate()
    const slow = (): RoomService => ({ stop: () => stop.passed.then(() => undefined) })
    const { host, machine, cluster, run, ids } = await started({ services: () => [slow] }, 'hall')
    await cluster.advance(31_000)
    expect(host.hibernation.stateOf(ids.hall!)).toBe('stopping')
    const uses = Promise.all([1, 2, 3].map(n => host.use('hall', db => db.put(n, n))))
    await cluster.advance(1_000)
    expect(host.counters.wakes).toBe(1)
    stop.open()
    await run(uses)
    expect(machine.opened.filter(name => name === ids.hall)).toHaveLength(2)
  })

  it('SLEEP4, SLEEP5: a start opens no sleeping room, and a wake that only reads writes no mark', async () => {
    const { machine, restart, use } = await started({}, 'a', 'b')
    await restart()
    const before = machine.diskOf('local').operations
    expect(machine.opened.slice(-2)).toEqual(['local', 'register'])
    expect(await use('a', db => db.cluster.status().health)).toBe('solo')
    await use('a', db => db.get('k'))
    expect(machine.diskOf('local').operations).toBe(before)
  })

  it('SLEEP4: after a crash the marked rooms wake once, a few at a time', async () => {
    const names = Array.from({ length: 20 }, (_, n) => `r${n}`)
    const { machine, cluster, restart, awake } = await started({}, ...names)
    machine.crash()
    const host = await restart()
    expect(host.hibernation.count).toBe(16)
    await cluster.advance(1_000)
    expect(awake()).toEqual(names.sort())
    expect((await restart()).hibernation.count).toBe(0)
  })

  it.each<[string, number, () => SleepNote]>([
    ['at the next start if a backup is unsent', 1, () => ({ isUnsent: true })],
    [
      'if a service fails to stop',
      2,
      () => {
        throw new Error('a bug')
      },
    ],
  ])('SLEEP4: a room is woken again %s', async (_, wakes, stop) => {
    const { host, cluster, restart } = await started({ services: () => [() => ({ stop })] }, 'hall')
    await cluster.advance(61_000)
    expect(host.counters).toMatchObject({ sleeps: 1, wakes })
    expect((await restart()).hibernation.count).toBe(1)
  })

  it.each(['lost', 'damaged'])('SLEEP4: no timer is forgotten if the local list is %s', async harm => {
    const rung: string[] = []
    const bells = bellsWith(bell => rung.push(bell))
    const { host, machine, cluster, run, use, restart } = await started({ services: () => [bells] }, 'hall')
    await use('hall', db => db.put(['bell', host.platform.clock.wall() + 100_000], 'late'))
    await run(machine.close())
    if (harm === 'lost') machine.lose('local')
    else machine.diskOf('local').decay(2_000, cluster.world.random('rot'))
    await restart()
    await cluster.advance(101_000)
    expect(rung).toEqual(['late'])
    expect(machine.reports).toHaveLength(harm === 'lost' ? 0 : 1)
  })

  it('close lets calls end, but not for ever, and refuses new ones', async () => {
    const { host, run, restart, use } = await started({}, 'hall')
    const writing = host.use('hall', db => db.put('k', 1))
    void host.use('hall', () => new Promise(() => {}))
    const closing = host.close()
    expect(await harmonyCodeOf(host.use('hall', () => {}))).toBe('CLOSED')
    await run(Promise.all([writing, closing]))
    await restart()
    expect(await use('hall', db => db.get('k'))).toBe(1)
  })
})

describe('HOST6: limits of a room', () => {
  it('bytes: refuses what adds data, also of writes at the same time, and lets the room shrink', async () => {
    const { host, run, use } = await started({ roomLimits: { bytes: 10_000 } }, 'hall')
    const value = 'x'.repeat(1_000)
    const codes = await use('hall', db =>
      Promise.all([...'abcdefghijkl'].map(key => harmonyCodeOf(db.put(key, value)))),
    )
    expect(codes).toEqual([...Array(9).fill('done'), 'QUOTA', 'QUOTA', 'QUOTA'])
    await run(host.rooms.update('hall', { limits: { bytes: 2_000 } }))
    await use('hall', async db => {
      expect(await harmonyCodeOf(db.transaction(tx => tx.put('z', 1)))).toBe('QUOTA')
      const prepared = await db.begin()
      prepared.put('z', 1)
      expect(await harmonyCodeOf(prepared.prepare())).toBe('QUOTA')
      expect(await harmonyCodeOf(db.put('a', `${value}x`))).toBe('QUOTA')
      await db.put('a', 'y'.repeat(1_000))
      await db.batch([
        { type: 'delete', key: 'b' },
        { type: 'put', key: 'z', value: 1 },
      ])
      // One has to read sizes first, and the other need not.
      await Promise.all([db.put('c', 'short'), db.delete('c')])
      expect(await db.get('c')).toBeUndefined()
    })
    await run(host.rooms.update('hall', { limits: { bytes: null } }))
    await use('hall', db => db.put('y', value))
    expect(host.counters.refusals.bytes).toBe(6)
  })

  it('writesPerSecond: refuses at once and retryably, in that room alone', async () => {
    const { host, cluster, run, use } = await started({}, 'slow', 'other')
    await run(host.rooms.update('slow', { limits: { writesPerSecond: 2 } }))
    const burst = (db: Database) => Promise.all([1, 2, 3].map(n => harmonyCodeOf(db.put(n, n))))
    expect(await use('slow', burst)).toEqual(['done', 'done', 'TIMEOUT'])
    await expect(use('slow', db => db.transaction(tx => tx.put(1, 1)))).rejects.toMatchObject({
      retryable: true,
      maybeCommitted: false,
      message: expect.stringMatching(/limit writesPerSecond/),
    })
    expect(await use('other', burst)).toEqual(['done', 'done', 'done'])
    await cluster.advance(1_000)
    expect(await use('slow', burst)).toEqual(['done', 'done', 'TIMEOUT'])
  })

  it('links: counts each connection until it ends', async () => {
    const { host, run } = await started({ roomLimits: { links: 1 } }, 'hall')
    const { room } = await run(host.enter('hall'))
    const end = room.link()
    expect(() => room.link()).toThrow('limit links')
    end()
    end()
    room.link()
    expect(host.gauges().links).toBe(1)
  })

  it('do not hold for what fills a new room', async () => {
    const { host, run, use } = await started({ roomLimits: { bytes: 100, writesPerSecond: 1 } })
    const fill = async ({ db }: { db: Database }) => {
      for (const key of 'abc') await db.put(key, 'x'.repeat(100))
    }
    await run(host.create('copy', { fill }))
    expect(await use('copy', db => harmonyCodeOf(db.put('d', 1)))).toBe('QUOTA')
  })
})

describe('failures', () => {
  it.each(['missing', 'empty', 'damaged', 'foreign'])('HOST3: refuses a room whose directory is %s', async harm => {
    const { machine, cluster, run, use, restart, ids } = await started({}, 'hall', 'other')
    await use('hall', db => db.put('k', 1))
    await run(machine.close())
    const disk = machine.diskOf(ids.hall!)
    if (harm === 'missing') machine.lose(ids.hall!)
    else if (harm === 'empty') disk.wipe()
    else if (harm === 'damaged') disk.decay(2_000, cluster.world.random('rot'))
    else disk.copyFrom(machine.diskOf(ids.other!))
    const host = await restart()
    for (const _ of [1, 2])
      await expect(use('hall', db => db.get('k'))).rejects.toMatchObject({
        code: 'CORRUPT',
        message: expect.stringMatching(/"hall" cannot/),
      })
    expect(machine.reports).toMatchObject([{ room: 'hall' }])
    expect(machine.roomIds.includes(ids.hall!)).toBe(harm !== 'missing')
    expect(disk.isEmpty).toBe(harm === 'empty')
    await use('other', db => db.put('k', 1))
    await run(host.rooms.delete('hall'))
    expect(machine.roomIds).toEqual([ids.other])
  })

  it('HOST3: does not start with rooms and without their registry', async () => {
    const { machine, run, restart } = await started({}, 'hall')
    await run(machine.close())
    machine.lose('register')
    for (const _ of [1, 2])
      await expect(restart()).rejects.toMatchObject({ code: 'CORRUPT', message: expect.stringMatching(/register/) })
  })

  it("a full disk and a failed sync are one room's alone, and it comes back", async () => {
    const { machine, cluster, use, ids } = await started({}, 'full', 'failed', 'other')
    await use('failed', db => db.put('k', 1))
    machine.diskOf(ids.full!).full = true
    machine.diskOf(ids.failed!).failNextSync()
    for (const room of ['full', 'failed'])
      expect(await use(room, db => harmonyCodeOf(db.put('x', 'x')))).not.toBe('done')
    await use('other', db => db.put('k', 1))
    expect(new Set(machine.reports.map(({ room }) => room))).toEqual(new Set(['full', 'failed']))
    machine.diskOf(ids.full!).full = false
    await cluster.advance(10_000)
    for (const room of ['full', 'failed']) await use(room, db => db.put('y', 2))
    expect(await use('failed', db => db.get('k'))).toBe(1)
  })

  it.each(['register', 'local'])('is not ready once its store %s has failed, and says so', async store => {
    const { host, machine, run } = await started()
    expect(host.isReady).toBe(true)
    machine.diskOf(store).failNextSync()
    expect(await run(harmonyCodeOf(host.rooms.create('hall')))).not.toBe('done')
    expect(host.isReady).toBe(false)
    expect(machine.reports[0]).toMatchObject({ error: { message: expect.stringContaining('restart the host') } })
  })

  it('wakes a room whose disk keeps failing with growing pauses', async () => {
    const writer = ({ db }: { db: Database }): RoomService => {
      db.put('k', 1).catch(() => {})
      return { stop: () => undefined }
    }
    const { host, machine, cluster, ids } = await started({ services: () => [writer] }, 'hall')
    machine.diskOf(ids.hall!).failNextSync(1_000_000)
    await cluster.advance(60_000)
    expect(host.counters.wakes + host.counters.wakeFailures).toBeLessThan(15)
  })
})

describe('HOST4: keys', () => {
  it('no file has a secret, another key is refused, and a list changes the key', async () => {
    const { host, machine, run, restart } = await started({}, 'a', 'b')
    const secretOf = async (name: string) => (await run(machine.host.enter(name))).room.secret
    const secrets = [await secretOf('a'), await secretOf('b')]
    expect(secrets[0]).not.toBe(secrets[1])
    for (const name of ['register', 'local', ...machine.roomIds])
      for (const text of [...secrets, hostKey]) expect(machine.diskOf(name).filesWith(encodeText(text))).toEqual([])
    const [a, b] = await run(Promise.all([host.registry.get('a'), host.registry.get('b')]))
    expect(() => host.keys.unseal({ ...a!, sealed: b!.sealed })).toThrow('is damaged')

    await expect(restart({ keys: [newKey] })).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
      message: expect.stringMatching(/wrong host key/),
    })
    await restart({ keys: [hostKey, newKey] })
    await restart({ keys: [newKey, hostKey] })
    await restart({ keys: [newKey] })
    expect([await secretOf('a'), await secretOf('b')]).toEqual(secrets)
    expect(machine.host.gauges().rooms).toBe(2)
    await expect(restart({ keys: [hostKey] })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  it('refuses another key also before there is a room', async () => {
    const { restart } = await started()
    await expect(restart({ keys: [newKey] })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })
})
