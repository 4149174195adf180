/** Timers in the rooms of a host: sleep, kills, missing code, limits and fairness. */
import { describe, expect, it } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { roomTimers } from '../../../src/hosting/host/room-timers.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { rulesRow } from '../../../src/hosting/sync/server/guest-rows.ts'
import type { ActionContext, ScheduleOptions, Transaction } from '../../../src/index.ts'
import type { CoreTransaction } from '../../../src/kv/database/transaction/transaction.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { HostMachine, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { strict } from '../../support/open-rules.ts'
import { isDeep } from '../../support/seeds.ts'
import { fewerSeeds } from '../seeds.ts'

const never = (): Promise<never> => new Promise(() => {})
const add = async (tx: Transaction, key: string) => tx.put([key], ((await tx.get<number>([key])) ?? 0) + 1)
const rules: Rules = { ...strict, version: 1, jobs: { add } }

async function hostWith(options: MachineOptions, seed = 1) {
  const cluster = simulate(seed)
  const services: MachineOptions['services'] = host => [roomTimers(host, () => new AbortController())]
  const machine = new HostMachine(cluster, 'a', { rules, services, sleepAfterMs: 1000, ...options })
  await cluster.run(machine.start())
  const inRoom = <T>(run: (tx: Transaction) => T, room = 'hall') =>
    cluster.run(machine.host.use(room, db => db.transaction(run)))
  const schedule = (name: string, args?: unknown, given?: ScheduleOptions, room?: string) =>
    inRoom(tx => tx.schedule(name, args, given), room)
  const restart = async (changed?: MachineOptions) => {
    await cluster.run(machine.close())
    await cluster.run(machine.start(changed))
  }
  await cluster.run(machine.host.rooms.create('hall'))
  return { cluster, machine, inRoom, schedule, restart }
}

describe('timers of a host', () => {
  it.each([0, 1000])('SLEEP4: a room that sleeps after %i ms is woken once for each timer', async sleepAfterMs => {
    const rooms: unknown[] = []
    const note = (tx: Transaction) => rooms.push(tx.who.room)
    const { cluster, machine, inRoom } = await hostWith({
      sleepAfterMs,
      rules: { ...strict, version: 1, jobs: { note } },
    })
    await inRoom(tx => [60_000, 120_000].map(afterMs => tx.schedule('note', undefined, { afterMs })))
    await cluster.advance(59_000)
    const { wakes } = machine.host.counters
    expect([machine.host.gauges().awake, rooms]).toEqual([0, []])
    await cluster.advance(240_000)
    expect([machine.host.gauges().awake, rooms]).toEqual([0, ['hall', 'hall']])
    expect(machine.host.counters).toMatchObject({ wakes: wakes + 2, timers: { jobs: 2 } })
  })

  it('TIME5: a job that the code lacks wakes its room at each start only, until code has it', async () => {
    const { cluster, machine, schedule, restart } = await hostWith({ rules: { ...strict, version: 1 } })
    await schedule('add', 'n')
    await cluster.advance(120_000)
    expect([machine.host.gauges().awake, machine.host.counters.wakes]).toEqual([0, 1])
    await restart()
    await cluster.advance(120_000)
    expect([machine.host.gauges().awake, machine.host.counters.wakes]).toEqual([0, 1])
    machine.crash()
    await cluster.run(machine.start({ rules }))
    await cluster.advance(5000)
    expect(machine.host.counters.timers.jobs).toBe(1)
    await restart({ rules })
    await cluster.advance(5000)
    expect(machine.host.counters.wakes).toBe(0)
  })

  it.each([6, 18])(
    "FAIR1: a user's slow actions in %i rooms leave places to others, and each runs once",
    async count => {
      const started: string[] = []
      const hook = (ms: number, { room }: ActionContext) =>
        new Promise<void>(resolve => void (started.push(room!) && cluster.world.after(ms, 'hook', resolve)))
      const given = { rules: { ...strict, version: 1, actions: { hook } }, limits: { awakeMax: 6 } }
      const { cluster, machine, inRoom } = await hostWith(given)
      const order = (timerShare: number, room: string, ms: number, afterMs = 0) =>
        inRoom(tx => {
          Object.assign((tx as unknown as CoreTransaction).defaults, { timerShare })
          tx.schedule('hook', ms, { afterMs })
        }, room)
      const rooms = Array.from({ length: count }, (_, n) => `room${n}`)
      for (const room of rooms) await cluster.run(machine.host.rooms.create(room))
      await order(1, 'hall', 0, 30_000)
      for (const room of rooms) await order(2, room, 100_000)
      await order(1, rooms.at(-1)!, 0, 40_000)
      await cluster.advance(60_000)
      expect(started).toEqual([...rooms.slice(0, 3), 'hall', rooms.at(-1)])
      expect(machine.host.counters.wakes).toBeLessThan(12 * count)
      await cluster.advance(count * 50_000)
      expect(started.toSorted()).toEqual([...rooms, 'hall', rooms.at(-1)].sort())
      expect([machine.reports, machine.host.gauges()]).toMatchObject([[], { awake: 0, overdue: 0 }])
    },
  )

  it('reports a misspelt job once, however many rooms have it', async () => {
    const { cluster, machine, schedule } = await hostWith({})
    await cluster.run(machine.host.rooms.create('yard'))
    for (const room of ['hall', 'yard']) for (const name of ['add', 'ad']) await schedule(name, 'n', undefined, room)
    await cluster.advance(5000)
    expect(machine.reports).toMatchObject([{ room: 'hall', error: { message: expect.stringContaining('"ad"') } }])
  })

  it('TIME5: a room sleeps between tries, and for good after the tenth, which is reported', async () => {
    const fail = () => Promise.reject(new Error('no'))
    const { cluster, machine, schedule } = await hostWith({ rules: { ...strict, version: 1, actions: { fail } } })
    await schedule('fail')
    await cluster.advance(600_000)
    const { wakes, timers } = machine.host.counters
    expect([timers, machine.reports.length]).toEqual([{ jobs: 0, actions: 0, retries: 9, failed: 1 }, 10])
    expect(machine.reports[9]).toMatchObject({ room: 'hall', error: { cause: { message: 'no' } } })
    await cluster.advance(600_000)
    expect([machine.host.counters.wakes, machine.host.gauges().awake]).toEqual([wakes, 0])
  })

  it('U10: a host with older rules than its room runs nothing, and lets the room sleep', async () => {
    const mails: unknown[] = []
    const code = { jobs: { add }, actions: { mail: () => mails.push('sent') } }
    const { cluster, machine, inRoom, restart } = await hostWith({ rules: { ...strict, version: 1, ...code } })
    await inRoom(tx => {
      tx.schedule('add', 'n')
      tx.schedule('mail')
      // As a host with version 2 does for its first user.
      ;(tx as CoreTransaction).change({
        type: 'put',
        key: rulesRow,
        value: encodeValue({ version: 2, hash: 'host' }),
      })
    })
    await cluster.advance(120_000)
    expect([machine.host.counters.timers.jobs, mails]).toEqual([0, []])
    expect([machine.host.gauges().awake, machine.host.counters.wakes]).toEqual([0, 1])
    expect(machine.reports).toMatchObject([{ room: 'hall', error: { code: 'VERSION_MISMATCH' } }])
    await restart({ rules: { ...strict, version: 2, ...code } })
    await cluster.advance(5000)
    expect([machine.host.counters.timers.jobs, mails]).toEqual([1, ['sent']])
  })

  it('a paused room sleeps with its due timers, and runs them when it is resumed', async () => {
    const { cluster, machine, schedule } = await hostWith({})
    const { host } = machine
    await cluster.run(host.rooms.update('hall', { timersPaused: true }))
    await cluster.run(host.use('hall', db => db.timers.pause()))
    await schedule('add', 'n')
    await cluster.advance(60_000)
    await cluster.run(host.use('hall', db => db.timers.resume()))
    await cluster.advance(60_000)
    expect(host.counters).toMatchObject({ wakes: 2, sleeps: 2, timers: { jobs: 0 } })
    await cluster.run(host.rooms.update('hall', { timersPaused: false }))
    await cluster.advance(1000)
    expect(host.counters.timers.jobs).toBe(1)
  })

  it('a resumption that a kill has interrupted wakes the room when it is repeated', async () => {
    const { cluster, machine, schedule } = await hostWith({})
    await cluster.run(machine.host.rooms.update('hall', { timersPaused: true }))
    await schedule('add', 'n')
    await cluster.advance(60_000)
    await cluster.run(machine.host.registry.change('hall', row => ({ ...row, timersPaused: false })))
    machine.crash()
    await cluster.run(machine.start())
    await cluster.run(machine.host.rooms.update('hall', { timersPaused: false }))
    await cluster.advance(1000)
    expect(machine.host.counters.timers.jobs).toBe(1)
  })

  it('an action keeps its room awake, and one that ends at the signal of close is done', async () => {
    const rooms: unknown[] = []
    const long = (_: never, { signal, room }: ActionContext) =>
      new Promise(resolve => rooms.push(room) && signal.addEventListener('abort', resolve))
    const { cluster, machine, schedule, restart } = await hostWith({
      rules: { ...strict, version: 1, actions: { long } },
    })
    await schedule('long')
    await cluster.advance(60_000)
    expect(machine.host.counters.sleeps).toBe(0)
    await restart()
    await cluster.advance(60_000)
    expect([rooms, machine.host.counters.wakes]).toEqual([['hall'], 0])
  })

  it('HOST6: the limit timers holds for concurrent writes, and lets timers be replaced and run', async () => {
    const again = (tx: Transaction) => tx.schedule('add', 'n')
    const options = { roomLimits: { timers: 5 }, rules: { ...strict, version: 1, jobs: { add, again } } }
    const { cluster, machine, schedule, inRoom } = await hostWith(options)
    const later = { afterMs: 60_000 }
    const many = machine.host.use('hall', db =>
      Promise.allSettled([...'abcdefgh'].map(id => db.transaction(tx => tx.schedule('add', 'n', { ...later, id })))),
    )
    const refused = (await cluster.run(many)).flatMap(one => (one.status === 'rejected' ? one.reason.code : []))
    expect([refused, machine.host.counters.refusals.timers]).toEqual([['QUOTA', 'QUOTA', 'QUOTA'], 3])
    await schedule('again', undefined, { id: 'a' })
    await cluster.advance(500)
    expect(await inRoom(tx => tx.get(['n']))).toBe(1)
    await schedule('add', 'n', later)
    await expect(schedule('add', 'n')).rejects.toThrow('limit timers')
  })

  it('HOST6: arguments count as data, and the rate of writes uses up no tries', async () => {
    const { cluster, machine, schedule, inRoom } = await hostWith({ roomLimits: { bytes: 10_000, writesPerSecond: 5 } })
    await expect(schedule('add', 'n'.repeat(20_000))).rejects.toThrow('limit bytes')
    await inRoom(tx => Array.from({ length: 20 }, (_, n) => tx.schedule('add', `${n}`)))
    await cluster.advance(30_000)
    expect(machine.host.counters.timers).toMatchObject({ jobs: 20, retries: 0 })
  })

  it('rooms whose actions hang take a bounded number of places, and hold up no other room', async () => {
    const begun = { hang: 0, quick: 0 }
    const actions = { hang: () => ++begun.hang && never(), quick: () => begun.quick++ }
    const { cluster, machine, inRoom } = await hostWith({ rules: { ...strict, version: 1, actions } })
    machine.host.timers.spare.actions = 20
    for (const room of ['a', 'b']) {
      await cluster.run(machine.host.rooms.create(room))
      await inRoom(tx => Array.from({ length: 50 }, () => tx.schedule('hang')), room)
    }
    await inRoom(tx => Array.from({ length: 10 }, () => tx.schedule('quick')))
    await cluster.advance(2000)
    expect(begun).toEqual({ hang: 22, quick: 10 })
  })

  const [roomCount, each] = isDeep ? [200, 5] : [12, 3]
  it.each(fewerSeeds(isDeep ? 1000 : 50))(
    `seed %i: ${roomCount * each} timers in sleeping rooms take effect once, while the host is killed`,
    async seed => {
      const early: string[] = []
      const ring = async (tx: Transaction, { n, atMs }: { n: number; atMs: number }) => {
        if (tx.nowMs < atMs) early.push(`${tx.who.room} ${n}`)
        await add(tx, `${n}`)
      }
      const options = { limits: { awakeMax: 4 }, rules: { ...strict, version: 1, jobs: { ring } } }
      const { cluster, machine, inRoom } = await hostWith(options, seed)
      const random = cluster.world.random('kills')
      const names = Array.from({ length: roomCount }, (_, n) => `room${n}`)
      const ns = Array.from({ length: each }, (_, n) => n)
      const fromMs = machine.process.time.wall() + 1000 * roomCount
      const times: number[] = []
      for (const name of names) {
        await cluster.run(machine.host.rooms.create(name))
        const own = ns.map(n => ({ n, atMs: fromMs + 2000 * random.below(10) }))
        times.push(...own.map(({ atMs }) => atMs))
        await inRoom(tx => own.map(args => tx.schedule('ring', args, { atMs: args.atMs })), name)
      }
      let done = 0
      // Each kill falls among the wakes and jobs of one moment.
      for (const atMs of [...new Set(times)].sort((a, b) => a - b)) {
        await cluster.advance(Math.max(0, atMs - machine.process.time.wall()) + random.below(60))
        done += machine.host.counters.timers.jobs
        machine.crash(random.below(2) === 0 ? 'lost' : 'kept')
        await cluster.run(machine.start())
      }
      await cluster.advance(120_000)
      expect([early, machine.reports, machine.host.gauges()]).toMatchObject([[], [], { awake: 0, overdue: 0 }])
      expect(done).toBeGreaterThan(0)
      // Paused, so that this look runs nothing that the host has missed.
      for (const name of names) {
        await cluster.run(machine.host.rooms.update(name, { timersPaused: true }))
        expect(await inRoom(tx => tx.getMany(ns.map(n => [`${n}`])), name)).toEqual(ns.map(() => 1))
      }
    },
  )
})
