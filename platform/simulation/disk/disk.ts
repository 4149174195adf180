/**
 * A disk that survives its processes. Syncs of its files take time. It can be hit by crashes,
 * failed syncs or reads, a lack of space, rot and misdirected writes. The seed determines which
 * unsynced bytes survive a crash; see `platform/simulation/disk/stored-file.ts`.
 *
 * One incarnation of a process holds it at a time (rule DIR4). A crash releases it.
 */
import { assert } from '../../../src/base/assert.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { OrderedCompletions } from '../../../src/base/ordered-completions.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { alreadyOpen, assertFileName, openWhenRemoved, wrongKind } from '../../../src/base/storage-errors.ts'
import type { Completion, Directory, Done, LogFile, PageFile, SlotEvents } from '../../../src/platform.ts'
import type { Incarnation } from '../incarnation.ts'
import type { Scheduler } from '../scheduler.ts'
import { type FileDeps, SimulatedLogFile, SimulatedPageFile } from './disk-files.ts'
import { type FileKind, StoredFile } from './stored-file.ts'

export interface DiskOptions {
  readonly syncMsMin: number
  readonly syncMsMax: number
  /** One in this many syncs takes ten times as long; 0: none. */
  readonly slowSyncEvery: number
  /**
   * Whether reads complete before they return, as on Node's file system, or later, as in IndexedDB.
   * Default: determined by the seed.
   */
  readonly reads: 'synchronous' | 'asynchronous' | undefined
}

const defaultDiskOptions: DiskOptions = { syncMsMin: 0.1, syncMsMax: 2, slowSyncEvery: 50, reads: undefined }

export type DiskFault = 'powerLoss' | 'full'

/** Counts of the faults that were injected so far. */
export interface DiskHarm {
  /** Flipped bits. */
  rotten: number
  misdirectedWrites: number
  failedSyncs: number
  failedReads: number
  /** Writes that found no space. */
  refusedWrites: number
  wipes: number
}

export class SimulatedDisk implements FileDeps {
  readonly name: string
  readonly options: DiskOptions
  readonly synchronousReads: boolean
  /** While this is true, writes fail for lack of space. */
  full = false
  /** A write fails for lack of space if all files together would be longer than this. */
  capacityBytes = Number.POSITIVE_INFINITY
  /** Each sync takes up to this much longer. */
  slowSyncMs = 0
  readonly harm: DiskHarm = {
    rotten: 0,
    misdirectedWrites: 0,
    failedSyncs: 0,
    failedReads: 0,
    refusedWrites: 0,
    wipes: 0,
  }
  /**
   * Number of writes and cuts so far, plus two for each completed sync: one before it takes effect,
   * and one before the process is told.
   */
  operations = 0
  private readonly scheduler: Scheduler
  private readonly random: SeededRandom
  private readonly files = new Map<string, StoredFile>()
  private holder: SimulatedDirectory | undefined
  private events: SlotEvents | undefined
  private readonly waiting: (() => void)[] = []
  /** Called once, when the present holder has ended. */
  readonly watchers = new Set<() => void>()
  private syncFailures = 0
  private readFailures = 0
  private misdirections = 0
  private fault: { readonly at: number; readonly kind: DiskFault } | undefined
  private withoutPower = false
  private hung: { readonly files: RegExp; readonly syncs: (() => void)[] } | undefined

  constructor(scheduler: Scheduler, name: string, options: Partial<DiskOptions> = {}) {
    this.scheduler = scheduler
    this.name = name
    this.options = { ...defaultDiskOptions, ...options }
    this.random = scheduler.random(`disk ${name}`)
    const reads = this.options.reads ?? this.random.pick(['synchronous', 'asynchronous'] as const)
    this.synchronousReads = reads === 'synchronous'
  }

  /** Errors: LOCKED while another incarnation holds it. */
  open(incarnation: Incarnation, events?: SlotEvents): Directory | HarmonyError {
    if (this.holder !== undefined) {
      return new HarmonyError('LOCKED', `the disk ${this.name} is in use by ${this.holder.incarnation.name}`)
    }
    const holder = new SimulatedDirectory(this, incarnation, this.files, () => {
      if (this.holder !== holder) return
      this.holder = undefined
      this.onFree()
    })
    this.holder = holder
    this.events = events
    return holder
  }

  get isEmpty(): boolean {
    return this.files.size === 0
  }

  /** It holds data, and no process uses it or waits for it. */
  get orphaned(): boolean {
    return !this.isEmpty && this.holder === undefined && this.waiting.length === 0
  }

  isHeldBy(incarnation: Incarnation): boolean {
    return this.holder?.incarnation === incarnation
  }

  /**
   * Asks the current holder to release the disk. `free` is called once, in the moment in which the
   * disk is free.
   */
  want(free: () => void): void {
    if (this.holder === undefined) return free()
    this.waiting.push(free)
    this.holder.incarnation.soon('slot wanted', () => this.events?.onWanted())
  }

  /**
   * Takes the disk from its holder, as a stolen lock does. The holder can no longer use it, and is
   * told so before anything else.
   */
  takeAway(): void {
    const { holder, events } = this
    assert(holder !== undefined, `the disk ${this.name} is not in use`)
    this.holder = undefined
    holder.revoke()
    holder.incarnation.interrupt('slot lost', () => events?.onLost())
    this.onFree()
  }

  /** The next `count` syncs fail. Each of them ends its file object (LOG6). */
  failNextSync(count = 1): void {
    this.syncFailures += count
  }

  /** The next `count` reads fail. The files stay intact. */
  failNextRead(count = 1): void {
    this.readFailures += count
  }

  /** The next `count` page writes go to wrong sectors of their files. */
  misdirectNextWrite(count = 1): void {
    this.misdirections += count
  }

  /** From now on, no sync of a file with such a name ends before `mend`. */
  hang(files = /./): void {
    this.hung = { files, syncs: this.hung?.syncs ?? [] }
  }

  /** Cancels the requested faults that have not happened yet. */
  disarm(): void {
    this.syncFailures = 0
    this.readFailures = 0
    this.misdirections = 0
  }

  /** Ends all faults. Existing damage stays. */
  mend(): void {
    this.disarm()
    this.slowSyncMs = 0
    this.full = false
    for (const resume of this.hung?.syncs ?? []) resume()
    this.hung = undefined
  }

  /**
   * Fills the disk or cuts its power just before the given operation from now (1: the next), in
   * this incarnation or a later one. Without power nothing reaches the disk, and no sync completes.
   * A test that sees `powerLost` then crashes the process after the current event.
   */
  strike(operations: number, kind: DiskFault): void {
    assert(operations >= 1, 'a fault can strike only a future operation')
    this.fault = { at: this.operations + operations, kind }
  }

  get powerLost(): boolean {
    return this.withoutPower
  }

  /** The process is gone. `lost`: the power failed as well, so unsynced data may be lost. */
  crash(cache: 'lost' | 'kept'): void {
    this.holder = undefined
    this.withoutPower = false
    // Seeded by the position of the crash, so that crashes one write apart leave different data.
    const random = this.scheduler.random(`crash of disk ${this.name} after ${this.operations}`)
    for (const [name, file] of this.files) {
      if (cache === 'kept') file.keepAll()
      else if (!file.crash(random)) this.files.delete(name)
    }
    this.onFree()
  }

  private onFree(): void {
    for (const next of [...this.waiting.splice(0), ...this.watchers]) next()
    this.watchers.clear()
  }

  /** Empties the disk, like a new disk or an evicted origin. Only `by` may be using it. */
  wipe(by?: Incarnation): void {
    assert(this.holder?.incarnation === by, 'a disk in use cannot be wiped')
    this.files.clear()
    this.harm.wipes++
  }

  /**
   * Copies everything that the other disk holds at this moment, like a copied directory or a
   * machine that was cloned while it ran. This disk must not be in use.
   */
  copyFrom(other: SimulatedDisk): void {
    assert(this.holder === undefined, 'a disk in use cannot become a copy')
    this.files.clear()
    for (const [name, file] of other.files) this.files.set(name, file.copy())
  }

  /** Flips one stored bit, durably. */
  rot(file: string, at: number, bit: number): void {
    const stored = this.files.get(file)
    assert(stored !== undefined, `no file ${file} on disk ${this.name}`)
    stored.rot(at, bit)
    this.harm.rotten++
  }

  /**
   * Flips random stored bits where rot can be distinguished from the torn end of a log
   * (`StoredFile.tellingEnd`).
   * @returns How many: fewer, or none, if there is nothing to flip.
   */
  decay(bits: number, random: SeededRandom): number {
    const files = [...this.files].filter(([, file]) => file.tellingEnd > file.current.start)
    const bytes = files.reduce((sum, [, file]) => sum + file.tellingEnd - file.current.start, 0)
    if (bytes === 0) return 0
    for (let n = 0; n < bits; n++) {
      let place = random.below(bytes)
      for (const [name, { current, tellingEnd }] of files) {
        const length = tellingEnd - current.start
        if (place < length) {
          this.rot(name, current.start + place, random.below(8))
          break
        }
        place -= length
      }
    }
    return bits
  }

  /** Names and lengths of the files, for tests that damage them. */
  contents(): readonly {
    readonly name: string
    readonly kind: FileKind
    readonly start: number
    readonly end: number
  }[] {
    return [...this.files].map(([name, { kind, current }]) => ({ name, kind, start: current.start, end: current.end }))
  }

  /** Names of the files that contain these bytes. */
  filesWith(bytes: Uint8Array): readonly string[] {
    const includes = (content: Uint8Array): boolean => {
      for (let at = content.indexOf(bytes[0]!); at >= 0; at = content.indexOf(bytes[0]!, at + 1))
        if (bytes.every((byte, i) => content[at + i] === byte)) return true
      return false
    }
    const files = [...this.files].filter(([, { current }]) =>
      includes(current.read(current.start, current.end - current.start)),
    )
    return files.map(([name]) => name)
  }

  step(): boolean {
    this.operations++
    if (this.operations === this.fault?.at) {
      if (this.fault.kind === 'full') this.full = true
      else this.withoutPower = true
    }
    return !this.withoutPower
  }

  refusesGrowth(): boolean {
    if (this.full) this.harm.refusedWrites++
    return this.full
  }

  get freeBytes(): number {
    let bytes = this.capacityBytes
    for (const { current } of this.files.values()) bytes -= current.end - current.start
    return bytes
  }

  takeSyncFailure(): SeededRandom | undefined {
    if (this.syncFailures === 0) return undefined
    this.syncFailures--
    this.harm.failedSyncs++
    return this.scheduler.random(`failed sync of disk ${this.name} after ${this.operations}`)
  }

  takeReadFailure(): boolean {
    if (this.readFailures === 0) return false
    this.readFailures--
    this.harm.failedReads++
    return true
  }

  /** Where a write of `length` bytes to `offset` lands in a file of `fileBytes`. */
  placeOfWrite(offset: number, length: number, fileBytes: number, sectorBytes: number): number {
    const places = Math.floor((fileBytes - length) / sectorBytes) + 1
    if (this.misdirections === 0 || places < 2) return offset
    const drawn = this.random.below(places - 1) * sectorBytes
    this.misdirections--
    this.harm.misdirectedWrites++
    return drawn < offset ? drawn : drawn + sectorBytes
  }

  syncLatencyMs(): number {
    const { syncMsMin, syncMsMax, slowSyncEvery } = this.options
    const usual = syncMsMin + this.random.unit() * (syncMsMax - syncMsMin)
    const held = this.slowSyncMs > 0 ? this.random.unit() * this.slowSyncMs : 0
    return held + (slowSyncEvery > 0 && this.random.below(slowSyncEvery) === 0 ? usual * 10 : usual)
  }

  holdsSync(name: string, resume: () => void): boolean {
    if (this.hung?.files.test(name) !== true) return false
    this.hung.syncs.push(resume)
    return true
  }

  readLatencyMs(): number {
    return 0.05 + this.random.unit() * 0.2
  }

  droppedFrontGrainBytes(): number {
    return this.random.pick([1, 512, 4096])
  }

  note(value: number): void {
    this.scheduler.note(value)
  }
}

type OpenFile = SimulatedLogFile | SimulatedPageFile

class SimulatedDirectory implements Directory {
  readonly incarnation: Incarnation
  private readonly disk: SimulatedDisk
  private readonly files: Map<string, StoredFile>
  private readonly released: () => void
  private readonly openFiles = new Map<string, OpenFile>()
  private readonly calls = new OrderedCompletions()
  private closed = false

  constructor(disk: SimulatedDisk, incarnation: Incarnation, files: Map<string, StoredFile>, released: () => void) {
    this.disk = disk
    this.incarnation = incarnation
    this.files = files
    this.released = released
  }

  openLog(name: string, done: Completion<LogFile>): void {
    this.open<SimulatedLogFile>(
      name,
      'log',
      stored => new SimulatedLogFile(this.disk, this.incarnation, name, stored),
      done,
    )
  }

  openPages(name: string, done: Completion<PageFile>): void {
    this.open<SimulatedPageFile>(
      name,
      'pages',
      stored => new SimulatedPageFile(this.disk, this.incarnation, name, stored),
      done,
    )
  }

  list(done: Completion<readonly string[]>): void {
    this.later('list', () => {
      if (this.closed) return done({ ok: false, error: closedError(this.disk) })
      done({ ok: true, value: [...this.files.keys()].sort() })
    })
  }

  remove(name: string, done: Done): void {
    this.later('remove', () => {
      if (this.closed) return done(closedError(this.disk))
      if (this.openFiles.has(name)) return done(openWhenRemoved(name))
      this.files.delete(name)
      done(undefined)
    })
  }

  close(done: Done): void {
    if (this.closed) return this.later('close directory', () => done(closedError(this.disk)))
    this.closed = true
    let open = this.openFiles.size
    const oneClosed = (): void => {
      if (open-- > 0) return
      if (this.incarnation.alive) this.released()
      this.incarnation.soon('directory closed', () => done(undefined))
    }
    for (const file of this.openFiles.values()) file.close(oneClosed)
    oneClosed()
  }

  revoke(): void {
    for (const file of this.openFiles.values()) file.revoke()
  }

  private open<F extends OpenFile>(
    name: string,
    kind: FileKind,
    make: (stored: StoredFile) => F,
    done: Completion<F>,
  ): void {
    assertFileName(name)
    this.later(`open ${name}`, () => {
      if (this.closed) return done({ ok: false, error: closedError(this.disk) })
      if (this.openFiles.has(name)) {
        return done({ ok: false, error: alreadyOpen(name) })
      }
      const stored = this.files.get(name) ?? new StoredFile(kind)
      if (stored.kind !== kind) return done({ ok: false, error: wrongKind(name, stored.kind) })
      this.files.set(name, stored)
      const file = make(stored)
      this.openFiles.set(name, file)
      file.onClosed = () => this.openFiles.delete(name)
      done({ ok: true, value: file })
    })
  }

  private later(what: string, run: () => void): void {
    this.incarnation.after(this.disk.readLatencyMs(), what, this.calls.add(run))
  }
}

function closedError(disk: SimulatedDisk): HarmonyError {
  return new HarmonyError('CLOSED', `the directory on disk ${disk.name} was closed`)
}
