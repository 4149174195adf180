/**
 * The two kinds of file on a simulated disk, as one incarnation of its process has them open. A
 * sync covers everything written before the call. It becomes durable only when the process is told,
 * which is the worst case that the rules allow. Completions of one method keep the order of the
 * calls (PORT1).
 */
import { assert } from '../../../src/base/assert.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { OrderedCompletions } from '../../../src/base/ordered-completions.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { assertExtent, readOutsideLog } from '../../../src/base/storage-errors.ts'
import type { Completion, Done, LogFile, PageFile } from '../../../src/platform.ts'
import type { Incarnation } from '../incarnation.ts'
import type { StoredFile } from './stored-file.ts'

/** What the files need from their disk. */
export interface FileDeps {
  readonly synchronousReads: boolean
  /** Counts an operation (`SimulatedDisk.operations`). False if the power has failed. */
  step(): boolean
  /** Whether there is no space for a longer file. */
  refusesGrowth(): boolean
  /** How much all files together may still grow. */
  readonly freeBytes: number
  /** Decides what a sync that fails now leaves; undefined: it does not fail. */
  takeSyncFailure(): SeededRandom | undefined
  takeReadFailure(): boolean
  /** Differs from `offset` if the write is misdirected. */
  placeOfWrite(offset: number, length: number, fileBytes: number, sectorBytes: number): number
  syncLatencyMs(): number
  /** Whether the syncs of this file hang. If so, `resume` is called when that ends. */
  holdsSync(name: string, resume: () => void): boolean
  readLatencyMs(): number
  droppedFrontGrainBytes(): number
  note(value: number): void
}

/** Behavior that both kinds share. */
abstract class OpenFile {
  protected readonly stored: StoredFile
  onClosed: () => void = () => {}
  private readonly deps: FileDeps
  private readonly incarnation: Incarnation
  protected readonly name: string
  private readonly syncs = new OrderedCompletions()
  private readonly reads = new OrderedCompletions()
  private readonly idle: (() => void)[] = []
  private inFlight = 0
  private closed = false
  private revoked = false
  private death: HarmonyError | undefined

  constructor(deps: FileDeps, incarnation: Incarnation, name: string, stored: StoredFile) {
    this.deps = deps
    this.incarnation = incarnation
    this.name = name
    this.stored = stored
  }

  /** The file is still open, and its process is alive. */
  protected get owned(): boolean {
    return !this.closed && this.incarnation.alive
  }

  /**
   * Whether the process can still change the file. After a write that found no space, it cannot.
   * @param growing The change makes the file longer, by `bytes`.
   */
  protected writable(growing: boolean, bytes = 0): boolean {
    if (!this.owned || this.death !== undefined || !this.deps.step()) return false
    if (growing && this.lacksSpace(bytes)) {
      this.death = new HarmonyError(
        'QUOTA',
        `no space is left for ${this.name}: free some; a database that is open then continues by itself`,
      )
    }
    return this.death === undefined
  }

  protected lacksSpace(bytes: number): boolean {
    return this.deps.refusesGrowth() || bytes > this.deps.freeBytes
  }

  protected placeOfWrite(offset: number, length: number, sectorBytes: number): number {
    return this.deps.placeOfWrite(offset, length, this.stored.current.end, sectorBytes)
  }

  protected grain(): number {
    return this.deps.droppedFrontGrainBytes()
  }

  protected noteBytes(bytes: Uint8Array): void {
    this.deps.note(crc32c(bytes))
  }

  sync(done: Done): void {
    const refusal = this.refusal()
    if (refusal !== undefined) return this.later(this.syncs, 'refused sync', 0, () => done(refusal))
    const { position } = this.stored
    this.later(this.syncs, 'sync', this.deps.syncLatencyMs(), () => {
      if (this.revoked) return done(this.closedError())
      if (!this.deps.step()) return
      const failure = this.death === undefined ? this.deps.takeSyncFailure() : undefined
      if (failure !== undefined) {
        this.stored.syncFailed(position, failure)
        this.death = new HarmonyError('STORAGE_LOST', `a sync of ${this.name} failed: open the database again`)
      }
      if (this.death !== undefined) return done(this.death)
      this.stored.settle(position)
      if (this.deps.step()) done(undefined)
    })
  }

  protected readBytes(
    offset: number,
    length: number,
    outside: () => HarmonyError | undefined,
    done: Completion<Uint8Array>,
  ): void {
    const answer = (): void => {
      const error = this.refusal() ?? outside() ?? this.failure()
      if (error !== undefined) done({ ok: false, error })
      else done({ ok: true, value: this.stored.current.read(offset, length) })
    }
    if (this.deps.synchronousReads) return answer()
    const refusal = this.refusal() ?? outside() ?? this.failure()
    if (refusal !== undefined) {
      return this.later(this.reads, 'refused read', 0, () => done({ ok: false, error: refusal }))
    }
    // The content at the time of the call, without later writes.
    const value = this.stored.current.read(offset, length)
    this.later(this.reads, 'read', this.deps.readLatencyMs(), () => done({ ok: true, value }))
  }

  /** Another process has the file now. */
  revoke(): void {
    this.closed = this.revoked = true
  }

  close(done: Done): void {
    if (this.closed) return this.later(this.syncs, 'refused close', 0, () => done(this.closedError()))
    this.closed = true
    const finish = (): void => {
      this.onClosed()
      this.incarnation.soon(`${this.name} closed`, () => done(undefined))
    }
    if (this.inFlight === 0) finish()
    else this.idle.push(finish)
  }

  protected refusal(): HarmonyError | undefined {
    return this.closed ? this.closedError() : this.death
  }

  /** A read error of the device, if one was requested. */
  private failure(): HarmonyError | undefined {
    if (!this.deps.takeReadFailure()) return undefined
    return new HarmonyError('STORAGE_LOST', `a read of ${this.name} failed: open the database again`)
  }

  private closedError(): HarmonyError {
    return new HarmonyError('CLOSED', `the file ${this.name} was closed`)
  }

  private later(queue: OrderedCompletions, what: string, delayMs: number, finish: () => void): void {
    if (!this.incarnation.alive) return
    this.inFlight++
    const ready = queue.add(() => {
      finish()
      this.inFlight--
      if (this.inFlight === 0) for (const next of this.idle.splice(0)) next()
    })
    const start = (): void => void this.incarnation.after(delayMs, `${this.name} ${what}`, ready)
    if (what !== 'sync' || !this.deps.holdsSync(this.name, start)) start()
  }
}

export class SimulatedLogFile extends OpenFile implements LogFile {
  get start(): number {
    return this.stored.current.start
  }

  get end(): number {
    return this.stored.current.end
  }

  get isWritten(): boolean {
    return this.owned && this.refusal() === undefined
  }

  append(bytes: Uint8Array): void {
    const at = this.end
    if (this.writable(true, bytes.length)) this.stored.write(at, bytes)
    else if (this.owned) this.stored.current.extend(at + bytes.length)
    this.noteBytes(bytes)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>): void {
    this.readBytes(offset, length, () => readOutsideLog(this.name, this, offset, length), done)
  }

  truncate(end: number): void {
    assert(end >= this.start && end <= this.end, 'a log is cut between its start and its end')
    if (this.writable(false)) this.stored.cut(end)
  }

  dropFront(offset: number): void {
    assert(offset >= 0 && offset <= this.end, 'a log loses no more than it has')
    const grain = this.grain()
    const start = Math.max(this.start, Math.floor(offset / grain) * grain)
    if (start > this.start && this.writable(false)) this.stored.dropFront(start)
  }

  rewrite(offset: number): void {
    if (offset < this.end && this.writable(false)) this.stored.rewrite(Math.max(offset, this.start), this.end)
  }
}

export class SimulatedPageFile extends OpenFile implements PageFile {
  readonly sectorBytes = 512
  readonly extentBytesMax = 1024 * 1024
  /** Small, so that few keys make a tree of several levels. */
  readonly pageBytesPreferred = 1024

  get bytes(): number {
    return this.stored.current.end
  }

  write(offset: number, bytes: Uint8Array): void {
    assertExtent(this, offset, bytes.length)
    if (this.writable(offset + bytes.length > this.bytes, offset + bytes.length - this.bytes)) {
      this.stored.write(this.placeOfWrite(offset, bytes.length, this.sectorBytes), bytes)
    }
    this.noteBytes(bytes)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>): void {
    assertExtent(this, offset, length)
    this.readBytes(offset, length, () => undefined, done)
  }

  truncate(bytes: number): void {
    assert(bytes >= 0 && bytes % this.sectorBytes === 0, 'a page file is cut at a sector')
    if (bytes < this.bytes && this.writable(false)) this.stored.cut(bytes)
  }

  extend(bytes: number, goal: number, done: Done): void {
    const refusal = this.refusal()
    if (refusal !== undefined) return done(refusal)
    if (goal > this.bytes && this.lacksSpace(goal - this.bytes))
      return done(new HarmonyError('QUOTA', `no space is left to extend ${this.name}`))
    if (bytes > this.bytes && this.writable(false)) this.stored.write(this.bytes, new Uint8Array(bytes - this.bytes))
    done(undefined)
  }

  rewrite(offset: number, length: number): void {
    assertExtent(this, offset, length)
    if (this.writable(false)) this.stored.rewrite(offset, Math.min(offset + length, this.bytes))
  }
}
