/**
 * The app's server: one host or a cell of three, their bucket, and what an operator does with them.
 */

import { newAborter } from '../../../platform/simulation/cluster.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import type { BackupSettings } from '../../../src/hosting/host/backup/backup-deps.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import { RoomGuests } from '../../../src/hosting/host/room-guests.ts'
import { roomTimers } from '../../../src/hosting/host/room-timers.ts'
import { SimulatedBucket } from '../hosts/bucket.ts'
import { CellMachine } from '../hosts/cell.ts'
import { HostMachine, hostKey, type MachineOptions } from '../hosts/machine.ts'
import { type AppDatabase, readRoom } from './app.ts'
import { type Context, said } from './context.ts'
import type { Listener } from './line.ts'
import { roomName } from './open.ts'
import { needsVersion, type Release } from './releases.ts'
import { rulesOf } from './rules.ts'

export const sleepAfterMs = 3000
const toLatest = { restore: { atMs: Number.POSITIVE_INFINITY, isPartial: false } }

/** How the settings of one host differ from the right ones. */
export interface Deviation {
  readonly bucket?: SimulatedBucket | 'none'
  readonly backup?: Partial<BackupSettings>
  readonly options?: MachineOptions
}

export class Server {
  readonly machines: readonly HostMachine[]
  /** These four count from the next start of a host. */
  bucket: SimulatedBucket
  keys = [hostKey]
  release: Release = []
  readonly deviations = new Map<HostMachine, Deviation>()
  /** The operator has given the hosts a reason to be fenced. Any other fence is a fault. */
  expectsFence = false
  /** The bucket has moved, and the operator has not seen it saved since. */
  hasNewBucket = false
  private rulesVersion = 1
  private readonly context: Context
  private readonly random: SeededRandom
  private readonly listeners = new Map<HostMachine, Listener>()
  private tasks: Promise<void> = Promise.resolve()
  private spares = 0

  constructor(context: Context, machines: readonly HostMachine[]) {
    this.context = context
    this.machines = machines
    this.random = context.cluster.world.random('balancer')
    this.bucket = new SimulatedBucket(context.cluster, context.plan.seed)
  }

  /** As a load balancer, which asks `/ready`. */
  readonly listener = (): Listener | undefined => {
    const ready = [...this.listeners].filter(([{ running }]) => running?.isReady)
    return ready.length === 0 ? undefined : this.random.pick(ready)[1]
  }

  /** The hosts that have the right bucket. */
  get savers(): HostMachine[] {
    return this.machines.filter(machine => this.deviations.get(machine)?.bucket === undefined)
  }

  private get isSaved(): boolean {
    return this.savers.every(({ running }) => running?.backups?.stats().unsentRooms === 0)
  }

  async setUp(): Promise<void> {
    for (const machine of this.machines) await this.start(machine)
    await this.untilReady()
    await this.insist(host => host.rooms.create(roomName))
  }

  /** The operator does one thing at a time. */
  inTurn(text: string, task: () => Promise<unknown>): Promise<void> {
    this.tasks = this.tasks.then(async () => {
      this.context.tell(text)
      await task()
    })
    return this.tasks
  }

  /** Repeats a call until it works. @throws Its last error. */
  async insist<T>(call: (host: HostCore) => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.context.within(120_000, call(this.random.pick(this.machines).host))
      } catch (error) {
        if (tries === 40) throw error
        this.context.failure('host', 'a call of the operator')(error)
        await this.context.sleep(3000)
      }
    }
  }

  use<T>(run: (db: AppDatabase) => Promise<T>): Promise<T> {
    return this.insist(host => host.use(roomName, db => run(db as unknown as AppDatabase)))
  }

  async deploy(release: Release): Promise<void> {
    this.release = release
    this.rulesVersion++
    await this.restartAll()
    this.context.deployed = release
  }

  /** The first host must refuse to start, which ends the rollback. It gets its former rules. */
  async tryOlderSchema(): Promise<void> {
    const last = this.release.findLastIndex(needsVersion)
    if (last < 0) return
    await this.use(db => db.collections.notes.find())
    const machine = this.random.pick(this.machines)
    await this.restart(machine, 'close', async () => {
      const rules = rulesOf(this.context, machine.process.name, this.release.slice(0, last), this.rulesVersion + 1)
      const options = { ...this.optionsFor(machine), rules }
      const starting = machine instanceof CellMachine ? machine.open(options) : machine.start(options)
      const checking = starting
        .then(host => host.started.then(() => host))
        .then(
          // It may start while nothing has written the room under the newer schema.
          host => host.use(roomName, db => (db as unknown as AppDatabase).collections.notes.find()),
          error => isHarmonyError(error, 'VERSION_MISMATCH') || Promise.reject(error),
        )
      await this.context.within<unknown>(120_000, checking).catch(error => {
        this.context.history.stuck.push(`a host does not refuse rules that cannot read its room: ${said(error)}`)
      })
      machine.crash('kept')
    })
  }

  async restartAll(): Promise<void> {
    for (const machine of this.machines) await this.restart(machine, 'close')
  }

  /** @param how As in `HostMachine.crash`, or in order. */
  async restart(machine: HostMachine, how: 'close' | 'kept' | 'lost', meanwhile?: () => unknown): Promise<void> {
    if (how === 'close') await this.context.within(60_000, machine.host.close())
    if (how !== 'lost') for (const end of [...this.listeners.get(machine)!.sockets]) end()
    this.listeners.delete(machine)
    machine.crash(how === 'lost' ? 'lost' : 'kept')
    await meanwhile?.()
    await this.start(machine)
    await this.untilReady()
  }

  /** Runs an empty host, which restores from this bucket. Default: the present key only. */
  async withSpare<T>(
    bucket: SimulatedBucket,
    run: (db: AppDatabase, host: HostCore) => Promise<T>,
    deviation?: Deviation,
  ): Promise<T> {
    const spare = new HostMachine(this.context.cluster, `spare ${++this.spares}`)
    this.context.setClock(spare.process)
    const keys = deviation?.options?.keys ?? this.keys.slice(0, 1)
    const using = spare
      .start({ ...this.optionsFor(spare, { bucket, backup: toLatest, ...deviation }), keys })
      .then(host => host.use(roomName, db => run(db as unknown as AppDatabase, host)))
    return this.context.within(120_000, using).finally(() => spare.crash())
  }

  /** Overrules a fence that the operator expects. Returns whether nothing is unsent. */
  async untilSaved(limitMs: number): Promise<boolean> {
    const { context } = this
    const isDue = () => this.expectsFence && this.isFenced
    await context.until(() => this.isSaved || isDue(), limitMs)
    if (isDue()) {
      context.failure('backup', 'the backup')(new HarmonyError('LOCKED', 'a host is fenced'))
      context.tell('the operator takes the backup over')
      await this.insist(host => host.takeOverBackup())
    }
    const isSaved = await context.until(() => this.isSaved, limitMs)
    if (isSaved) this.expectsFence = this.hasNewBucket = false
    return isSaved
  }

  get isFenced(): boolean {
    return this.machines.some(({ running }) => running?.backups?.stats().fenced)
  }

  /** Restores a copy of the bucket from a moment at which nothing is unsent. */
  async rehearseRestore(): Promise<void> {
    const { history } = this.context
    const read = async (db: AppDatabase) => (await readRoom(db, this.release, this.context.traits)).values
    const versionOf = async (db: AppDatabase) => {
      const snapshot = await db.snapshot()
      await snapshot.close()
      return snapshot.version
    }
    for (let tries = 0; tries < 40; tries++) {
      const [version, room] = await this.use(async db => [await versionOf(db), await read(db)] as const)
      if (!(await this.untilSaved(180_000))) return void history.stuck.push('the backup has unsent commits')
      const copy = this.bucket.copy()
      // After a commit meanwhile, the state of the room at that moment is unknown.
      if ((await this.use(versionOf)) !== version) continue
      history.restores.push({ room, restored: await this.withSpare(copy, read).catch(said) })
      return
    }
    history.stuck.push('the room never stops changing')
  }

  private async untilReady(): Promise<void> {
    const isReady = await this.context.until(() => this.machines.every(({ running }) => running?.isReady), 120_000)
    if (!isReady) this.context.history.stuck.push('a host does not become ready')
  }

  private async start(machine: HostMachine): Promise<void> {
    const options = this.optionsFor(machine, this.deviations.get(machine))
    const host = await (machine instanceof CellMachine ? machine.open(options) : machine.start(options)).catch(
      error => {
        // The first start with a bucket fails while that does not answer.
        if (!isHarmonyError(error, 'TIMEOUT')) throw error
        this.context.failure('host', `the start of ${machine.name}`)(error)
      },
    )
    if (host === undefined) return this.context.sleep(3000).then(() => this.start(machine))
    const guests = new RoomGuests(host)
    this.listeners.set(machine, {
      clock: host.platform.clock,
      sockets: new Set(),
      accept: link => guests.gateway.accept(link, guests.destination(roomName)),
    })
  }

  private optionsFor(machine: HostMachine, deviation: Deviation = {}): MachineOptions {
    const { bucket = this.bucket, backup: more, options } = deviation
    const rules = rulesOf(this.context, machine.process.name, this.release, this.rulesVersion)
    const backup = bucket === 'none' ? undefined : bucket.settingsFor(machine.process, more)
    return {
      rules,
      backup,
      keys: this.keys,
      sleepAfterMs,
      services: host => [roomTimers(host, newAborter)],
      ...options,
    }
  }
}
