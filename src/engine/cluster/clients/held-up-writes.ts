/**
 * Makes a write without a time limit wait for a transaction that a user has prepared. Such a
 * transaction may lock its keys for hours, and the state machine refuses their writes as `held`.
 *
 * The write waits here, in front of `writes.ts`, for two reasons. It causes no traffic, because
 * this replica sees the decision. And it takes no place in the window of its session, through which
 * that decision may have to pass.
 *
 * WRITE9  An ordered write without a time limit is not sent while this replica has a prepared
 *         transaction's lock on its keys. The later ordered writes of its session wait behind it.
 *         If it was sent before the lock was known here, it comes back to its place among them.
 *         A tab's new holder sends the writes that it inherits at once, so those of other keys may
 *         then go first.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { Clock } from '../../../platform.ts'
import type { SessionId } from '../../raft-group/state-machine/command.ts'
import type { WriteRequest, WriteResult } from './writes.ts'

type Done = (result: WriteResult) => void

interface HeldUp {
  readonly request: WriteRequest
  /** Rises with each call. */
  readonly order: number
  readonly done: Done
  deadlineMs: number
  /** The transaction for which the state machine has refused it. That has used up its serial. */
  refusedBy: string | undefined
}

export interface HeldUpWritesDeps {
  readonly clock: Pick<Clock, 'now' | 'soon'>
  /** The prepared transaction whose lock the write would meet on this replica. */
  holderOf(request: WriteRequest): string | undefined
  submit(request: WriteRequest, timeoutMs: number, done: Done): void
}

/** By way of an earlier process, which its client had sent it to. */
const mayBeExecuted = ({ request, refusedBy }: HeldUp): boolean =>
  refusedBy === undefined && request.name?.isRepeated === true

export class HeldUpWrites {
  private readonly deps: HeldUpWritesDeps
  /** In order, for each session. Undefined stands for the session of this process. */
  private readonly queues = new Map<SessionId | undefined, HeldUp[]>()
  private lastOrder = 0

  constructor(deps: HeldUpWritesDeps) {
    this.deps = deps
  }

  /** No write here has a deadline, for which the peer would have to keep ticking. */
  get isIdle(): boolean {
    return [...this.queues.values()].every(queue => queue.every(({ deadlineMs }) => deadlineMs === Infinity))
  }

  submit(request: WriteRequest, timeoutMs: number, done: Done): void {
    const { deps } = this
    const queue = request.isOrdered && this.queues.size > 0 ? this.queues.get(request.name?.session) : undefined
    if (queue === undefined && timeoutMs !== Infinity) return deps.submit(request, timeoutMs, done)
    const deadlineMs = deps.clock.now() + timeoutMs
    const write: HeldUp = { request, order: ++this.lastOrder, done, deadlineMs, refusedBy: undefined }
    const by = this.holderOf(write)
    // A transaction runs again instead, so that its caller can still abort it without an effect.
    if (!request.isOrdered)
      return by === undefined ? deps.submit(request, timeoutMs, done) : done({ outcome: { type: 'held', by } })
    if (queue === undefined && by === undefined) this.send(write)
    else this.enqueue(write)
  }

  /** A repeated write is sent in any case, because it may have been executed before the lock. */
  private holderOf(write: HeldUp): string | undefined {
    return write.deadlineMs === Infinity && !mayBeExecuted(write) ? this.deps.holderOf(write.request) : undefined
  }

  private enqueue(write: HeldUp): void {
    const session = write.request.name?.session
    const queue = this.queues.get(session) ?? []
    this.queues.set(session, queue)
    queue.splice(
      partitionPoint(queue, ({ order }) => order < write.order),
      0,
      write,
    )
  }

  private send(write: HeldUp): void {
    const { deps } = this
    deps.submit(write.request, Math.max(1, write.deadlineMs - deps.clock.now()), result => {
      if ('error' in result || result.outcome.type !== 'held' || write.deadlineMs !== Infinity)
        return write.done(result)
      write.refusedBy = result.outcome.by
      this.enqueue(write)
      // The transaction may have been decided already, as in a snapshot.
      this.resumeSoon()
    })
  }

  /** Call it when entries were applied. It first lets their refusals come back here. */
  resumeSoon(): void {
    if (this.queues.size > 0) this.deps.clock.soon(() => this.release(write => this.holderOf(write) !== undefined))
  }

  /** Passes each session's writes on, up to the first that has to wait. */
  release(mustWait: (write: HeldUp) => boolean): void {
    for (const [session, queue] of [...this.queues]) {
      const end = queue.findIndex(mustWait)
      const due = queue.splice(0, end < 0 ? queue.length : end)
      // A client chooses its serials itself (WRITE5). If it has to send one write again, it gets
      // the later ones back, too, so that they keep their order.
      const by = session === undefined ? undefined : due.find(({ refusedBy }) => refusedBy !== undefined)?.refusedBy
      if (by !== undefined) due.push(...queue.splice(0))
      if (queue.length === 0) this.queues.delete(session)
      for (const write of due) {
        if (by === undefined || mayBeExecuted(write)) this.send(write)
        else write.done({ outcome: { type: 'busy', by } })
      }
    }
  }

  tick(): void {
    if (this.queues.size > 0) this.failAll(tooLate, this.deps.clock.now())
  }

  /** See `Writes.limitWaits`. */
  limitWaits(untilMs: number): void {
    for (const queue of this.queues.values())
      for (const write of queue) if (write.deadlineMs === Infinity) write.deadlineMs = untilMs
  }

  /** Fails the writes whose deadline is `dueMs` or earlier; by default, all. */
  failAll(why: (maybeCommitted: boolean) => HarmonyError, dueMs = Infinity): void {
    for (const [session, queue] of [...this.queues]) {
      const left = queue.filter(({ deadlineMs }) => deadlineMs > dueMs)
      if (left.length === 0) this.queues.delete(session)
      else this.queues.set(session, left)
      for (const write of queue) if (write.deadlineMs <= dueMs) write.done({ error: why(mayBeExecuted(write)) })
    }
  }
}

const tooLate = (maybeCommitted: boolean): HarmonyError =>
  new HarmonyError(
    'TIMEOUT',
    'an earlier write still waits for a prepared transaction, so this one was not sent; decide that transaction, and try again',
    { maybeCommitted },
  )
