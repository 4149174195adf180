/**
 * The writes of one session that are not with the leader. A write keeps its place here from its
 * call until it is sent, and returns to that place if it is refused without an effect:
 *
 *   waiting(obstacle) --> sent --> answered
 *         ^                 |
 *         +---- refused ----+
 *
 *   obstacle   the write waits                               its owner
 *   staging    while the data are copied for a merge         the write's guard
 *   import     while an import replaces the data             the write's guard
 *   upload     for its parts, or those of an earlier write   `traffic/uploads.ts`
 *   prepared   for a transaction that a user has prepared    the replica (WRITE9)
 *   lock       for the decision of a two-phase commit        `writes.ts` (WRITE3)
 *   order      for other ordered writes                      this file
 *   window     for the session, or for room in its window    `writes.ts` (WRITE1)
 *
 * An owner says whether a write meets its obstacle, and calls `resume` when that may have ended.
 *
 * QUEUE1  An ordered write waits behind the earlier ordered ones. Any other write waits only for
 *         its own obstacle, so the steps of imports, merges and two-phase commit pass.
 * QUEUE2  A refused ordered write takes the later ones that have not left back with it.
 * QUEUE3  It is sent again only when all later ones that had left are answered, and none has
 *         committed. Otherwise it ends as `overtaken`, because it could overwrite such a write.
 * QUEUE4  A client that chooses its serials gets a refused write back in place of a repetition,
 *         with the ordered writes behind it (WRITE5). So do those that were still on their way,
 *         which would overtake all of these. Their floor shows that the client did not know yet.
 * WRITE9  An ordered write without a time limit is not sent while this replica has a prepared
 *         transaction's lock on its keys. So it causes no traffic, and takes no place in the
 *         window, through which the decision may have to pass.
 */
import { assert } from '../../../base/assert.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { Write } from '../../raft-group/state-machine/command.ts'
import { backlogError, behindPreparedError, busyError, timeoutError } from './write-errors.ts'
import type { WriteName, WriteRequest, WriteResult } from './write-request.ts'

export const queuedBytesMax = 64 * 1024 * 1024

/** The obstacles that belong to the layer above: the copy for a merge, and an import. */
export type GuardedObstacle = 'staging' | 'import'

export type Obstacle = GuardedObstacle | 'upload' | 'prepared' | 'lock' | 'order' | 'window'

/** A command that was sent. */
export interface Sent {
  readonly atMs: number
  readonly writes: readonly QueuedWrite[]
}

/**
 * The one record of a write, from its call to its answer. Commands carry it as their `Write`. One
 * may still refer to it after a refusal, so the repetition gets a new record.
 */
export interface QueuedWrite extends Write {
  /** As it was called. The next four fields say how it is sent. */
  readonly request: WriteRequest
  serial: number
  ops: Write['ops']
  checks: Write['checks']
  idempotencyKey: Write['idempotencyKey']
  isWhole: boolean
  readonly isOrdered: boolean
  readonly isUrgent: boolean
  readonly name: WriteName | undefined
  /** Only a write of the app has one. */
  readonly guard: WriteGuard | undefined
  /** `admitted`: from the moment at which it meets no obstacle, until it ends or waits again. */
  admission: 'new' | 'admitted' | 'withdrawn'
  /** Rises with each call, in whichever session. */
  readonly order: number
  readonly bytes: number
  readonly timeoutMs: number
  deadlineMs: number
  done: (result: WriteResult) => void
  /** Undefined while the write is not in the queue. */
  obstacle: Obstacle | undefined
  /** The state machine has refused it without an effect, which has used up its serial. */
  readonly wasRefused: boolean
  /** The latest command with this write; undefined while it waits to be sent. */
  sent: Sent | undefined
  /** Sent at least once. After that, a missing answer does not prove that the write failed. */
  everSent: boolean
  /**
   * It may have been executed without its session seeing it: by way of an earlier process, or in
   * entries that a snapshot has skipped.
   */
  mayBeMissed: boolean
  /** The number of copies that were sent and not returned by a leader. Each may be executed. */
  copies: number
}

/** Connects the writes of the app with the owners of the guarded obstacles. Writes share it. */
export interface WriteGuard {
  readonly isStaging: boolean
  obstacleTo(write: QueuedWrite): GuardedObstacle | undefined
  /** Calls `resume` when the obstacle may have ended, once however often it is passed. */
  whenOver(obstacle: GuardedObstacle, resume: () => void): void
  /** Sets the checks and the key with which the write is sent, or returns why it has to fail. */
  admit(write: QueuedWrite): HarmonyError | undefined
  /** A write that it has admitted has its answer, or waits again. */
  withdraw(): void
  lateError(obstacle: GuardedObstacle): HarmonyError
}

export interface ObstacleOwners {
  /** Whether the write has to wait for an upload. Asking may start its own. */
  awaitsUpload(write: QueuedWrite): boolean
  /** The write has its answer, or waits for something else than an upload or the window. */
  onWithdrawn(write: QueuedWrite): void
  /** The prepared transaction whose lock the write would meet on this replica. */
  holderOf(write: Write): string | undefined
  /** A write has begun to wait for more than the window. */
  onHeld(): void
  /** Why the peer takes no such write now. That may have changed while the write waited. */
  refusal(write: QueuedWrite): HarmonyError | undefined
}

export interface WriteQueueDeps {
  readonly owners: ObstacleOwners
  /** Whether an ordered write of a later call has left, and has no answer. */
  isLaterUnderWay(order: number): boolean
  /** Writes have come to the window after a wait. */
  onReady(): void
}

type Ending = readonly [QueuedWrite, WriteResult]

const handedBack: WriteResult = { outcome: { type: 'outdated' } }

export class WriteQueue {
  private readonly deps: WriteQueueDeps
  /** The writes that wait only for the window, in the order in which they leave. */
  ready: QueuedWrite[] = []
  readyBytes = 0
  /** The other ordered ones, by `order`. Only the obstacle of the first one counts. */
  private ordered: QueuedWrite[] = []
  private readonly unordered = new Set<QueuedWrite>()
  private heldBytes = 0
  /** The `order` of the latest ordered write that may have committed. */
  private committed = 0
  /** The serial of the refused write that a client has got back last (QUEUE4). */
  handedBackAt = -1
  private readonly resuming = { staging: () => this.resume('staging'), import: () => this.resume('import') }

  constructor(deps: WriteQueueDeps) {
    this.deps = deps
  }

  get size(): number {
    return this.ready.length + this.ordered.length + this.unordered.size
  }

  get bytes(): number {
    return this.readyBytes + this.heldBytes
  }

  get all(): QueuedWrite[] {
    return [...this.ready, ...this.ordered, ...this.unordered]
  }

  /** No write needs a tick: all wait without a time limit, and for more than the window. */
  get isIdle(): boolean {
    if (this.ready.length > 0) return false
    return this.size === 0 || this.all.every(({ deadlineMs }) => deadlineMs === Infinity)
  }

  /** What the write waits for in the end, which may be the obstacle of an earlier one. */
  obstacleOf({ obstacle, isOrdered }: QueuedWrite): Obstacle | undefined {
    return isOrdered && obstacle !== undefined && obstacle !== 'window' ? this.ordered[0]?.obstacle : obstacle
  }

  /** Takes a new write, or answers it at once. */
  add(write: QueuedWrite): void {
    const { name } = write
    if (name !== undefined && name.floor <= this.handedBackAt && write.isOrdered && !name.isRepeated)
      return this.end(write, handedBack)
    const obstacle = write.isOrdered && this.ordered.length > 0 ? 'order' : this.obstacleTo(write)
    // A write that passes the held ones may be a step that ends their wait.
    const ahead = obstacle === undefined && !write.isOrdered ? this.readyBytes : this.bytes
    if (ahead + write.bytes > queuedBytesMax && write.timeoutMs !== Infinity)
      return this.end(write, { error: backlogError(this.size, this.bytes) })
    const result = obstacle === undefined ? this.admit(write) : this.hold(write, obstacle)
    if (result !== undefined) this.end(write, result)
  }

  /** Puts a refused write back in its place (QUEUE2). */
  refuse(write: QueuedWrite, obstacle: Obstacle): void {
    if (write.isOrdered) {
      const later = this.ready.filter(({ isOrdered, order }) => isOrdered && order > write.order)
      this.remove(later)
      for (const one of later) {
        this.withdraw(one)
        this.heldBytes += one.bytes
        one.obstacle = 'order'
      }
      if (later.length > 0) this.ordered = [...later, ...this.ordered].sort(byOrder)
    }
    this.hold(write, obstacle)
  }

  /** Removes the first writes of `ready`, which go into the window. */
  take(count: number): QueuedWrite[] {
    const taken = this.ready.splice(0, count)
    for (const write of taken) {
      this.readyBytes -= write.bytes
      write.obstacle = undefined
    }
    return taken
  }

  /** In one pass, because the queue may be very long. It skips the writes that are sent. */
  remove(writes: readonly QueuedWrite[]): void {
    const { size } = this
    let count = 0
    for (const write of writes) {
      if (write.obstacle === undefined) continue
      if (write.obstacle === 'window') this.readyBytes -= write.bytes
      else this.heldBytes -= write.bytes
      write.obstacle = undefined
      this.unordered.delete(write)
      count++
    }
    if (this.size === size - count) return
    this.ready = this.ready.filter(isQueued)
    const [first] = this.ordered
    this.ordered = this.ordered.filter(isQueued)
    // The obstacle of the next one may have ended long ago.
    if (this.ordered[0] !== undefined && this.ordered[0] !== first) this.ordered[0].obstacle = 'order'
  }

  /** Answers a write that is in no list any more. */
  end(write: QueuedWrite, result: WriteResult): void {
    const mayHaveCommitted = 'error' in result ? result.error.maybeCommitted : result.outcome.type === 'committed'
    if (write.isOrdered && write.everSent && mayHaveCommitted) this.committed = Math.max(this.committed, write.order)
    this.withdraw(write)
    const { done } = write
    write.done = answeredTwice
    done(result)
  }

  withdraw(write: QueuedWrite): void {
    if (write.admission === 'admitted') {
      write.admission = 'withdrawn'
      write.guard?.withdraw()
    }
    this.deps.owners.onWithdrawn(write)
  }

  /** Looks again at the writes that wait for this obstacle. */
  resume(obstacle: Obstacle): void {
    if (this.ordered.length + this.unordered.size === 0) return
    const isDue = (write: QueuedWrite): boolean => write.obstacle === obstacle
    const [first] = this.ordered
    if (first !== undefined && isDue(first)) first.obstacle = 'order'
    // No other write waits for these two.
    this.advance(obstacle === 'prepared' || obstacle === 'order' ? [] : [...this.unordered].filter(isDue))
  }

  /** Looks again at one write that waits. */
  lookAt(write: QueuedWrite): void {
    if (write.isOrdered) write.obstacle = 'order'
    this.advance(write.isOrdered ? [] : [write])
  }

  /** The error of a write whose time is over. */
  lateError(write: QueuedWrite): HarmonyError {
    const obstacle = this.obstacleOf(write)
    if (isGuarded(obstacle) && write.guard !== undefined) return write.guard.lateError(obstacle)
    if (obstacle === 'prepared') return behindPreparedError(write.everSent)
    return obstacle === 'lock' && !write.everSent ? busyError() : timeoutError(write.everSent)
  }

  /** Callers get their answers last, because they may add writes. */
  private advance(unordered: readonly QueuedWrite[]): void {
    const before = this.ready.length
    const endings = this.advanceOrdered()
    for (const write of unordered) {
      if (!this.isFree(write)) continue
      this.unordered.delete(write)
      this.release(write, endings)
    }
    if (this.ready.length > before) {
      if (unordered.length > 0) this.ready = this.ready.concat(this.ready.splice(before).sort(byOrder))
      this.deps.onReady()
    }
    for (const [write, result] of endings) this.end(write, result)
  }

  private advanceOrdered(): Ending[] {
    const endings: Ending[] = []
    let [count, isHandingBack] = [0, false]
    for (const write of this.ordered) {
      if (write.wasRefused && write.order < this.committed)
        endings.push([this.unheld(write), { outcome: { type: 'overtaken' } }])
      else if (isHandingBack && !write.everSent) endings.push([this.unheld(write), handedBack])
      else if (count === 0 && write.obstacle !== 'order') break
      else if (!this.isFree(write)) break
      else {
        if (!isHandingBack && isForClient(write)) {
          isHandingBack = true
          this.handedBackAt = write.name!.serial
        }
        this.release(write, endings)
      }
      count++
    }
    if (count > 0) this.ordered.splice(0, count)
    return endings
  }

  /** Otherwise the write waits on, for the obstacle that it meets now. */
  private isFree(write: QueuedWrite): boolean {
    const mustWait = write.wasRefused && write.isOrdered && this.deps.isLaterUnderWay(write.order)
    const obstacle = mustWait ? 'order' : this.obstacleTo(write)
    if (obstacle !== undefined) this.wait(write, obstacle)
    return obstacle === undefined
  }

  private obstacleTo(write: QueuedWrite): Obstacle | undefined {
    const guarded = write.guard?.obstacleTo(write)
    // A repeated write may have been executed before the import, and only the log can tell.
    if (guarded === 'staging' || (guarded === 'import' && !write.everSent)) return guarded
    if (!write.isWhole && this.deps.owners.awaitsUpload(write)) return 'upload'
    return write.isOrdered && this.holderOf(write) !== undefined ? 'prepared' : undefined
  }

  /** WRITE9. A repeated write may have been executed before the lock was taken. */
  private holderOf(write: QueuedWrite): string | undefined {
    return write.deadlineMs === Infinity && !write.everSent ? this.deps.owners.holderOf(write) : undefined
  }

  private hold(write: QueuedWrite, obstacle: Obstacle): undefined {
    const { ordered } = this
    this.heldBytes += write.bytes
    if (!write.isOrdered) this.unordered.add(write)
    else
      ordered.splice(
        partitionPoint(ordered, ({ order }) => order < write.order),
        0,
        write,
      )
    this.wait(write, obstacle)
    this.deps.owners.onHeld()
  }

  private wait(write: QueuedWrite, obstacle: Obstacle): void {
    write.obstacle = obstacle
    if (obstacle !== 'upload') this.deps.owners.onWithdrawn(write)
    if (isGuarded(obstacle)) write.guard!.whenOver(obstacle, this.resuming[obstacle])
  }

  /** The caller takes it out of its list. */
  private unheld(write: QueuedWrite): QueuedWrite {
    this.heldBytes -= write.bytes
    write.obstacle = undefined
    return write
  }

  private release(write: QueuedWrite, endings: Ending[]): void {
    const error = this.deps.owners.refusal(this.unheld(write))
    const result = error ? { error } : isForClient(write) ? handedBack : this.admit(write)
    if (result !== undefined) endings.push([write, result])
  }

  /** Returns the write's answer if it cannot go to the window. */
  private admit(write: QueuedWrite): WriteResult | undefined {
    // A transaction runs again instead of waiting, so that its caller can still abort it.
    const by = write.isOrdered ? undefined : this.holderOf(write)
    if (by !== undefined) return { outcome: { type: 'held', by } }
    const error = write.guard?.admit(write)
    if (error !== undefined) return { error }
    write.admission = 'admitted'
    write.isWhole = true
    write.obstacle = 'window'
    this.ready.push(write)
    this.readyBytes += write.bytes
    return undefined
  }
}

const answeredTwice = (): void => assert(false, 'a write gets one answer (WRITE2)')

const byOrder = (a: QueuedWrite, b: QueuedWrite): number => a.order - b.order

const isQueued = ({ obstacle }: QueuedWrite): boolean => obstacle !== undefined

const isGuarded = (obstacle: Obstacle | undefined): obstacle is GuardedObstacle =>
  obstacle === 'staging' || obstacle === 'import'

/** QUEUE4 */
const isForClient = ({ wasRefused, name }: QueuedWrite): boolean => wasRefused && name !== undefined
