/** Jobs and actions in virtual time: who runs them, retries, clocks, and runs under faults. */
import { afterAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { coreOf, type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { openTimers } from '../../../src/app/timers/open-timers.ts'
import type { ActionContext, ScheduleOptions, TimerFailure, Transaction } from '../../../src/index.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import type { NamedMutation } from '../raft/mutations.ts'
import { MixedRoom, thisBuild } from '../releases/mixed-builds.ts'
import { fewerSeeds, firstBroken } from '../seeds.ts'
import type * as Runs from './timers-run.ts'
import { runTimers } from './timers-run.ts'

const never = (): Promise<never> => new Promise(() => {})
const add = async (tx: Transaction, key: string) => tx.put([key], ((await tx.get<number>([key])) ?? 0) + 1)

async function roomOf(count: number, optionsOf: (at: number) => PeerOptions = () => ({})) {
  const cluster = simulate(1)
  const failures: TimerFailure[] = []
  const peers: SimulatedPeer[] = []
  for (let at = 0; at < count; at++) {
    const onEvent: PeerOptions['onEvent'] = event => void (event.type === 'timerFailed' && failures.push(event))
    const peer = cluster.peer(`p${at}`, { ...optionsOf(at), onEvent }) as unknown as SimulatedPeer
    await peer.open()
    if (count > 1) await peer.join()
    peers.push(peer)
  }
  const first = peers[0]!
  const schedule = (name: string, args?: unknown, options?: ScheduleOptions) =>
    cluster.run(first.db.transaction(tx => tx.schedule(name, args, options)))
  const list = (peer = first) => cluster.run(peer.db.timers.list())
  const get = (key: string, peer = first) => cluster.run(peer.db.get([key]))
  const sleep = (ms: number) => sleepIn(cluster, ms)
  return { cluster, peers, first, failures, schedule, list, get, sleep }
}

describe('jobs', () => {
  it('TIME1: an id replaces its timer, and what is unscheduled or not committed never runs', async () => {
    const { cluster, first, schedule, list, get } = await roomOf(1, () => ({ jobs: { add } }))
    await schedule('add', 'replaced', { id: 'a', afterMs: 1000 })
    await schedule('add', 'kept', { id: 'a', afterMs: 5000 })
    const id = await schedule('add', 'unscheduled', { afterMs: 1000 })
    await cluster.run(first.db.transaction(tx => tx.unschedule(id)))
    const aborted = first.db.transaction(tx => tx.abort(tx.schedule('add', 'aborted')))
    await expect(cluster.run(aborted)).rejects.toMatchObject({ code: 'ABORTED' })
    await cluster.advance(4000)
    expect(await list()).toMatchObject([{ id: 'a', args: 'kept', state: 'waiting', tries: 0 }])
    await cluster.advance(1100)
    expect(await cluster.run(first.db.scan().toArray())).toMatchObject([{ key: ['kept'], value: 1 }])
    expect([await get('kept'), await list()]).toEqual([1, []])
  })

  it('a job schedules itself under its own id', async () => {
    const tick = async (tx: Transaction, left: number) => {
      await add(tx, 'ticks')
      if (left > 1) tx.schedule('tick', left - 1, { id: 'tick', afterMs: left % 2 })
    }
    const { cluster, schedule, list, get } = await roomOf(1, () => ({ jobs: { tick } }))
    await schedule('tick', 20, { id: 'tick' })
    await cluster.advance(2000)
    expect([await get('ticks'), await list()]).toEqual([20, []])
  })

  it('the leader alone runs a backlog, at most eight at a time', async () => {
    const runs = [0, 0, 0]
    const running = { now: 0, most: 0 }
    const { cluster, first, list, sleep } = await roomOf(3, at => ({
      jobs: {
        slow: async () => {
          runs[at]!++
          running.most = Math.max(running.most, ++running.now)
          await sleep(50)
          running.now--
        },
      },
    }))
    await cluster.run(first.db.transaction(tx => Array.from({ length: 200 }, () => tx.schedule('slow'))))
    await cluster.advance(10_000)
    expect([runs, running.most, await list()]).toEqual([[200, 0, 0], 8, []])
  })

  it('TIME5: a job waits for a peer that has its code, which need not lead', async () => {
    const { cluster, first, schedule, list, get } = await roomOf(2)
    await schedule('add', 'n')
    await cluster.advance(60_000)
    expect(await list()).toMatchObject([{ state: 'waiting', tries: 0 }])
    const late = cluster.peer('late', { jobs: { add } })
    await late.open()
    await late.join()
    await cluster.advance(2000)
    expect([await get('n'), first.db.cluster.status().role]).toEqual([1, 'leader'])
  })

  it('a runner that waits reads nothing, and the room falls as quiet as with a watch', async () => {
    const framesOf = async (options: PeerOptions) => {
      const { cluster, peers, schedule } = await roomOf(3, () => options)
      await schedule('add', 'n', { afterMs: 3_600_000 })
      for (const { db } of peers) void db.watch([['n']]).next()
      await cluster.advance(60_000)
      const sent = () => peers.reduce((sum, { db }) => sum + db.status().frames.sent, 0)
      const before = sent()
      for (const peer of peers) Object.assign(coreOf(peer), { getMany: () => reads++, scan: () => reads++ })
      await cluster.advance(120_000)
      return sent() - before
    }
    let reads = 0
    expect(await framesOf({ jobs: { add } })).toBeLessThanOrEqual(1.1 * (await framesOf({})))
    expect(reads).toBe(0)
  })

  it('TIME3: it follows a wall clock that jumps, also for a timer that is months away', async () => {
    const { cluster, first, schedule, get } = await roomOf(1, () => ({ jobs: { add } }))
    const days = 24 * 3_600_000
    await schedule('add', 'soon', { afterMs: 1000 })
    await schedule('add', 'far', { afterMs: 100 * days })
    first.time.jumpWall(-10_000)
    await cluster.advance(10_500)
    expect(await get('soon')).toBeUndefined()
    await cluster.advance(600)
    expect([await get('soon'), await get('far')]).toEqual([1, undefined])
    first.time.jumpWall(100 * days)
    await cluster.advance(31_000)
    expect(await get('far')).toBe(1)
  })

  it('TIME5: what throws has ten tries with growing pauses, writes nothing, and can be retried', async () => {
    const times: number[] = []
    const flaky = async (tx: Transaction) => {
      await add(tx, 'n')
      if (times.push(tx.nowMs) <= 10) throw new Error('not yet')
    }
    const { cluster, first, failures, schedule, list, get } = await roomOf(1, () => ({ jobs: { flaky } }))
    const id = await schedule('flaky')
    await cluster.advance(1_200_000)
    const pauses = times.slice(1).map((ms, at) => Math.round((ms - times[at]!) / 1000))
    expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256])
    expect(failures.map(({ isFinal }) => isFinal)).toEqual([...Array(9).fill(false), true])
    expect([await get('n'), await list()]).toMatchObject([
      undefined,
      [{ state: 'failed', tries: 10, error: 'not yet' }],
    ])
    expect(await cluster.run(first.db.timers.retry(id))).toBe(true)
    await cluster.advance(100)
    expect([await get('n'), await list()]).toEqual([1, []])
  })

  it('a job that hangs uses up a try, and holds up no other', async () => {
    const { cluster, failures, schedule, get } = await roomOf(1, () => ({ jobs: { add, hang: never } }))
    await schedule('hang')
    await schedule('add', 'n')
    await cluster.advance(100)
    expect(await get('n')).toBe(1)
    await cluster.advance(10_500)
    expect(failures).toMatchObject([{ name: 'hang', tries: 1, message: expect.stringContaining('did not return') }])
  })

  it('a job that close interrupts uses up no try', async () => {
    const slow = async (tx: Transaction): Promise<void> => {
      await sleep(500)
      await add(tx, 'n')
    }
    const { cluster, first, failures, schedule, get, sleep } = await roomOf(1, () => ({ jobs: { slow } }))
    await schedule('slow')
    await cluster.advance(100)
    await first.close()
    await first.open()
    await cluster.advance(5000)
    expect([await get('n'), failures]).toEqual([1, []])
  })

  it('an outage uses up no tries', async () => {
    const { cluster, peers, failures, schedule, get } = await roomOf(3, () => ({ jobs: { add } }))
    await schedule('add', 'n', { afterMs: 100 })
    for (const { name } of peers) cluster.isolate(name)
    await cluster.advance(120_000)
    cluster.heal()
    await cluster.advance(60_000)
    expect([await get('n'), failures]).toEqual([1, []])
  })

  it('nothing begins while the timers are paused', async () => {
    let calls = 0
    const { cluster, peers, schedule, get } = await roomOf(3, () => ({
      jobs: { add },
      actions: { call: () => calls++ },
    }))
    await cluster.run(peers[1]!.db.timers.pause())
    await schedule('add', 'n')
    await schedule('call')
    await cluster.advance(30_000)
    expect([await get('n'), calls]).toEqual([undefined, 0])
    await cluster.run(peers[2]!.db.timers.resume())
    await cluster.advance(2000)
    expect([await get('n'), calls]).toEqual([1, 1])
  })

  it('a draft schedules once, when it commits', async () => {
    const cluster = simulate(1)
    const mutators = { order: (tx: Transaction) => tx.put(['id'], tx.schedule('add', 'n')) }
    const [, , away] = await cluster.peers(3, { mutators, jobs: { add } })
    cluster.isolate(away!.name)
    await cluster.advance(10_000)
    const shown: unknown[] = []
    away!.db.live(['id'], state => state.get(['id'])).subscribe(value => shown.push(value))
    away!.db.mutate.order()
    await cluster.advance(5000)
    expect(shown.at(-1)).toBeTypeOf('string')
    cluster.heal()
    await cluster.advance(30_000)
    expect(await cluster.run(away!.db.get(['n']))).toBe(1)
  })

  it('a merge brings timers along, and the room keeps its own with the same id', async () => {
    const { cluster, schedule, get } = await roomOf(2, () => ({ jobs: { add } }))
    await schedule('add', 'theirs', { id: 'both', afterMs: 20_000 })
    const alone = cluster.peer('alone')
    await alone.open()
    await cluster.run(alone.db.transaction(tx => ['mine', 'both'].map(id => tx.schedule('add', id, { id }))))
    await alone.join({ onConflict: 'merge' })
    await cluster.advance(21_000)
    expect([await get('mine'), await get('both'), await get('theirs')]).toEqual([1, undefined, 1])
  })

  it.each(['binary', 'jsonl'] as const)('an import of %s replaces the timers, which wait for its end', async format => {
    const collections = { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
    const count = async (tx: Transaction<typeof collections>, big: bigint) =>
      tx.put(['found'], [big, await tx.collections.notes.count()])
    const cluster = simulate(1)
    const source = await cluster.peer('source', { collections }).open()
    const target = await cluster.peer('target', { collections, jobs: { count } }).open()
    await cluster.run(target.transaction(tx => tx.schedule('former')))
    await cluster.run(source.transaction(tx => [tx.schedule('count', 7n), tx.collections.notes.insert({ id: 'a' })]))
    await cluster.run(target.import(source.export({ format }), { replace: true }))
    await cluster.advance(1000)
    expect([await cluster.run(target.get(['found'])), await cluster.run(target.timers.list())]).toEqual([[7n, 1], []])
  })

  it('TIME6: peers without jobs carry timers, also as the leader, and see nothing of them', async () => {
    const room = new MixedRoom(1)
    const { cluster } = room
    const [plain, , own] = await room.start([thisBuild, thisBuild, thisBuild])
    const newAborter = () => new AbortController()
    openTimers(own.db, { core: own.core, jobs: { add }, actions: undefined, newAborter, onFailure: undefined })
    await cluster.run(own.db.transaction(tx => [0, 60_000].map(afterMs => tx.schedule('add', 'n', { afterMs }))))
    await cluster.advance(5000)
    expect(await cluster.run(plain.db.scan().toArray())).toMatchObject([{ key: ['n'], value: 1 }])
    expect([plain.status.role, plain.events.filter(({ type }) => type === 'error')]).toEqual(['leader', []])
  })

  it('a prepared transaction and one of a space schedule when they commit', async () => {
    const { cluster, first, get } = await roomOf(1, () => ({ jobs: { add } }))
    const { db } = first
    const tx = await db.begin()
    tx.schedule('add', 'prepared')
    const { id } = await cluster.run(tx.prepare())
    await cluster.run(db.space(['s']).transaction(own => own.in(db).schedule('add', 'space')))
    await cluster.advance(2000)
    expect([await get('prepared'), await get('space')]).toEqual([undefined, 1])
    await cluster.run(db.prepared.commit(id))
    await cluster.advance(100)
    expect(await get('prepared')).toBe(1)
    const inSpace = db.space(['s']).transaction(own => own.schedule('add', 'n'))
    await expect(cluster.run(inSpace)).rejects.toThrow('tx.in(db)')
  })
})

describe('actions', () => {
  it('TIME4: a long action runs on one of three peers, whose wall clocks are minutes apart', async () => {
    const calls: number[] = []
    const { cluster, peers, schedule, list, sleep } = await roomOf(3, at => ({
      actions: { mail: () => sleep(calls.push(at) * 40_000) },
    }))
    peers[1]!.time.jumpWall(300_000)
    await schedule('mail')
    await cluster.advance(39_000)
    expect(await list()).toMatchObject([{ state: 'running', tries: 1 }])
    await cluster.advance(20_000)
    expect([calls, await list()]).toEqual([[0], []])
  })

  it('TIME4: another peer runs it with the same id if the first one dies', async () => {
    const ids: string[] = []
    const { cluster, peers, schedule, list } = await roomOf(3, at => ({
      actions: { mail: (_: never, { id }: ActionContext) => (ids.push(id) && at === 0 ? never() : undefined) },
    }))
    await schedule('mail', undefined, { id: 'mine' })
    await cluster.advance(1000)
    peers[0]!.crash()
    await cluster.advance(20_000)
    expect([ids, await list(peers[1])]).toEqual([[expect.stringMatching(/^[0-9a-f]{32}$/), ids[0]], []])
  })

  it('TIME4: a finished action leaves a timer that has replaced its own', async () => {
    const ids: string[] = []
    const { cluster, schedule, list, sleep } = await roomOf(1, () => ({
      actions: { mail: (_: never, { id }: ActionContext) => sleep(ids.push(id) * 1000) },
    }))
    await schedule('mail', 1, { id: 'a' })
    await cluster.advance(500)
    await schedule('mail', 2, { id: 'a', afterMs: 5000 })
    await cluster.advance(2000)
    expect(await list()).toMatchObject([{ args: 2, state: 'waiting' }])
    await cluster.advance(6000)
    expect([new Set(ids).size, await list()]).toEqual([2, []])
  })

  it.each([
    [1, 'replaced'],
    [3, 'replaced'],
    [3, 'deleted'],
  ])('TIME9: on %i peers, an action waits for the %s one of its id, and others do not', async (count, how) => {
    const events: string[] = []
    const push = async (state: string): Promise<void> => {
      events.push(state)
      if (state === 'old') await sleep(40_000).then(() => events.push('ended'))
    }
    const { cluster, first, schedule, list, sleep } = await roomOf(count, () => ({ actions: { push } }))
    const id = await schedule('push', 'old')
    await cluster.advance(500)
    if (how === 'deleted') await cluster.run(first.db.timers.delete(id))
    for (const state of ['skipped', 'new']) await schedule('push', state, { id })
    await schedule('push', 'other')
    await cluster.advance(41_000)
    expect([events, await list()]).toEqual([['old', 'other', 'ended', 'new'], []])
  })

  it.each(['returns', 'throws', 'dies'])('TIME9: another peer goes on when the replaced action %s', async end => {
    const events: string[] = []
    const old = (): Promise<unknown> => sleep(30_000).then(() => end === 'throws' && Promise.reject(new Error('down')))
    const { cluster, peers, schedule, list, sleep } = await roomOf(3, at => ({
      actions: at === 0 ? { old: end === 'dies' ? never : old } : { next: () => events.push('next') },
    }))
    await schedule('old', undefined, { id: 'a' })
    await cluster.advance(500)
    await schedule('next', undefined, { id: 'a' })
    await cluster.advance(29_000)
    expect(events).toEqual([])
    if (end === 'dies') peers[0]!.crash()
    await cluster.advance(end === 'dies' ? 20_000 : 2500)
    expect([events, await list(peers[1])]).toEqual([['next'], []])
  })

  /** An action that runs until its signal fires. With `isNextQuick`, later tries end at once. */
  function watched(isNextQuick = false) {
    const signals: ActionContext['signal'][] = []
    const sync = (_: never, { signal }: ActionContext) =>
      (signals.push(signal) > 1 && isNextQuick) || new Promise(resolve => signal.addEventListener('abort', resolve))
    const reasons = () => signals.map(({ reason }) => (reason as { code: string } | undefined)?.code)
    return { actions: { sync }, reasons }
  }

  async function watchedRoom(isNextQuick = false) {
    const { actions, reasons } = watched(isNextQuick)
    const room = await roomOf(3, () => ({ actions }))
    await room.schedule('sync', undefined, { id: 'a' })
    await room.cluster.advance(2000)
    return { ...room, reasons }
  }

  it.each([
    ['cut off', 'runs'],
    ['cut off', 'has ended'],
    ['cut off', 'is a newer timer'],
    ['frozen', 'runs'],
    ['frozen', 'has ended'],
  ])('TIME10: the signal fires when a peer that was %s returns, and the next try %s', async (away, next) => {
    const { cluster, peers, first, failures, list, reasons } = await watchedRoom(next === 'has ended')
    if (away === 'frozen') first.freeze()
    else cluster.isolate(first.name)
    await cluster.advance(5000)
    if (next === 'is a newer timer')
      await cluster.run(peers[1]!.db.transaction(tx => tx.schedule('sync', 2, { id: 'a' })))
    await cluster.advance(20_000)
    expect(reasons()).toEqual([undefined, undefined])
    if (away === 'frozen') first.thaw()
    else cluster.heal()
    await cluster.advance(20_000)
    expect([reasons(), failures]).toEqual([['ABORTED', undefined], []])
    // The first try has returned because of its signal, so the work is not done.
    expect(await list()).toMatchObject(next === 'has ended' ? [] : [{ state: 'running' }])
  })

  it.each([true, false])('TIME11: an action that blocks its peer in each try finishes (heeds: %s)', async heeds => {
    const render = async (_: never, { db, signal }: ActionContext): Promise<void> => {
      const peer = peers.find(one => one.db === db)!
      peer.freeze()
      await sleep(15_000)
      peer.thaw()
      await sleep(5000)
      if (heeds && signal.aborted) throw signal.reason
    }
    const { cluster, peers, failures, schedule, list, sleep } = await roomOf(3, () => ({ actions: { render } }))
    await schedule('render')
    await cluster.advance(70_000)
    expect([await list(), failures]).toEqual([[], []])
  })

  it('TIME11: a later try that was taken over gets its signal when the timer is gone', async () => {
    const signals: ActionContext['signal'][] = []
    const sync = (_: never, { signal, tries }: ActionContext) => {
      if (tries === 1) throw new Error('down')
      return signals.push(signal) === 1 ? never() : sleep(40_000)
    }
    const { cluster, first, schedule, list, sleep } = await roomOf(3, () => ({ actions: { sync } }))
    await schedule('sync')
    await cluster.advance(3000)
    cluster.isolate(first.name)
    await cluster.advance(20_000)
    cluster.heal()
    await cluster.advance(20_000)
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false])
    await cluster.advance(25_000)
    expect([signals.map(({ aborted }) => aborted), await list()]).toEqual([[true, false], []])
  })

  it.each(['an outage', 'schedule', 'unschedule'])('TIME10: %s fires no signal', async event => {
    const { cluster, peers, first, schedule, reasons } = await watchedRoom()
    if (event === 'an outage') for (const { name } of peers) cluster.isolate(name)
    else if (event === 'schedule') await schedule('sync', 2, { id: 'a' })
    else await cluster.run(first.db.transaction(tx => tx.unschedule('a')))
    await cluster.advance(30_000)
    cluster.heal()
    await cluster.advance(30_000)
    expect(reasons()).toEqual([undefined])
  })

  it.each([
    ['merge', [undefined]],
    ['discard-local', ['ABORTED']],
  ] as const)(
    'TIME10: after a join with %s, only a try whose claim came along goes on',
    async (onConflict, expected) => {
      const { cluster, first } = await roomOf(2)
      await cluster.run(first.db.put(['theirs'], 1))
      const { actions, reasons } = watched()
      const alone = cluster.peer('alone', { actions })
      await alone.open()
      await cluster.run(alone.db.transaction(tx => [tx.put(['mine'], 1), tx.schedule('sync')]))
      await cluster.advance(2000)
      await alone.join({ onConflict })
      await cluster.advance(30_000)
      expect(reasons()).toEqual(expected)
    },
  )

  it('TIME10: a renewal that the end of its action overtakes fires no signal', async () => {
    const signals: ActionContext['signal'][] = []
    const work = (ms: number, { signal }: ActionContext) => signals.push(signal) && sleep(ms)
    const { cluster, schedule, list, sleep } = await roomOf(3, at => (at === 1 ? { actions: { work } } : {}))
    for (let ms = 2995; ms < 3011; ms++) await schedule('work', ms)
    await cluster.advance(10_000)
    expect([signals.map(({ aborted }) => aborted), await list()]).toEqual([Array(16).fill(false), []])
  })

  it('close fires the signal, which uses up no try; an action that ignores it holds nothing up', async () => {
    const tries: string[] = []
    const heeds = (_: never, context: ActionContext) => {
      tries.push(`heeds ${context.tries}`)
      return new Promise((_, reject) => context.signal.addEventListener('abort', () => reject(context.signal.reason)))
    }
    const ignores = (_: never, context: ActionContext) => tries.push(`ignores ${context.tries}`) && never()
    const { cluster, first, failures, schedule } = await roomOf(1, () => ({ actions: { heeds, ignores } }))
    await schedule('heeds')
    await schedule('ignores')
    await cluster.advance(100)
    await first.close()
    await first.open()
    await cluster.advance(100)
    expect([tries.sort(), failures]).toEqual([['heeds 1', 'heeds 1', 'ignores 1', 'ignores 2'], []])
  })

  it('an action that hangs is aborted after ten minutes', async () => {
    const signals: ActionContext['signal'][] = []
    const hang = (_: never, { signal }: ActionContext) => signals.push(signal) && never()
    const { cluster, failures, schedule } = await roomOf(1, () => ({ actions: { hang } }))
    await schedule('hang')
    await cluster.advance(610_000)
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false])
    expect(failures).toMatchObject([{ tries: 1, cause: { code: 'TIMEOUT' } }])
  })

  it('an action that ends its process each time is given up', async () => {
    let calls = 0
    const { cluster, first, schedule, list } = await roomOf(1, () => ({ actions: { fatal: () => ++calls && never() } }))
    await schedule('fatal')
    for (let life = 0; life < 12; life++) {
      await cluster.advance(200)
      first.crash()
      await first.open()
    }
    expect([calls, await list()]).toMatchObject([10, [{ state: 'failed' }]])
  })
})

const mutations: readonly NamedMutation[] = [
  {
    name: 'TIME2: a job deletes its row without reading it',
    file: 'src/app/timers/job.ts',
    edits: [
      [
        'await bytes.entriesOf([key, ...stopRows], readDefaults, undefined)',
        'await core.getMany([key, ...stopRows], readDefaults)',
      ],
    ],
  },
]

describe('timers under faults', () => {
  afterAll(removeBundles)

  it.each(fewerSeeds(25))('seed %i: each takes effect once, and none begins early', async seed => {
    const { violations, scheduled } = await runTimers(seed)
    expect(violations).toEqual([])
    expect(scheduled).toBeGreaterThan(20)
  })

  it.each(mutations)('notices it if $name', async mutation => {
    expectToApply(mutation)
    const mutated = (await import(await bundle('test/simulation/timers/timers-run.ts', mutation))) as typeof Runs
    const { what } = await firstBroken(20, async seed => (await mutated.runTimers(seed)).violations)
    expect(what).toMatch(/has [2-9] effects of "count"/)
  })
})
