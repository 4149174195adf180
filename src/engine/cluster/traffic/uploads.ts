/**
 * Makes a large write resumable, so that a photo on a slow connection need not start over whenever
 * the connection drops. The write's bytes are cut into *parts* of at most 64 KiB, which are
 * committed first, as ordinary rows. The write then travels *packed* (`packed.ts`): as a delta that
 * refers to those rows instead of repeating their bytes. It also deletes them. A retry finds the
 * parts that have arrived, even after a restart or under another leader. Other devices get them as
 * small entries.
 *
 *   waiting --> planning --> sending --> committing
 *
 *   waiting     An earlier upload runs.
 *   planning    The write is compared with the stored values and parts. If it is small once packed,
 *               or exceeds `freeBytes`, it leaves here, and is submitted like any other.
 *   sending     The missing parts are committed, a window at a time.
 *   committing  The write itself has been submitted.
 *
 * PACK2  Parts only save traffic. The write is whole in the log, and needs none of them.
 * PACK3  One upload runs at a time, and later writes of its session wait behind it.
 */
import { equalBytes } from '../../../base/bytes.ts'
import { type Part, stagedBytesMin } from '../../../base/compression/parts.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Clock, Done } from '../../../platform.ts'
import { listParts, type Progress } from '../../raft-group/part-rows.ts'
import type { WriteOp } from '../../raft-group/state-machine/command.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import {
  backlogError,
  bytesOf,
  hiddenMs,
  queuedBytesMax,
  strictTimeoutMsMax,
  timeoutError,
  type WriteRequest,
  type WriteResult,
} from '../clients/writes.ts'
import { longPuts, readValues } from './bases.ts'
import { abandonedParts, newParts, planUpload, type UploadPlan } from './upload-plan.ts'

/** The window adapts to the link, so that a read waits about this long behind an upload. */
const delayMsMax = 1000
const windowBytes = { min: 64 * 1024, max: 4 * 1024 * 1024 }
const partTimeoutMs = 120_000
const sweepEveryMs = 10_000

export interface UploadPolicy {
  /** Whether some link is slow enough for parts, and none would carry the write twice. */
  isUseful(): boolean
  /**
   * How much the data may still grow on the witness, the server that stores the room's log and
   * limits its size. Undefined without a limit.
   */
  freeBytes(): number | undefined
  /** The witness has no space left for the room. */
  isFull(): boolean
  /** Whether this peer deletes the parts of abandoned uploads. The leader of a room does. */
  sweeps(): boolean
  onProgress(): void
}

export interface UploadsDeps extends UploadPolicy {
  readonly clock: Pick<Clock, 'now' | 'wall'>
  readonly engine: Pick<GroupEngine, 'read'>
  /** Waits until this replica has applied all earlier commits, as a linearizable read does. */
  barrier(timeoutMs: number, done: Done): void
  submit(request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void
}

interface Sending {
  readonly plan: UploadPlan
  next: number
  done: number
  inflight: number
  window: number
}

interface Held {
  readonly request: WriteRequest
  readonly bytes: number
  timeoutMs: number
  readonly done: (result: WriteResult) => void
  deadlineMs: number
  stage: 'waiting' | 'planning' | Sending | 'committing'
}

const plain = (ops: readonly WriteOp[]): WriteRequest => ({
  ops,
  checks: [],
  ranges: [],
  idempotencyKey: undefined,
  isBound: true,
})
const deletes = (keys: readonly Uint8Array[]): WriteOp[] => keys.map(key => ({ type: 'delete', key }))
const mayBeCommitted = ({ request }: Held): boolean => request.name?.isRepeated === true

export class Uploads {
  private readonly deps: UploadsDeps
  /** The held writes, in order. Only the first one is past `waiting`. */
  private readonly held = new Set<Held>()
  private heldBytes = 0
  private sweepMs = 0

  constructor(deps: UploadsDeps) {
    this.deps = deps
  }

  get isIdle(): boolean {
    return this.held.size === 0
  }

  get progress(): Progress | undefined {
    const [first] = this.held
    return typeof first?.stage === 'object' ? { done: first.stage.done, total: first.stage.plan.total } : undefined
  }

  write(request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void {
    const bytes = bytesOf(request)
    // A step of two-phase commit is never held: other spaces wait for it with their keys locked.
    if (request.phase !== undefined || !(this.isLarge(bytes) || this.holds(request)))
      return this.deps.submit(request, timeoutMs, done)
    if (this.heldBytes + bytes > queuedBytesMax && timeoutMs !== Infinity)
      return done({ error: backlogError(this.held.size, this.heldBytes) })
    this.held.add({ request, bytes, timeoutMs, done, deadlineMs: this.deps.clock.now() + timeoutMs, stage: 'waiting' })
    this.heldBytes += bytes
    this.advance()
  }

  tick(): void {
    const nowMs = this.deps.clock.now()
    if (!this.isIdle) this.failAll(timeoutError, held => held.deadlineMs <= nowMs)
    if (nowMs < this.sweepMs || !this.isIdle || !this.deps.sweeps()) return
    this.sweepMs = nowMs + sweepEveryMs
    this.deps.engine.read(listParts, stored => {
      if (stored.ok)
        this.discard(abandonedParts(stored.value, this.deps.clock.wall(), this.deps.isFull()).map(row => row.key))
    })
  }

  failAll(why: (maybeCommitted: boolean) => HarmonyError, isChosen = (_: Held) => true): void {
    const failed = [...this.held].filter(held => held.stage !== 'committing' && isChosen(held))
    for (const held of failed) this.remove(held)
    for (const held of failed) held.done({ error: why(mayBeCommitted(held)) })
    this.advance()
  }

  /** See `Writes.limitWaits`. */
  limitWaits(untilMs: number): void {
    for (const held of this.held)
      if (held.timeoutMs === Infinity) Object.assign(held, { timeoutMs: strictTimeoutMsMax, deadlineMs: untilMs })
  }

  /** Fails the held writes of this key with a timeout, unless they are already committing. */
  stop(key: Uint8Array, discardsParts: boolean): void {
    const chosen = [...this.held].filter(({ request }) => request.ops.some(op => equalBytes(op.key, key)))
    for (const { stage } of chosen) if (discardsParts && typeof stage === 'object') this.discard(stage.plan.keys)
    this.failAll(timeoutError, held => chosen.includes(held))
  }

  /**
   * Called when the peer drops its log and data, for example to join another cluster. Passes the
   * held writes to `Writes`, which decides which ones go on.
   */
  releaseAll(): void {
    for (const held of this.held) if (held.stage !== 'committing') this.release(held)
  }

  private isLarge(bytes: number): boolean {
    return bytes > stagedBytesMin && this.deps.isUseful()
  }

  private holds({ name }: WriteRequest): boolean {
    if (!this.isIdle) for (const { request } of this.held) if (request.name?.session === name?.session) return true
    return false
  }

  private advance(): void {
    for (const held of this.held) {
      if (held.stage !== 'waiting') return
      if (this.isLarge(held.bytes)) return this.compare(held)
      this.release(held)
    }
  }

  private compare(held: Held): void {
    held.stage = 'planning'
    const keys = longPuts([held.request]).map(({ key }) => key)
    readValues(this.deps.engine, keys, former => {
      if (!this.held.has(held)) return
      const parts = newParts(
        held.request.ops,
        former.filter(value => value !== undefined),
      )
      if (parts.length === 0) return this.goWhole(held)
      // Parts of an earlier attempt may be in the log, and not applied yet.
      this.deps.barrier(partTimeoutMs, error => (error === undefined ? this.plan(held, parts) : this.fail(held, error)))
    })
  }

  private plan(held: Held, parts: readonly Part[]): void {
    const { engine, clock, freeBytes } = this.deps
    engine.read(listParts, stored => {
      if (!stored.ok) return this.fail(held, stored.error)
      if (!this.held.has(held)) return
      const plan = planUpload(parts, stored.value, clock.wall())
      // The leader refuses a whole write at once, instead of after most of its parts.
      if (held.bytes - plan.storedBytes > (freeBytes() ?? Number.POSITIVE_INFINITY)) return this.goWhole(held)
      held.stage = { plan, next: 0, done: plan.storedBytes, inflight: 0, window: 2 * windowBytes.min }
      this.send(held, held.stage)
    })
  }

  private send(held: Held, sending: Sending): void {
    const { deps } = this
    const { missing, total } = sending.plan
    const sentMs = deps.clock.now()
    for (const each of this.held)
      if (each.timeoutMs > strictTimeoutMsMax) each.deadlineMs = sentMs + each.timeoutMs + hiddenMs(total)
    deps.onProgress()
    // A progress listener may have stopped the upload.
    if (!this.held.has(held)) return
    if (sending.done === total) return this.commit(held, sending.plan)
    while (sending.inflight < sending.window && sending.next < missing.length) {
      const part = missing[sending.next++]!
      const { length } = part.value
      sending.inflight += length
      deps.submit(plain([{ type: 'put', ...part }]), partTimeoutMs, result => {
        if (!this.held.has(held)) return
        if ('error' in result) return this.fail(held, result.error)
        const window = sending.window + (deps.clock.now() - sentMs < delayMsMax ? length : -length / 2)
        sending.window = Math.max(windowBytes.min, Math.min(windowBytes.max, window))
        sending.inflight -= length
        sending.done += length
        this.send(held, sending)
      })
    }
  }

  /** The next upload waits for the answer, because it may be a delta of this write. */
  private commit(held: Held, { keys }: UploadPlan): void {
    const { request } = held
    held.stage = 'committing'
    this.deps.submit({ ...request, ops: [...request.ops, ...deletes(keys)] }, this.leftMs(held), result => {
      this.remove(held)
      held.done(result)
      this.advance()
    })
  }

  private fail(held: Held, cause: HarmonyError): void {
    const { code, message, retryable } = cause
    // WRITE8. Only `Writes` can keep a write through an outage, and parts are not needed (PACK2).
    const isOutage = code === 'NO_QUORUM' || code === 'TIMEOUT' || code === 'COMMIT_UNKNOWN'
    if (isOutage && held.timeoutMs === Infinity && this.held.has(held)) return this.goWhole(held)
    // Half an upload would keep the room full.
    if (code === 'QUOTA' && typeof held.stage === 'object') this.discard(held.stage.plan.keys)
    // Only the outcome of a part is unknown. The write itself has not been submitted.
    const why = (maybeCommitted: boolean): HarmonyError =>
      code === 'COMMIT_UNKNOWN' || code === 'TIMEOUT'
        ? timeoutError(maybeCommitted)
        : new HarmonyError(code, message, { maybeCommitted, retryable })
    this.failAll(why, each => each === held)
  }

  private discard(keys: readonly Uint8Array[]): void {
    // The next sweep tries again.
    if (keys.length > 0) this.deps.submit(plain(deletes(keys)), sweepEveryMs, () => {})
  }

  private goWhole(held: Held): void {
    this.release(held)
    this.advance()
  }

  private release(held: Held): void {
    this.remove(held)
    this.deps.submit(held.request, this.leftMs(held), held.done)
  }

  private leftMs({ timeoutMs, deadlineMs }: Held): number {
    return timeoutMs > strictTimeoutMsMax ? timeoutMs : Math.max(1, deadlineMs - this.deps.clock.now())
  }

  private remove(held: Held): void {
    this.held.delete(held)
    this.heldBytes -= held.bytes
    if (typeof held.stage === 'object') this.deps.onProgress()
  }
}
