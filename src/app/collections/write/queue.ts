/**
 * Runs the asynchronous writes of a transaction, such as `insert`, in the order of their calls. The
 * commit waits for all of them. If one has failed and the caller has not awaited it, the commit
 * fails with its error.
 *
 * While some code awaits a write, that is an open step of the transaction (STEP1). Such code would
 * go on after the commit, and would keep the write's error from the commit.
 */
import { captureContext, type InContext } from '../../../base/async-context.ts'
import type { Steps } from '../../../kv/database/transaction/steps.ts'

/** @param following The jobs that wait behind this one, in their order. */
type Run<J> = (job: J, following: Iterable<J>) => Promise<unknown>

interface Queued<J> {
  readonly job: J
  readonly inContext: InContext
  readonly write: Write
  next: Queued<J> | undefined
  /** Undefined until something waits for all writes up to this one. */
  end: { readonly reached: Promise<void>; readonly reach: () => void } | undefined
}

export class WriteQueue<J> {
  private readonly run: Run<J>
  /** The write that runs, and the one that was added last. */
  private first: Queued<J> | undefined
  private last: Queued<J> | undefined
  private readonly failed: { readonly write: Write; readonly error: unknown }[] = []
  /** The writes that are open steps. */
  private readonly awaited = new Map<Write, Steps | undefined>()

  constructor(run: Run<J>) {
    this.run = run
  }

  add(job: J, steps: Steps | undefined): Promise<unknown> {
    const write = new Write(() => {
      steps?.open()
      this.awaited.set(write, steps)
    })
    const queued: Queued<J> = { job, inContext: captureContext(), write, next: undefined, end: undefined }
    const { last } = this
    this.last = queued
    if (last === undefined) void this.drain(queued)
    else last.next = queued
    return write
  }

  /** Resolves after the writes that were added so far. Undefined if nothing is under way. */
  idle(): Promise<void> | undefined {
    const { last } = this
    if (last === undefined || last.end !== undefined) return last?.end?.reached
    let reach!: () => void
    const reached = new Promise<void>(resolve => {
      reach = resolve
    })
    last.end = { reached, reach }
    return reached
  }

  /** @throws The first error that the caller has not seen. */
  async finish(): Promise<void> {
    while (this.last !== undefined) await this.idle()
    const unseen = this.failed.find(({ write }) => !write.isSeen)
    if (unseen !== undefined) throw unseen.error
  }

  *[Symbol.iterator](): Iterator<J> {
    for (let queued = this.first?.next; queued !== undefined; queued = queued.next) yield queued.job
  }

  private close(write: Write): void {
    this.awaited.get(write)?.close()
    this.awaited.delete(write)
  }

  private async drain(first: Queued<J>): Promise<void> {
    for (this.first = first; this.first !== undefined; this.first = this.first.next) {
      const queued = this.first
      const { write } = queued
      try {
        write.succeed(await queued.inContext(() => this.run(queued.job, this)))
        this.close(write)
      } catch (error) {
        this.failed.push({ write, error })
        write.fail(error)
        // A `Promise.all` that has failed no longer waits for its other writes.
        for (const one of this.awaited.keys()) this.close(one)
      }
      const { end, next } = queued
      end?.reach()
      if (next === undefined) this.last = undefined
      // A read that was called before the next write also begins before it.
      else if (end !== undefined) await end.reached
    }
  }
}

/** A promise that knows whether it was awaited. */
class Write extends Promise<unknown> {
  isSeen = false
  private readonly resolve: (result: unknown) => void
  private readonly reject: (error: unknown) => void
  /** Undefined once it was called, or the write has ended. */
  private onAwaited: (() => void) | undefined

  constructor(onAwaited: () => void) {
    let resolve!: Write['resolve']
    let reject!: Write['reject']
    super((onResult, onError) => {
      resolve = onResult
      reject = onError
    })
    this.resolve = resolve
    this.reject = reject
    this.onAwaited = onAwaited
  }

  /** Promises derived from it are ordinary ones. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  succeed(result: unknown): void {
    this.onAwaited = undefined
    this.resolve(result)
  }

  fail(error: unknown): void {
    this.onAwaited = undefined
    // The commit reports the error; the runtime would call it unhandled.
    super.then(undefined, () => {})
    this.reject(error)
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = unknown, B = never>(
    onFulfilled?: ((value: unknown) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isSeen = true
    // A mere `catch` has nothing to go on with.
    if (onFulfilled) {
      this.onAwaited?.()
      this.onAwaited = undefined
    }
    return super.then(onFulfilled, onRejected)
  }
}
