/** Three simulated hosts in a cell, and the sockets between them. */
import { type SimulatedCluster, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { CellOfThree } from '../../../src/hosting/host/cell/cell.ts'
import type { CellSocket, SocketEvents } from '../../../src/hosting/host/cell/mux-connection.ts'
import { HostCore } from '../../../src/hosting/host/host.ts'
import type { HostPlatform } from '../../../src/hosting/host/ports.ts'
import type { LocalCoreOptions } from '../../../src/kv/peer/options.ts'
import type { Clock } from '../../../src/platform.ts'
import { HostMachine, type MachineOptions } from './machine.ts'

const addresses = ['a', 'b', 'c'] as const

interface End {
  readonly machine: CellMachine
  readonly host: HostCore
  events: SocketEvents | undefined
  /** When the last message to it arrives. Infinity: one was lost, so none follows. */
  lastMs: number
}

export class CellMachine extends HostMachine {
  /** The addresses that lead to this machine. */
  reachedAt: readonly string[] = [this.name]
  /** The list of the cell, sorted, for the next start. */
  listed: readonly string[] = addresses
  private readonly cell: CellWorld

  constructor(cell: CellWorld, name: string, options: MachineOptions) {
    super(cell.cluster, name, options)
    this.cell = cell
  }

  /** Starts a host of the cell, and does not wait for the others. */
  boot(options: MachineOptions = {}): Promise<HostCore> {
    return this.cell.cluster.run(this.open(options))
  }

  /** As `boot`, but does not advance time. */
  async open(options: MachineOptions): Promise<HostCore> {
    const cell = (host: HostCore): CellOfThree =>
      new CellOfThree(host, { addresses: this.listed, dial: (to, events) => this.cell.dial(this, host, to, events) })
    const { platform, ...all } = this.optionsWith({ cell, ...options })
    const openCore: HostPlatform['openCore'] = (name, directory, own) =>
      platform.openCore(name, directory, { ...own, ...this.cell.coreOptions })
    this.running = await HostCore.open({ ...all, platform: { ...platform, openCore } })
    return this.running
  }

  /** The system of a killed process closes its sockets. After a power failure they fall silent. */
  override crash(cache: 'lost' | 'kept' = 'kept'): void {
    if (cache === 'kept') this.cell.reset(this)
    super.crash(cache)
  }

  /** A new disk. */
  wipe(): void {
    for (const name of ['register', 'local', ...this.roomIds]) this.lose(name)
  }
}

export class CellWorld {
  readonly cluster: SimulatedCluster
  readonly machines: readonly [CellMachine, CellMachine, CellMachine]
  /** Pairs such as `ab`: nothing from the first reaches the second. */
  readonly cuts = new Set<string>()
  /** Messages on all sockets. */
  messages = 0
  /** For the stores that open from now on. */
  coreOptions: Partial<LocalCoreOptions> = {}
  /** Of each socket. */
  bytesPerMs = 100_000
  private readonly sockets = new Set<readonly [End, End]>()
  private readonly delayMs: () => number

  constructor(seed: number | string, options: MachineOptions = {}) {
    this.cluster = simulate(seed)
    const random = this.cluster.world.random('sockets')
    this.delayMs = () => 0.2 + random.below(100) / 100
    this.machines = [
      new CellMachine(this, 'a', options),
      new CellMachine(this, 'b', options),
      new CellMachine(this, 'c', options),
    ]
  }

  get running(): CellMachine[] {
    return this.machines.filter(machine => machine.running !== undefined)
  }

  /** Starts those that do not run, and waits until all are ready. */
  async start(): Promise<this> {
    for (const machine of this.machines) if (machine.running === undefined) await machine.boot()
    await this.untilReady()
    return this
  }

  untilReady(): Promise<void> {
    return this.until('all are ready', () => this.running.every(({ host }) => host.isReady))
  }

  untilAsleep(): Promise<void> {
    return this.until('all rooms sleep', () => this.running.every(({ host }) => host.gauges().awake === 0))
  }

  async until(what: string, holds: () => boolean, limitMs = 120_000): Promise<void> {
    for (const endMs = this.cluster.nowMs + limitMs; !holds(); await this.cluster.advance(20))
      if (this.cluster.nowMs > endMs) throw new Error(`not within ${limitMs} ms: ${what}`)
  }

  use<T>({ host }: CellMachine, room: string, run: (db: Database) => Promise<T>): Promise<T> {
    return this.cluster.run(host.use(room, run))
  }

  isolate({ name }: CellMachine): void {
    for (const other of addresses) if (other !== name) this.cuts.add(name + other).add(other + name)
  }

  dial(machine: CellMachine, host: HostCore, address: string, events: SocketEvents): CellSocket {
    const near: End = { machine, host, events, lastMs: 0 }
    const target = this.machines.find(({ reachedAt }) => reachedAt.includes(address))
    const running = target?.running
    if (target === undefined || !(running?.cell instanceof CellOfThree)) {
      host.platform.clock.after(1, () => events.onClose('connection refused'))
      return { bufferedBytes: 0, send() {}, close() {} }
    }
    const { muxes } = running.cell
    const far: End = { machine: target, host: running, events: undefined, lastMs: 0 }
    const pair = [near, far] as const
    this.sockets.add(pair)
    this.deliver(near, far, 0, () => {
      far.events = muxes.accept(this.socketOf(pair, far, near))
    })
    return this.socketOf(pair, near, far)
  }

  reset(machine: CellMachine): void {
    for (const pair of this.sockets) {
      const [from, to] = pair[0].machine === machine ? pair : [pair[1], pair[0]]
      if (from.machine === machine && from.host === machine.running) this.socketOf(pair, from, to).close()
    }
  }

  private socketOf(pair: readonly [End, End], from: End, to: End): CellSocket {
    return {
      bufferedBytes: 0,
      send: bytes => {
        // Promises of a process go on for some steps after its crash.
        if (!this.sockets.has(pair) || from.machine.running !== from.host) return
        this.messages++
        this.deliver(from, to, bytes.length, () => to.events?.onMessage(bytes))
      },
      close: () => {
        if (this.sockets.delete(pair)) this.deliver(from, to, 0, () => to.events?.onClose('closed'))
      },
    }
  }

  private deliver(from: End, to: End, bytes: number, run: () => void): void {
    const { nowMs, world } = this.cluster
    if (this.cuts.has(from.machine.name + to.machine.name)) to.lastMs = Number.POSITIVE_INFINITY
    to.lastMs = Math.max(to.lastMs + 0.001, nowMs + this.delayMs()) + bytes / this.bytesPerMs
    if (to.lastMs === Number.POSITIVE_INFINITY) return
    const clock: Clock = to.host.platform.clock
    world.after(to.lastMs - nowMs, 'socket', () => clock.soon(run))
  }
}
