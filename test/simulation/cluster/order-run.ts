/**
 * Seeded bursts of writes that nobody awaits, from three peers and from the tabs of a browser.
 * Meanwhile leaders crash and hand over, links break, holders end, and transactions lock the keys.
 * A run may also have one kind of obstacle: imports that replace the data, a device that writes
 * while it merges its data into the room, or prepared transactions.
 *
 * law 1  Of two writes through one handle that both succeed, the later call has the later version.
 * law 2  If all writes of a handle succeed, its keys end as if it had made them one by one.
 * law 3  While nothing but leadership changes, every write succeeds.
 */
import { simulate } from '../../../platform/simulation/entry.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { createDatabase, type Database, type Transaction } from '../../../src/index.ts'
import { SimulatedBrowser } from '../../../tools/runs/workloads/tabs/browser.ts'
import { holdKey, ignoreRefusal, isStaging, largeBackup, type ObstacleKind } from './order-obstacles.ts'

type Keys = Pick<Database, 'put' | 'delete' | 'add' | 'batch' | 'get' | 'cluster' | 'transaction' | 'space'>

interface Machine {
  readonly name: string
  readonly db: Keys
  /** Opens the database, also after a crash, and joins the room. */
  start(): Promise<unknown>
  crash(): void
}

const mildFaults = ['none', 'transfer', 'transfer'] as const
const allFaults = [...mildFaults, 'crash', 'crash', 'reset', 'isolate', 'holder', 'holder', 'port'] as const
/** Above 1 MiB, a message takes another lane than a small one. */
const largeBytes = [70_000, 1_100_000, 1_500_000]

/** The calls of one `Database` object. */
class Caller {
  readonly name: string
  readonly db: Keys
  /** For each call: its version, or its error. Undefined without an answer. */
  readonly answers: (string | Error | undefined)[] = []
  private readonly model = new Map<string, number | undefined>()
  private readonly timeoutMs: number
  isGone = false

  constructor(name: string, db: Keys, timeoutMs: number) {
    this.timeoutMs = timeoutMs
    this.name = name
    this.db = db
  }

  write(random: SeededRandom, bytes: number): void {
    const at = this.answers.push(undefined) - 1
    const answered = (answer: string | Error): void => void this.answers.splice(at, 1, answer)
    this.call(random, at, bytes).then(({ version }) => answered(version), answered)
  }

  private call(random: SeededRandom, at: number, bytes: number): Promise<{ readonly version: string }> {
    const { db, model, name } = this
    const field = random.pick(['a', 'b', 'c'])
    const key = [name, field]
    const options = { timeoutMs: this.timeoutMs }
    if (bytes > 0) return db.put([name, 'photo'], new Uint8Array(bytes).fill(at), options)
    const kind = random.pick(['put', 'put', 'delete', 'add', 'add', 'sum', 'last', 'last', 'batch'])
    if (kind === 'sum') return db.add('sum', 1, options)
    if (kind === 'last') return db.put('last', at, options)
    model.set(field, kind === 'put' ? at : kind === 'delete' ? undefined : (model.get(field) ?? 0) + 1)
    if (kind === 'put') return db.put(key, at, options)
    if (kind === 'delete') return db.delete(key, options)
    if (kind === 'add') return db.add(key, 1, options)
    const ops = [{ type: 'add', key, delta: 1 } as const, { type: 'put', key: 'last', value: at } as const]
    return db.batch(ops, options)
  }

  get isWaiting(): boolean {
    return !this.isGone && this.answers.includes(undefined)
  }

  async violations(mustSucceed: boolean, keepsKeys: boolean): Promise<string[]> {
    const { answers, name } = this
    const done = answers.flatMap((version, at) => (typeof version === 'string' ? { at, version } : []))
    const late = done.findIndex(({ version }, i) => i > 0 && version <= done[i - 1]!.version)
    if (late > 0) return [`law 1: write ${done[late - 1]!.at} of ${name} took effect after write ${done[late]!.at}`]
    const failed = answers.find(answer => answer instanceof Error)
    if (failed !== undefined) return mustSucceed ? [`law 3: a write of ${name} failed: ${failed}`] : []
    for (const [field, expected] of this.isGone || !keepsKeys ? [] : this.model) {
      const found = await this.db.get([name, field], { timeoutMs: 60_000 })
      if (found !== expected) return [`law 2: ${field} of ${name} is ${found}, and not ${expected}`]
    }
    return []
  }
}

/** Transactions that lock the shared keys, or whose outcome the leader cannot foresee. */
function disturb(db: Keys, random: SeededRandom): void {
  const key = random.pick(['sum', 'last'])
  // The space that coordinates a transaction takes no locks, so that must be the other one.
  const space = random.chance(0.6) ? db.space('other') : undefined
  const work = async (tx: Transaction): Promise<void> => {
    if (space === undefined) await tx.scan({ start: 'last', end: 'sun' }).toArray()
    else tx.put('seen', true)
    tx.in(db as Database).put(key, 0)
  }
  const home = space ?? db
  home.transaction(work, { retries: 2 }).catch(ignoreRefusal)
}

/** Returns the violations. */
export async function burst(seed: number, obstacle?: ObstacleKind): Promise<string[]> {
  const cluster = simulate(seed)
  const { world } = cluster
  const random = world.random('bursts')
  const join = { room: 'order', secret: 'hs1_simulationsimulationsimulation', compress: random.chance(0.3) }
  const faults = random.chance(0.3) ? mildFaults : allFaults
  const hasTransactions = random.chance(0.5)
  const largeChance = random.pick([0, 0, 0.01, 0.03])
  const callers = new Map<Keys, Caller>()
  // Only a write without a time limit waits for a prepared transaction.
  const addCaller = (kind: string, db: Keys): void => {
    const isPatient = obstacle !== undefined && random.chance(obstacle === 'prepared' ? 0.8 : 0.3)
    callers.set(db, new Caller(`${kind} ${callers.size}`, db, isPatient ? Infinity : 30_000))
  }
  const backup = obstacle === 'import' ? await largeBackup(cluster, 'source') : undefined
  const own = (name: string): Machine => {
    const peer = cluster.peer(name)
    const start = () => peer.open().then(() => peer.join(join))
    return {
      name,
      start,
      crash: () => peer.crash(),
      get db() {
        return peer.db
      },
    }
  }
  const machines = ['p0', 'p1', 'p2'].map(own)
  const start = async (machine: Machine): Promise<void> => {
    await machine.start()
    addCaller('caller', machine.db)
  }
  for (const machine of machines) await start(machine)
  const browser = new SimulatedBrowser(cluster, 'browser')
  const tabs = [browser.open(), browser.open()]
  const pages = (await cluster.run(Promise.all(tabs.map(tab => tab.opened)))).map(core => createDatabase(core))
  await cluster.run(pages[0]!.cluster.join({ ...join, role: 'learner' }))
  for (const db of pages) addCaller('tab', db)
  const roundTripMs = random.pick([1, 4, 20, 80])
  for (const { name } of [browser, ...machines]) world.network.shape(name, { roundTripMs })
  await cluster.advance(3000)
  if (hasTransactions) await cluster.run(pages[0]!.space('other').put('seen', false))

  let large = 0
  const type = (): void => {
    const caller = random.pick([...callers.values()].filter(({ isGone }) => !isGone))
    for (let left = random.pick([1, 1, 1, 3, 8]); left > 0; left--)
      caller.write(random, random.chance(largeChance) && large++ < 4 ? random.pick(largeBytes) : 0)
    if (hasTransactions && random.chance(0.1)) disturb(caller.db, random)
    if (obstacle === 'prepared' && random.chance(0.05))
      holdKey(cluster, caller.db as Database, random).catch(ignoreRefusal)
  }
  // Keystrokes are dense around each fault, and around the election that follows it.
  const typeFor = async (ms: number, calls: number): Promise<void> => {
    for (let left = calls; left > 0; left--) world.after(ms * random.unit(), 'keystrokes', type)
    await cluster.advance(ms)
  }

  const merge = async (name: string): Promise<void> => {
    const device = cluster.peer(name)
    await device.open()
    await cluster.run(device.db.put(name, true))
    world.network.shape(name, { roundTripMs })
    // If the join fails, later writes commit on the device alone, with versions of its own.
    let isOver = false
    const joining = device.db.cluster.join({ ...join, role: 'learner', onConflict: 'merge' }).catch(error => {
      ignoreRefusal(error)
      callers.delete(device.db)
    })
    void joining.then(() => (isOver = true))
    // So do those before the copy begins. A merge may leave them out, as conflicts.
    while (!isOver && !isStaging(device)) await cluster.advance(0.2)
    if (isOver) return
    addCaller(name, device.db)
    for (let left = 8; left > 0; left--) callers.get(device.db)!.write(random, 0)
    await typeFor(100 + 20 * roundTripMs, 150)
  }
  const replaceData = async (source: Blob): Promise<void> => {
    const importer = random.pick(machines).db as Database
    let isOver = false
    const importing = importer.import(source, { replace: true }).catch(ignoreRefusal)
    void importing.then(() => (isOver = true))
    for (let step = 0; step < 3000 && !isOver; step++) await typeFor(2 + roundTripMs / 4, step < 100 ? 3 : 0)
  }

  for (let round = 0; round < 3; round++) {
    if (obstacle === 'merge') await merge(`device ${round}`)
    if (backup !== undefined && round === 1) await replaceData(backup)
    await typeFor(20 + roundTripMs, 20)
    const leader = machines.find(({ db }) => db.cluster.status().role === 'leader') ?? machines[0]!
    const fault = random.pick(faults)
    if (fault === 'transfer') leader.db.cluster.transferLeadership().catch(() => {})
    if (fault === 'holder') browser.crashWorker()
    if (fault === 'port') browser.cut(random.pick(tabs))
    if (fault === 'reset') world.network.reset(leader.name, random.pick([browser, ...machines]).name)
    if (fault === 'isolate') world.network.isolate(random.pick([browser, ...machines]).name)
    if (fault === 'crash') {
      const caller = callers.get(leader.db)
      if (caller !== undefined) caller.isGone = true
      leader.crash()
    }
    await typeFor(40 + 4 * roundTripMs, 40)
    if (fault !== 'none' && fault !== 'transfer') await typeFor(random.pick([1000, 1500, 7000]), 100)
    cluster.heal()
    if (fault === 'crash') await start(leader)
  }

  const all = [...callers.values()]
  for (let waitedMs = 0; all.some(({ isWaiting }) => isWaiting); waitedMs += 200) {
    if (waitedMs > 120_000) return ['a write has no answer after two minutes']
    await cluster.advance(200)
  }
  const mustSucceed = faults === mildFaults && obstacle === undefined
  const found = await cluster.run(Promise.all(all.map(caller => caller.violations(mustSucceed, backup === undefined))))
  browser.dispose()
  return found.flat()
}
