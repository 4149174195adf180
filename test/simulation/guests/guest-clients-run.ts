/**
 * The workloads of transactions with guests as half of the clients, while hosts die, connections
 * break and the network is partitioned. The checkers of `platform/simulation/checkers` check the
 * history.
 */

import { checkCalls } from '../../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../../platform/simulation/checkers/recorder.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { listWorkload } from '../../../tools/runs/workloads/lists.ts'
import { Bank } from '../../../tools/runs/workloads/sums.ts'
import { GivenUp } from '../../../tools/runs/workloads/workload.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const many = 1e6
/** Guests may do everything that members do, except for locks. */
const rules: Rules = {
  ...strict,
  version: 1,
  read: () => [[]],
  write: { all: { prefix: [], allow: () => true } },
  guests: {
    limits: {
      requestsPerSecond: many,
      requestsBurst: many,
      writesPerSecond: many,
      writesBurst: many,
      handshakesPerSecond: many,
      snapshots: 100,
      ruleMs: 20_000,
    },
  },
}

export interface ClientsRun {
  readonly violations: readonly string[]
  /** Calls that were answered. */
  readonly answered: { readonly members: number; readonly guests: number }
}

export async function runClients(seed: number, name: 'bank' | 'list-append'): Promise<ClientsRun> {
  const cluster = simulate(`guests ${name} ${seed}`)
  const random = seededRandom(`guests ${name} ${seed}`)
  const style = { random, isolation: 'serializable', deadlocks: undefined, prepares: false, spaces: 1 } as const
  const workload = name === 'bank' ? new Bank(style) : listWorkload(name, style)
  const recorder = new Recorder()
  const violations: string[] = []
  const peers = await cluster.peers(4)
  const [member, other, ...hosts] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(workload.setup(member.db))
  const world = new GuestWorld(cluster, `${seed}`)
  await cluster.run(Promise.all(hosts.map(host => world.serve(host, rules))))
  const guests = await cluster.run(Promise.all([world.guest(), world.guest(), world.guest()]))

  let isOver = false
  let busy = 0
  const answered = { members: 0, guests: 0 }
  const clock = cluster.world.process('guests').platform.clock
  const client = async (id: string, db: Database, kind: keyof typeof answered): Promise<void> => {
    busy++
    while (!isOver) {
      await new Promise<void>(resolve => void clock.after(5 + random.below(100), resolve))
      const { invoke, run, unknown } = workload.step()
      recorder.invoke(id, invoke)
      try {
        recorder.end(id, 'ok', await run(db))
        answered[kind]++
      } catch (error) {
        if (!(error instanceof GivenUp) && !isHarmonyError(error)) throw error
        const isOpen = isHarmonyError(error) && error.maybeCommitted
        recorder.end(id, isOpen ? 'info' : 'fail', isOpen ? unknown?.() : undefined)
      }
    }
    busy--
  }
  const start = (id: string, db: Database, kind: keyof typeof answered): void => {
    client(id, db, kind).catch(error => violations.push(`a client of ${id} stopped: ${error.stack}`))
  }
  for (const peer of [member, other, member]) start(`${peer.name} ${busy}`, peer.db, 'members')
  for (const [i, { db }] of guests.entries()) start(`guest ${i}`, db, 'guests')

  for (let step = 0; step < 12; step++) {
    const host = random.pick(hosts)
    if (random.chance(0.3)) world.cut()
    else if (random.chance(0.4)) {
      world.leave(host)
      host.crash(random.chance(0.5) ? 'lost' : 'kept')
      await cluster.advance(random.below(500))
      await host.open()
      await host.join()
      void world.serve(host, rules).catch(() => {})
    } else if (random.chance(0.5)) {
      cluster.isolate(host.name)
      await cluster.advance(random.below(1500))
      cluster.heal()
    }
    await cluster.advance(random.below(400))
  }
  isOver = true
  for (let ms = 0; ms < 60_000 && busy > 0; ms += 100) await cluster.advance(100)
  if (busy > 0) violations.push(`${busy} clients wait for an answer`)
  if (member.db.cluster.members().length > peers.length) violations.push('a guest has become a member')
  const report = checkCalls(recorder.history, workload.check)
  if (!report.ok) violations.push(`the history cannot be read: ${report.problem}`)
  else
    for (const { kind, allowed, explanation } of report.value.findings) {
      if (!allowed) violations.push(`${kind}: ${explanation.join('; ')}`)
    }
  return { violations, answered }
}
