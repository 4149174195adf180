/**
 * A cell under faults. Clients append to lists and schedule jobs on all hosts, while rooms fall
 * asleep and evict each other, and hosts are killed, wiped, cut off and restarted. A run returns
 * what it has found wrong.
 */

import { checkCalls } from '../../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../../platform/simulation/checkers/recorder.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import type { AwakeRoom, RoomService } from '../../../src/hosting/host/ports.ts'
import { roomTimers } from '../../../src/hosting/host/room-timers.ts'
import { type CellMachine, CellWorld } from '../../../tools/runs/hosts/cell.ts'
import { strict } from '../../support/open-rules.ts'

export const faultKinds = ['kill', 'power', 'blackout', 'wipe', 'lose room', 'isolate', 'cut', 'restart'] as const
export type FaultKind = (typeof faultKinds)[number]

export interface CellRun {
  readonly violations: readonly string[]
  readonly faults: readonly FaultKind[]
  readonly commits: number
  /** Calls that have found their room stopping. */
  readonly racedSleep: number
}

const lasting = ['r0', 'r1', 'r2']
/** Is created and deleted all the time. */
const passing = 'r3'
const expected = ['NO_QUORUM', 'TIMEOUT', 'CLOSED', 'COMMIT_UNKNOWN', 'CONFLICT', 'DEADLOCK'] as const
const isExpected = (error: unknown): boolean => expected.some(code => isHarmonyError(error, code))

export async function runCell(seed: number, faultCount = 4): Promise<CellRun> {
  const violations: string[] = []
  const tried = new Set<number>()
  const cell = new CellWorld(seed, {
    rules: {
      ...strict,
      version: 1,
      setUp: (tx: Transaction) => tx.put('name', tx.who.room!),
      jobs: {
        async stamp(tx: Transaction, serial: number) {
          tried.add(serial)
          tx.put(['stamps', serial], ((await tx.get<number>(['stamps', serial])) ?? 0) + 1)
        },
      },
    },
    limits: { awakeMax: seed % 2 === 0 ? 3 : 10 },
    sleepAfterMs: [1, 50, 400][seed % 3]!,
    services: host => [roomTimers(host, () => new AbortController()), raceSleep],
  })
  // Logs are then too short for a host that was away, so it gets snapshots.
  if (seed % 4 > 1) cell.coreOptions = { checkpointBytes: 1000 }
  const { cluster, machines } = cell
  const random = cluster.world.random('cell')
  const recorder = new Recorder()
  const scheduled: number[] = []
  const faults: FaultKind[] = []
  let [serial, racedSleep, isOver] = [0, 0, false]
  const ids = new Map<string, string>()

  async function checkName(db: Database, name: string): Promise<void> {
    if ((await db.get('name', { consistency: 'local' })) !== name) violations.push(`${name} is empty`)
  }

  async function append(host: HostCore, name: string): Promise<void> {
    const own = ++serial
    const client = `client ${own}`
    const [to, from] = [`${name} ${random.below(2)}`, `${name} ${random.below(2)}`]
    const afterMs = random.below(3) === 0 ? random.below(6000) : undefined
    if (host.hibernation.stateOf(ids.get(name)!) === 'stopping') racedSleep++
    await host.use(name, async db => {
      await checkName(db, name)
      recorder.invoke(client, {
        txn: [
          ['read', from],
          ['append', to, own],
        ],
      })
      const read = await db.transaction(async tx => {
        const seen = (await tx.get<number[]>(from)) ?? []
        tx.put(to, [...((await tx.get<number[]>(to)) ?? []), own])
        if (afterMs !== undefined) tx.schedule('stamp', own, { afterMs })
        return seen
      })
      recorder.end(client, 'ok', {
        txn: [
          ['read', from, read],
          ['append', to, own],
        ],
      })
      if (afterMs !== undefined) scheduled.push(own)
    })
  }

  async function churn(host: HostCore): Promise<void> {
    try {
      if (random.below(3) === 0) await host.rooms.delete(passing)
      else if (random.below(2) === 0) await host.rooms.create(passing)
      else await host.use(passing, db => checkName(db, passing))
    } catch (error) {
      if (!isHarmonyError(error, 'ABSENT') && !isHarmonyError(error, 'EXISTS')) throw error
    }
  }

  /** Pauses are about as long as a room takes to fall asleep. */
  function callLater(): void {
    cluster.world.after(random.below(random.pick([20, 400, 1200])), 'a call', () => {
      if (isOver) return
      callLater()
      call(random.below(5) === 0 ? passing : random.pick(lasting))
    })
  }

  function call(name: string): void {
    const { running: host } = random.pick(machines)
    if (host === undefined || isOver) return
    const calling = name === passing ? churn(host) : append(host, name)
    calling.catch(error => isExpected(error) || violations.push(`a call has failed: ${error}`))
  }

  /** Takes a while to stop, and meanwhile often has a client call some host. */
  function raceSleep({ name, local }: AwakeRoom): RoomService {
    return {
      async stop() {
        if (random.below(4) === 0) cluster.world.after(random.below(12), 'a call', () => call(name))
        await new Promise<void>(resolve => local.clock.after(random.below(10), resolve))
        return undefined
      },
    }
  }

  const isWhole = (): boolean =>
    machines.every(({ running }) => {
      const { hostsLinked, roomsBehind } = running?.cell.stats() ?? {}
      return running?.isReady && hostsLinked === 2 && roomsBehind === 0
    })

  /** Data may only be lost while the other two hosts have them, and their votes. */
  async function strike(kind: FaultKind, machine: CellMachine): Promise<void> {
    if (kind === 'wipe' || kind === 'lose room') await cell.until('the cell is whole', isWhole)
    if (kind === 'isolate') cell.isolate(machine)
    else if (kind === 'cut') cell.cuts.add(machine.name + random.pick(machines.filter(one => one !== machine)).name)
    else if (kind === 'restart') await cluster.run(machine.close())
    else if (kind === 'blackout') for (const one of machines) one.crash('lost')
    else machine.crash(kind === 'power' ? 'lost' : 'kept')
    if (kind === 'wipe') machine.wipe()
    if (kind === 'lose room') machine.lose(ids.get(random.pick(lasting))!)
    await cluster.advance(random.below(random.pick([300, 5000])))
    cell.cuts.clear()
    for (const one of machines) if (one.running === undefined) await one.boot()
    await cluster.advance(random.below(random.pick([300, 3000])))
  }

  await cell.start()
  for (const name of lasting) ids.set(name, (await cluster.run(random.pick(machines).host.rooms.create(name))).id)
  callLater()
  await cluster.advance(random.below(2000))
  while (faults.length < faultCount) {
    faults.push(random.pick(faultKinds))
    await strike(faults.at(-1)!, random.pick(machines))
  }
  await cell.until('the cell is whole', isWhole)
  await cluster.advance(random.below(1500))
  isOver = true

  // Any two hosts are enough, also for the timers of rooms that no client uses.
  random.pick(machines).crash()
  await cell.until('every job has run', () => scheduled.every(own => tried.has(own)))
  await cell.untilAsleep()
  for (const name of lasting) await cell.use(random.pick(cell.running), name, db => readAll(db, name))

  async function readAll(db: Database, name: string): Promise<void> {
    await checkName(db, name)
    const keys = [`${name} 0`, `${name} 1`]
    recorder.invoke(name, { txn: keys.map(key => ['read', key]) })
    const lists = await db.transaction(tx => Promise.all(keys.map(async key => (await tx.get<number[]>(key)) ?? [])))
    recorder.end(name, 'ok', { txn: keys.map((key, at) => ['read', key, lists[at]]) })
    // Calls that were under way at the end may have scheduled more.
    const waiting = (await db.timers.list()).map(({ args }) => args)
    for (const own of lists.flat()) {
      const stamps = await db.get<number>(['stamps', own])
      if (scheduled.includes(own) && !waiting.includes(own) ? stamps !== 1 : (stamps ?? 1) !== 1)
        violations.push(`job ${own} ran ${stamps} times`)
    }
  }

  const report = checkCalls(recorder.history, { model: 'list-append', level: 'strict-serializable' })
  if (!report.ok) violations.push(report.problem)
  else violations.push(...report.value.findings.map(({ explanation }) => explanation.join('\n')))
  for (const { error, room } of machines.flatMap(({ reports }) => reports)) {
    const cause = (error as Error).cause ?? error
    if (!isExpected(error) && !isExpected(cause)) violations.push(`reported of ${room}: ${error}: ${cause}`)
  }
  return { violations, faults, commits: recorder.counts.ok, racedSleep }
}
