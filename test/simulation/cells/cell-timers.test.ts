/** Actions in a cell: each host has a runner, and one of them acts. */
import { expect, it } from 'vitest'
import { roomTimers } from '../../../src/hosting/host/room-timers.ts'
import type { ActionContext } from '../../../src/index.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { strict } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'

it('TIME4: an action of a sleeping room runs on one host, and on another only if that one dies', async () => {
  const calls: { readonly n: number; readonly id: string; readonly self: string }[] = []
  const mail = (n: number, { id, db }: ActionContext) => {
    const isFirst = calls.every(call => call.n !== n)
    calls.push({ n, id, self: db.cluster.status().self })
    // Longer than a claim lasts, and than the room stays awake without it.
    return sleepIn(cell.cluster, isFirst ? 25_000 : 0)
  }
  const cell: CellWorld = new CellWorld(1, {
    rules: { ...strict, version: 1, actions: { mail } },
    sleepAfterMs: 1000,
    services: host => [roomTimers(host, () => new AbortController())],
  })
  const [a] = (await cell.start()).machines
  await cell.cluster.run(a.host.rooms.create('hall'))
  await cell.use(a, 'hall', db =>
    db.transaction(tx => [1, 2].map(n => tx.schedule('mail', n, { afterMs: n * 40_000 }))),
  )
  await cell.untilAsleep()
  expect(calls).toEqual([])

  await cell.until('the second one runs', () => calls.some(({ n }) => n === 2))
  const { self, id } = calls.at(-1)!
  const acting = cell.running.find(({ host }) => [...host.awake()].some(({ db }) => db.cluster.status().self === self))!
  acting.crash('lost')
  await cell.until('it is done', () =>
    cell.running.some(({ host }) => host.counters.timers.actions > 0 && calls.length > 2),
  )
  await cell.untilAsleep()
  expect(calls).toMatchObject([{ n: 1 }, { n: 2 }, { n: 2, id }])
  expect(await cell.use(cell.running[0]!, 'hall', db => db.timers.list())).toEqual([])
})

it.each(['cut off', 'frozen'])('TIME10: the signal fires on a host that was %s and returns', async away => {
  const tries: ActionContext[] = []
  const sync = (_: unknown, context: ActionContext) =>
    new Promise(resolve => void (tries.push(context) && context.signal.addEventListener('abort', resolve)))
  const cell = new CellWorld(1, {
    rules: { ...strict, version: 1, actions: { sync } },
    sleepAfterMs: 1000,
    services: host => [roomTimers(host, () => new AbortController())],
  })
  const [a] = (await cell.start()).machines
  await cell.cluster.run(a.host.rooms.create('hall'))
  await cell.use(a, 'hall', db => db.transaction(tx => tx.schedule('sync')))
  await cell.until('it runs', () => tries.length === 1)
  const { self } = tries[0]!.db.cluster.status()
  const acting = cell.running.find(({ host }) => [...host.awake()].some(({ db }) => db.cluster.status().self === self))!
  const process = cell.cluster.world.process(acting.name)
  if (away === 'frozen') process.freeze()
  else cell.isolate(acting)
  await cell.until('another host takes over', () => tries.length === 2)
  if (away === 'frozen') process.thaw()
  else cell.cuts.clear()
  await cell.cluster.advance(30_000)
  expect(tries.map(({ signal }) => signal.aborted)).toEqual([true, false])
  expect(await cell.use(a, 'hall', db => db.timers.list())).toMatchObject([{ state: 'running', tries: 2 }])
})

it("FAIR1: the hosts of a cell together give one user's slow actions half of the places", async () => {
  const started: string[] = []
  const hook = (_: unknown, { room }: ActionContext) =>
    new Promise<void>(resolve => void (started.push(room!) && cell.cluster.world.after(40_000, 'hook', resolve)))
  const cell: CellWorld = new CellWorld(1, {
    rules: { ...strict, version: 1, actions: { hook } },
    sleepAfterMs: 1000,
    limits: { awakeMax: 4 },
    services: host => [roomTimers(host, () => new AbortController())],
  })
  const { machines } = await cell.start()
  const rooms = ['a', 'b', 'c', 'd']
  for (const [at, room] of rooms.entries()) {
    await cell.cluster.run(machines[at % 3]!.host.create(room, { creator: 'bob' }))
    await cell.use(machines[at % 3]!, room, db => db.transaction(tx => tx.schedule('hook')))
    await cell.cluster.advance(2000)
  }
  await cell.cluster.advance(20_000)
  expect(started).toEqual(['a', 'b'])
  await cell.cluster.advance(120_000)
  expect(started.toSorted()).toEqual(rooms)
})
