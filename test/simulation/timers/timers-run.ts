/**
 * Timers under faults. Peers schedule jobs and actions while they are killed, cut off and frozen,
 * and while their clocks jump. One peer lacks the code. In the end, each timer whose transaction
 * has committed must have run: a job with one effect, an action at least once, and neither early.
 */
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { ActionContext, Transaction } from '../../../src/index.ts'

interface Order {
  readonly n: number
  readonly atMs: number
}

export interface TimersRun {
  readonly violations: readonly string[]
  readonly scheduled: number
}

export async function runTimers(seed: number): Promise<TimersRun> {
  const cluster = simulate(seed)
  const random = cluster.world.random('timers')
  const violations: string[] = []
  const keys = new Map<number, Set<string>>()
  const peers: SimulatedPeer[] = []
  const codeOf = (at: number) => {
    const assertDue = ({ n, atMs }: Order): void => {
      if (peers[at]!.time.wall() < atMs) violations.push(`timer ${n} began early on p${at}`)
    }
    const count = async (tx: Transaction, order: Order) => {
      assertDue(order)
      // Without a read: a conflict would hide a second run.
      tx.put(['effect', order.n, at, tx.nowMs], true)
    }
    const call = async (order: Order, { id }: ActionContext) => {
      assertDue(order)
      keys.set(order.n, (keys.get(order.n) ?? new Set<string>()).add(id))
    }
    return { jobs: { count }, actions: { call } }
  }
  for (let at = 0; at < 4; at++) {
    const peer = cluster.peer(`p${at}`, at === seed % 4 ? {} : codeOf(at))
    peers.push(peer)
    await peer.open()
    await peer.join()
  }

  let n = 0
  const schedule = (peer: SimulatedPeer): void => {
    const own = n++
    const afterMs = random.below(4000)
    const name = own % 3 === 0 ? 'call' : 'count'
    const writing = peer.db.transaction(tx => {
      tx.put(['ordered', own], name)
      tx.schedule(name, { n: own, atMs: tx.nowMs + afterMs }, { afterMs })
    })
    writing.catch(() => {})
  }
  for (let round = 0; round < 6; round++) {
    for (let i = 0; i < 8; i++) schedule(peers[random.below(4)]!)
    await cluster.advance(random.below(1500))
    const leader = peers.find(peer => peer.db.cluster.status().role === 'leader')
    const victim = (random.below(2) === 0 ? leader : undefined) ?? peers[random.below(4)]!
    const fault = (['crash', 'isolate', 'freeze', 'slow'] as const)[random.below(4)]
    // Only forwards: after a step back, the check above would blame a run that began in time.
    victim.time.jumpWall(random.below(3000))
    if (fault === 'crash') victim.crash()
    else if (fault === 'isolate') cluster.isolate(victim.name)
    else if (fault === 'freeze') victim.freeze()
    // Commits then take longer than peers stand by, so several run the same job.
    else for (const peer of peers) peer.slowSyncMs = 900
    await cluster.advance(1000 + random.below(3000))
    cluster.heal()
    for (const peer of peers) peer.slowSyncMs = 0
    if (fault === 'freeze') victim.thaw()
    if (fault !== 'crash') continue
    await victim.open()
    await victim.join()
  }
  await cluster.advance(45_000)

  const { db } = peers[0]!
  const left = await cluster.run(db.timers.list())
  for (const { name, state, error } of left) violations.push(`a timer "${name}" is left: ${state}, ${error}`)
  const ordered = await cluster.run(db.scan<string>({ prefix: ['ordered'] }).toArray())
  const effects = await cluster.run(db.scan({ prefix: ['effect'] }).toArray())
  const names = new Map(ordered.map(({ key, value }) => [key[1], value]))
  for (let own = 0; own < n; own++) {
    const found = { count: effects.filter(({ key }) => key[1] === own).length, call: keys.get(own)?.size ?? 0 }
    for (const [name, times] of Object.entries(found))
      if (times !== (names.get(own) === name ? 1 : 0)) violations.push(`timer ${own} has ${times} effects of "${name}"`)
  }
  return { violations, scheduled: ordered.length }
}
