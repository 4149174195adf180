/**
 * A simulated machine with one process, which can crash, restart, freeze, or lose its disk. Ports
 * and callbacks die with the process. The machine's clock and disk remain.
 */
import { assert } from '../../src/base/assert.ts'
import type { SeededRandom } from '../../src/base/random.ts'
import type { Completion, Directory, Platform, Random, Rendezvous, SlotEvents, Slots } from '../../src/platform.ts'
import { SimulatedTime } from './clock.ts'
import { type DiskOptions, SimulatedDisk } from './disk/disk.ts'
import type { ProfileLocks } from './founding-lock.ts'
import { Incarnation } from './incarnation.ts'
import type { SimulatedNetwork } from './network/network.ts'
import type { Scheduler } from './scheduler.ts'
import type { ProfileSlots } from './slots.ts'

export interface ProcessOptions {
  readonly kind: 'tab' | 'node'
  /**
   * Processes of one profile share a founding lock, as tabs of one origin do. Undefined: no
   * founding lock.
   */
  readonly locks: ProfileLocks | undefined
  /** The disks of its profile, its own included. The process may run the replicas on the others. */
  readonly slots: ProfileSlots | undefined
  readonly disk: Partial<DiskOptions>
  /** See `Platform.domain`. */
  readonly domain?: string | undefined
}

/** Everything that belongs to one incarnation of a process. */
interface Life {
  readonly incarnation: Incarnation
  readonly platform: Platform
  readonly rendezvous: Rendezvous
  readonly slots: Slots | undefined
  directory: Directory | undefined
}

export class SimulatedProcess {
  readonly name: string
  readonly disk: SimulatedDisk
  readonly time: SimulatedTime
  /** Called when its disk was taken away (`SimulatedDisk.takeAway`). */
  onDiskLost: () => void = () => {}
  private readonly scheduler: Scheduler
  private readonly network: SimulatedNetwork
  private readonly options: ProcessOptions
  private readonly random: SeededRandom
  private lives = 0
  private life: Life

  constructor(scheduler: Scheduler, network: SimulatedNetwork, name: string, options: ProcessOptions) {
    this.scheduler = scheduler
    this.network = network
    this.name = name
    this.options = options
    this.random = scheduler.random(`process ${name}`)
    this.disk = new SimulatedDisk(scheduler, name, options.disk)
    options.slots?.disks.push(this.disk)
    this.time = new SimulatedTime(scheduler, scheduler.random(`clock ${name}`))
    this.life = this.start()
  }

  get running(): boolean {
    return this.life.incarnation.alive
  }

  get frozen(): boolean {
    return this.life.incarnation.frozen
  }

  get incarnation(): Incarnation {
    return this.current().incarnation
  }

  get platform(): Platform {
    return this.current().platform
  }

  get rendezvous(): Rendezvous {
    return this.current().rendezvous
  }

  /** The disk as opened by this incarnation; the same object each time. */
  get directory(): Directory {
    const life = this.current()
    if (life.directory === undefined) {
      const opened = this.disk.open(life.incarnation, this.ownEvents)
      if (opened instanceof Error) throw opened
      life.directory = opened
    }
    return life.directory
  }

  /** The disks of its profile; undefined if it has no profile. */
  get slots(): Slots | undefined {
    return this.current().slots
  }

  /**
   * Claims the process's own disk, as a tab claims its slot. If another process has adopted it,
   * asks for it and waits. Afterwards `directory` is available.
   */
  claimDirectory(done: () => void): void {
    const life = this.current()
    this.disk.want(() => {
      if (!life.incarnation.alive) return
      // Opens it in the moment in which it is free, before any other process can.
      void this.directory
      life.incarnation.soon('own slot', done)
    })
  }

  /**
   * Opens the disk as a host opens a directory: LOCKED while this or another incarnation holds it.
   */
  openDirectory(done: Completion<Directory>): void {
    const { incarnation } = this.current()
    incarnation.soon('open directory', () => {
      const opened = this.disk.open(incarnation)
      done(opened instanceof Error ? { ok: false, error: opened } : { ok: true, value: opened })
    })
  }

  /**
   * `lost`: a power failure, after which any unsynced write may be missing. `kept`: the process was
   * killed, and the system runs on.
   */
  crash(cache: 'lost' | 'kept' = 'lost'): void {
    const { incarnation } = this.current()
    incarnation.kill()
    this.options.slots?.processDied(incarnation, cache)
    if (this.options.slots === undefined) this.disk.crash(cache)
    this.options.locks?.processDied(incarnation)
    this.network.processDied(incarnation)
  }

  /**
   * Starts a new incarnation on the data of the last one. The caller has to create a new peer on
   * the new ports.
   */
  restart(): void {
    assert(!this.running, `${this.name} is running`)
    this.life = this.start()
  }

  /**
   * Holds back everything that would reach the process until `thaw`, which then delivers it in
   * order.
   */
  freeze(): void {
    this.current().incarnation.freeze()
  }

  thaw(): void {
    this.current().incarnation.thaw()
  }

  private current(): Life {
    assert(this.running, `${this.name} is not running: restart it first`)
    return this.life
  }

  private start(): Life {
    const incarnation = new Incarnation(this.scheduler, this.name, ++this.lives)
    const numbers = this.random.fork()
    const random: Random = { fill: bytes => numbers.fill(bytes) }
    const platform: Platform = {
      kind: this.options.kind,
      clock: this.time.clockOf(incarnation),
      random,
      transport: this.network.transportOf(incarnation),
      foundingLock: this.options.locks?.lockOf(incarnation),
      domain: this.options.domain,
    }
    return {
      incarnation,
      platform,
      rendezvous: this.network.signaling.rendezvousOf(incarnation),
      slots: this.options.slots?.slotsOf(incarnation, this.disk),
      directory: undefined,
    }
  }

  private get ownEvents(): SlotEvents {
    return { onWanted: () => {}, onLost: () => this.onDiskLost() }
  }
}
