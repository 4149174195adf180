/**
 * Makes a large write resumable, so that a photo on a slow connection need not start over whenever
 * the connection drops. The write's bytes are cut into *parts* of at most 64 KiB, which are
 * committed first, as ordinary rows. The write then travels *packed* (`packed.ts`): as a delta that
 * refers to those rows instead of repeating their bytes. It also deletes them. A retry finds the
 * parts that have arrived, even after a restart or under another leader. Other devices get them as
 * small entries.
 *
 *   planning --> sending --> committing
 *
 *   planning    The write is compared with the stored values and parts. If it is small once packed,
 *               or exceeds `freeBytes`, the upload ends, and the write leaves like any other.
 *   sending     The missing parts are committed, a window at a time.
 *   committing  The write itself has left its queue.
 *
 * The write waits in its session's queue, for the obstacle `upload` (`clients/write-queue.ts`).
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
import { timeoutError } from '../clients/write-errors.ts'
import type { QueuedWrite } from '../clients/write-queue.ts'
import type { WriteRequest, WriteResult } from '../clients/write-request.ts'
import type { WriteSessions } from '../clients/write-sessions.ts'
import { hiddenMs } from '../clients/writes.ts'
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

export interface UploadsDeps {
  readonly clock: Pick<Clock, 'now' | 'wall' | 'soon'>
  readonly engine: Pick<GroupEngine, 'read'>
  /** Waits until this replica has applied all earlier commits, as a linearizable read does. */
  barrier(timeoutMs: number, done: Done): void
  readonly sessions: WriteSessions
}

interface Sending {
  readonly plan: UploadPlan
  next: number
  done: number
  inflight: number
  window: number
}

interface Upload {
  readonly write: QueuedWrite
  stage: 'planning' | Sending | 'committing'
}

const plain = (ops: readonly WriteOp[]): WriteRequest => ({
  ops,
  checks: [],
  ranges: [],
  idempotencyKey: undefined,
  isBound: true,
  isWhole: true,
})
const deletes = (keys: readonly Uint8Array[]): WriteOp[] => keys.map(key => ({ type: 'delete', key }))

export class Uploads {
  private readonly deps: UploadsDeps & UploadPolicy
  private upload: Upload | undefined
  private sweepMs = 0

  constructor(deps: UploadsDeps & UploadPolicy) {
    this.deps = deps
  }

  get isIdle(): boolean {
    return this.upload === undefined
  }

  get progress(): Progress | undefined {
    const stage = this.upload?.stage
    return typeof stage === 'object' ? { done: stage.done, total: stage.plan.total } : undefined
  }

  /** Whether the write has to wait (PACK3). Starts its upload if it needs one, and none runs. */
  holds(write: QueuedWrite): boolean {
    const running = this.upload?.write
    if (running !== undefined && running.name?.session === write.name?.session && running.order <= write.order)
      return true
    if (!this.isLarge(write)) return false
    if (running === undefined) this.start(write)
    return true
  }

  /** Ends the write's upload, if it has one. */
  drop(write: QueuedWrite): void {
    if (this.upload?.write === write) this.end()
  }

  tick(): void {
    const nowMs = this.deps.clock.now()
    if (nowMs < this.sweepMs || !this.isIdle || !this.deps.sweeps()) return
    this.sweepMs = nowMs + sweepEveryMs
    this.deps.engine.read(listParts, stored => {
      if (stored.ok)
        this.discard(abandonedParts(stored.value, this.deps.clock.wall(), this.deps.isFull()).map(row => row.key))
    })
  }

  /** Fails the writes of this key that wait for an upload, with a timeout. */
  stop(key: Uint8Array, discardsParts: boolean): void {
    const hasKey = ({ ops }: QueuedWrite): boolean => ops.some(op => equalBytes(op.key, key))
    const { write, stage } = this.upload ?? {}
    if (discardsParts && typeof stage === 'object' && hasKey(write!)) this.discard(stage.plan.keys)
    for (const writes of this.deps.sessions.all) {
      const chosen = writes.queue.all.filter(one => writes.queue.obstacleOf(one) === 'upload' && hasKey(one))
      writes.failEach(chosen, ({ everSent }) => timeoutError(everSent))
    }
  }

  /** The peer has dropped its log and data, and the parts with them. */
  restart(): void {
    if (this.upload !== undefined && this.upload.stage !== 'committing') this.goWhole(this.upload)
  }

  private isLarge({ bytes }: QueuedWrite): boolean {
    return bytes > stagedBytesMin && this.deps.isUseful()
  }

  /** Later, because the queue is still deciding about the write. */
  private start(write: QueuedWrite): void {
    const upload: Upload = { write, stage: 'planning' }
    this.upload = upload
    this.deps.clock.soon(() => this.compare(upload))
  }

  /** The oldest large write of any session is next. */
  private end(): void {
    const { clock, sessions, onProgress } = this.deps
    const wasSending = typeof this.upload?.stage === 'object'
    this.upload = undefined
    if (wasSending) onProgress()
    clock.soon(() => {
      const oldestOf = ({ queue }: (typeof sessions.all)[number]): number =>
        queue.all.find(({ obstacle }) => obstacle === 'upload')?.order ?? Number.MAX_SAFE_INTEGER
      for (const { queue } of sessions.all.toSorted((a, b) => oldestOf(a) - oldestOf(b))) queue.resume('upload')
    })
  }

  private compare(upload: Upload): void {
    const { write } = upload
    const keys = longPuts([write]).map(({ key }) => key)
    readValues(this.deps.engine, keys, former => {
      if (this.upload !== upload) return
      const parts = newParts(
        write.ops,
        former.filter(value => value !== undefined),
      )
      if (parts.length === 0) return this.goWhole(upload)
      // Parts of an earlier attempt may be in the log, and not applied yet.
      this.deps.barrier(partTimeoutMs, error =>
        error === undefined ? this.plan(upload, parts) : this.fail(upload, error),
      )
    })
  }

  private plan(upload: Upload, parts: readonly Part[]): void {
    const { engine, clock, freeBytes } = this.deps
    engine.read(listParts, stored => {
      if (!stored.ok) return this.fail(upload, stored.error)
      if (this.upload !== upload) return
      const plan = planUpload(parts, stored.value, clock.wall())
      // The leader refuses a whole write at once, instead of after most of its parts.
      if (upload.write.bytes - plan.storedBytes > (freeBytes() ?? Number.POSITIVE_INFINITY)) return this.goWhole(upload)
      upload.stage = { plan, next: 0, done: plan.storedBytes, inflight: 0, window: 2 * windowBytes.min }
      this.send(upload, upload.stage)
    })
  }

  private send(upload: Upload, sending: Sending): void {
    const { deps } = this
    const { missing, total } = sending.plan
    const sentMs = deps.clock.now()
    this.prolong(hiddenMs(total))
    deps.onProgress()
    // A progress listener may have stopped the upload.
    if (this.upload !== upload) return
    if (sending.done === total) return this.commit(upload, sending.plan)
    while (sending.inflight < sending.window && sending.next < missing.length) {
      const part = missing[sending.next++]!
      const { length } = part.value
      sending.inflight += length
      this.submit([{ type: 'put', ...part }], partTimeoutMs, result => {
        if (this.upload !== upload) return
        if ('error' in result) return this.fail(upload, result.error)
        const window = sending.window + (deps.clock.now() - sentMs < delayMsMax ? length : -length / 2)
        sending.window = Math.max(windowBytes.min, Math.min(windowBytes.max, window))
        sending.inflight -= length
        sending.done += length
        this.send(upload, sending)
      })
    }
  }

  /** The next upload waits for the answer, because it may be a delta of this write. */
  private commit(upload: Upload, { keys }: UploadPlan): void {
    const { write } = upload
    upload.stage = 'committing'
    write.ops = [...write.ops, ...deletes(keys)]
    write.isWhole = true
    this.deps.sessions.resume('upload')
    // An earlier write has come back meanwhile, and may wait for long.
    if (write.obstacle === 'upload') this.drop(write)
  }

  private fail(upload: Upload, cause: HarmonyError): void {
    if (this.upload !== upload) return
    const { write, stage } = upload
    const { code, message, retryable } = cause
    // WRITE8. The write outlasts an outage without its parts, which are not needed (PACK2).
    const isOutage = code === 'NO_QUORUM' || code === 'TIMEOUT' || code === 'COMMIT_UNKNOWN'
    if (isOutage && write.deadlineMs === Infinity) return this.goWhole(upload)
    // Half an upload would keep the room full.
    if (code === 'QUOTA' && typeof stage === 'object') this.discard(stage.plan.keys)
    // Only the outcome of a part is unknown. The write itself has not left.
    const error =
      code === 'COMMIT_UNKNOWN' || code === 'TIMEOUT'
        ? timeoutError(write.everSent)
        : new HarmonyError(code, message, { maybeCommitted: write.everSent, retryable })
    this.deps.sessions.for(write.name).failEach([write], () => error)
  }

  private discard(keys: readonly Uint8Array[]): void {
    // The next sweep tries again.
    if (keys.length > 0) this.submit(deletes(keys), sweepEveryMs, () => {})
  }

  private submit(ops: readonly WriteOp[], timeoutMs: number, done: (result: WriteResult) => void): void {
    this.deps.sessions.own.submit(plain(ops), timeoutMs, done)
  }

  private prolong(extraMs: number): void {
    for (const writes of this.deps.sessions.all) writes.prolong(extraMs)
  }

  private goWhole({ write }: Upload): void {
    write.isWhole = true
    this.prolong(0)
    this.end()
  }
}
