/**
 * Runs clients, groups and a hostile network from one seed, and judges what the clients were told:
 * the history must be strictly serializable, and in the end nothing may be undecided.
 */

import { checkCalls } from '../../../../platform/simulation/checkers/check.ts'
import { History } from '../../../../platform/simulation/checkers/events.ts'
import type { GroupId } from '../../../../src/base/ids.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { Client, type World } from './client.ts'
import { ModelGroup } from './model-group.ts'
import { Network } from './network.ts'

const groupCount = 3
const clientCount = 4
const steps = 1500
const calmStepsMax = 20_000

export interface ModelRun {
  readonly violations: readonly string[]
  readonly committed: number
  /** Of these, in several groups. */
  readonly across: number
}

export async function runModel(seed: number): Promise<ModelRun> {
  const random = seededRandom(seed)
  const network = new Network(random)
  const groups = new Map<GroupId, ModelGroup>()
  for (let id = 0; id < groupCount; id++) {
    const group = new ModelGroup(id, network, groups)
    groups.set(group.id, group)
  }
  const history = new History()
  let line = 0
  let elements = 0
  const world: World = {
    network,
    groups,
    isNarrow: random.chance(0.3),
    nextElement: () => ++elements,
    record(client, type, txn) {
      const problem = history.add(++line, JSON.stringify({ client, type, ...(txn === undefined ? {} : { txn }) }))
      if (problem !== undefined) throw new Error(problem)
    },
  }
  let names = 0
  const start = (): Client => {
    const client = new Client(`c${names++}`, world)
    void client.run()
    return client
  }
  const leaderChanges = random.pick([0.005, 0.05])
  const clients = Array.from({ length: clientCount }, start)
  const step = async (): Promise<void> => {
    network.deliverOne()
    // Lets the clients go on: longer than any chain of promises.
    for (let i = 0; i < 12; i++) await undefined
    if (network.isCalm ? !network.isIdle : !random.chance(0.15)) return
    network.nowMs += random.below(80)
    for (const one of [...groups.values(), ...clients]) one.tick()
  }
  for (let at = 0; at < steps; at++) {
    await step()
    if (random.chance(leaderChanges)) random.pick([...groups.values()]).changeLeader()
    if (!random.chance(0.005)) continue
    const dies = random.below(clientCount)
    clients[dies]!.die()
    clients[dies] = start()
  }
  network.isCalm = true
  const isOver = (): boolean =>
    network.isIdle && clients.every(({ isIdle }) => isIdle) && [...groups.values()].every(({ isSettled }) => isSettled)
  for (let at = 0; at < calmStepsMax && !isOver(); at++) await step()
  if (!isOver()) return { violations: ['something is still undecided'], committed: 0, across: 0 }
  const reader = new Client('reader', world)
  clients.push(reader)
  let isRead = false
  void reader.readAll().then(() => {
    isRead = true
  })
  while (!isRead) await step()
  const violations: string[] = []
  const report = checkCalls(history, { model: 'list-append' })
  if (!report.ok) throw new Error(report.problem)
  const { verdict, findings } = report.value
  if (verdict !== 'holds')
    violations.push(...findings.map(({ kind, explanation }) => [kind, ...explanation].join('\n')))
  const decisions = new Map<string, boolean>()
  for (const group of groups.values()) {
    for (const [id, commits] of group.decisions) {
      if (decisions.get(id) === !commits) violations.push(`${id} was committed in one group only`)
      decisions.set(id, commits)
    }
  }
  const committed = history.calls.filter(({ outcome }) => outcome === 'ok').length
  return { violations, committed, across: [...decisions.values()].filter(Boolean).length }
}
