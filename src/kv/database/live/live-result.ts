/**
 * One live result: the object that `db.live` returns, with its value, its error and its listeners.
 * A `LiveQuery` computes the value, and calls `show` or `fail`.
 *
 *   pending   nothing is known yet, and `ready` waits
 *   ready     it has a value. A later error keeps that value, unless access was denied
 *   rejected  the first read has failed. A later value still makes it ready
 *
 * Much of the code keeps the promise of `ready` the same object until the outcome changes, because
 * React suspends a component again for each new promise.
 */

import type { Live } from '../../../api/live-types.ts'
import { bindContext } from '../../../base/async-context.ts'
import { isDeletion } from '../../../base/deleted.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import type { RangeSet } from '../../encoding/range-set.ts'
import { invalid, shown } from '../../options/options.ts'
import { isCacheMiss } from '../../ports/cache-miss.ts'
import type { CoreOp, CoreSnapshot, Data, LiveOverlay } from '../../ports/ports.ts'
import { Handle } from '../handle.ts'
import type { WantedDocument } from './equal-results.ts'
import type { LiveFunctions } from './live-functions.ts'

/** What a commit does to a result. `due`: it has to be read again. */
export type LiveEffect = 'none' | 'changed' | 'due'

/** Where a result comes from, and how a commit changes it. */
export interface LiveQuery {
  readonly result: LiveResult
  /** Everything that the result depends on. Known after the first `read`. */
  readonly ranges: RangeSet
  readonly group: LiveGroup
  /** Takes in a change of a key in the ranges, if possible. */
  apply(op: CoreOp): LiveEffect
  /**
   * Reads the result from a snapshot. Never rejects. False: the snapshot has expired, so it has to
   * be read from another one.
   */
  read(snapshot: CoreSnapshot): Promise<boolean>
  /** Puts what was read and applied into `result`. Returns whether that has changed it. */
  show(): boolean
  /** The result is not needed any more. */
  end(): void
}

/** Results that share the work of finding out which of them a change affects. */
export interface LiveGroup {
  concerned(op: CoreOp): Iterable<LiveQuery>
}

/** Results that a change concerns if its key is in their ranges. */
export class RangesGroup implements LiveGroup {
  readonly all = new Set<LiveQuery>()

  concerned({ key }: CoreOp): readonly LiveQuery[] {
    return [...this.all].filter(({ ranges }) => ranges.has(key))
  }
}

/** @param core Everything is read through it. It may show more than `Database` does. */
export type OpenLive = (result: LiveResult, core: Data) => LiveQuery

/** The call that has asked for a result, such as `notes.live`. For the devtools. */
export interface LiveCall {
  readonly call: string
  readonly args: readonly unknown[]
}

export type LiveSource = ({ readonly functions: LiveFunctions } | { readonly open: OpenLive }) & {
  readonly about?: LiveCall | undefined
}

/** Receives why results are read, and for how long. */
export interface LiveTracer {
  reading(result: LiveResult, read: Promise<unknown>): void
  woken(result: LiveResult, op: CoreOp, effect: LiveEffect): void
}

/** Empty unless the devtools are mounted. */
export const tracing: { tracer?: LiveTracer } = {}

/**
 * Tracks the results that need a script which is not loaded yet. Their reads fail instead of
 * waiting, because one waiting read would hold up all results.
 */
export interface ResultScripts {
  /** Returns the error that ends this read. The result is read again when the script has come. */
  lack(result: LiveResult, loading: Promise<unknown>): unknown
  /** Resolves when that later read is shown. Undefined unless the result awaits a script. */
  untilRead(result: LiveResult): Promise<void> | undefined
  /** A caller waits for the first value of this result. It may be a live function. */
  onAwaited(result: LiveResult): void
}

/** What a result asks of its registry. */
interface ResultKeeper {
  use(result: LiveResult): void
  /** As in `LivePage`. */
  untilCurrent(): Promise<unknown> | undefined
  untilStalled?(): Promise<void> | 'now' | undefined
}

export class LiveResult extends Handle implements Live<unknown> {
  /** Equal for equal queries. */
  readonly id: string
  readonly source: LiveSource
  readonly listeners = new Set<() => void>()
  /** The listeners of components. */
  readonly views = new Set<() => void>()
  overlay: LiveOverlay | undefined
  /** Set if the result is one document as it is stored, or `null`. */
  wanted: WantedDocument | undefined
  /** Set before the first read. */
  scripts: ResultScripts | undefined
  value: unknown
  error: unknown
  private readonly keeper: ResultKeeper
  private first = new First()
  /** The promise of the present outcome. Undefined until a caller asks for it. */
  private latest: Promise<unknown> | undefined
  /** The promise of the outcome once this handle's pending writes are shown. */
  private next: { readonly after: Promise<unknown>; readonly promise: Promise<unknown> } | undefined
  /** Like `next`, but also resolves if waiting may be a deadlock (`awaited-runs.ts`). */
  private early: { readonly of: readonly unknown[]; readonly promise: Promise<unknown> } | undefined

  constructor(id: string, source: LiveSource, keeper: ResultKeeper) {
    super()
    this.id = id
    this.source = source
    this.keeper = keeper
  }

  get current(): unknown {
    if (this.listeners.size === 0) this.keeper.use(this)
    return this.value
  }

  get ready(): Promise<unknown> {
    const promise = this.whenCurrent()
    if (this.isPending) this.scripts?.onAwaited(this)
    if (!this.isReady) return promise
    // Marked as settled with the present outcome, so that React does not suspend while it waits.
    return isLasting(this.error) ? markRejected(promise, this.error) : markFulfilled(promise, this.value)
  }

  private whenCurrent(): Promise<unknown> {
    const { arrival } = this
    const after = this.scripts?.untilRead(this) ?? this.keeper.untilCurrent()
    if (this.first.state === 'rejected' && after === undefined) return arrival
    if (after === undefined) return this.next?.promise ?? this.outcome()
    const stall = this.isPending ? undefined : this.keeper.untilStalled?.()
    if (stall === 'now') return this.outcome()
    const current = this.outcomeAfter(after, arrival)
    if (stall === undefined) return current
    if (this.early?.of[0] !== current || this.early.of[1] !== stall) {
      this.early = { of: [current, stall], promise: Promise.race([current, stall.then(() => this.outcome())]) }
      markWhenSettled(this.early.promise)
    }
    return this.early.promise
  }

  private outcomeAfter(after: Promise<unknown>, arrival: Promise<unknown>): Promise<unknown> {
    if (this.next?.after === after) return this.next.promise
    const end = (): void => {
      if (this.next?.after === after) this.next = undefined
    }
    const promise: Promise<unknown> = Promise.all([this.isPending && arrival, after]).then(() => {
      end()
      // The result may have been dropped meanwhile, or have come to need a script.
      if (this.isPending || this.scripts?.untilRead(this) !== undefined) return this.ready
      const outcome = this.outcome()
      this.latest = promise
      return outcome
    })
    promise.catch(end)
    markWhenSettled(promise)
    this.next = { after, promise }
    return promise
  }

  private outcome(): Promise<unknown> {
    const { value, error } = this
    if (!this.isReady) return this.first.promise
    if (this.latest !== undefined) return this.latest
    this.latest = isLasting(error) ? Promise.reject(error) : Promise.resolve(value)
    this.latest.catch(() => {})
    return this.latest
  }

  /** The first result. The bindings wait for this, so that a component suspends only once. */
  get arrival(): Promise<unknown> {
    if (this.listeners.size === 0) this.keeper.use(this)
    return this.first.promise
  }

  /** An own field, because stores pass it on without the object. */
  readonly subscribe = (listener: (value: unknown) => void): (() => void) => {
    if (typeof listener !== 'function') throw invalid(`subscribe takes a function, not ${shown(listener)}`)
    const call = bindContext(() => listener(this.value))
    call() // first, so that a listener that throws is not subscribed
    this.listeners.add(call)
    const release = 'functions' in this.source ? this.source.functions.retain() : undefined
    this.keeper.use(this)
    return () => {
      if (!this.listeners.delete(call)) return
      release?.()
      this.keeper.use(this)
    }
  }

  /** For the bindings: the result with the optimistic edits. */
  readonly view = {
    current: (): unknown => (this.overlay === undefined ? this.current : this.overlay.apply(this.current, this.wanted)),
    subscribe: (listener: () => void): (() => void) => {
      const stop = this.subscribe(listener)
      this.views.add(listener)
      return () => {
        this.views.delete(listener)
        stop()
      }
    },
  }

  /** As in `ReadSource`, for the reads of this result. */
  readonly lackScript = (loading: Promise<unknown>): Promise<never> => Promise.reject(this.scripts!.lack(this, loading))

  get isReady(): boolean {
    return this.first.state === 'resolved'
  }

  /** Nothing is known yet. A caller may wait for `ready`. */
  get isPending(): boolean {
    return this.first.state === 'open'
  }

  show(value: unknown): void {
    if (this.first.state === 'rejected') this.first = new First()
    if (this.isPending) this.latest = this.first.promise
    else if (!Object.is(value, this.value) || isLasting(this.error)) this.latest = undefined
    this.value = value
    this.error = undefined
    this.first.resolve(value)
  }

  /** Sets the error. Returns false, and keeps the first error, if this one only repeats it. */
  fail(error: unknown): boolean {
    // A cache miss is not shown: the result is read again when the data or the script arrive.
    if (isCacheMiss(error) || isRepeated(this.error, error)) return false
    if (isDenial(error)) this.reset()
    if (isLasting(error) || isLasting(this.error)) this.latest = undefined
    this.error = error
    this.first.reject(error)
    return true
  }

  /** Returns the result to its initial state. */
  reset(): void {
    this.value = undefined
    this.error = undefined
    if (this.first.state === 'open') return
    this.first = new First()
    // These promises have the former value for React.
    this.next = undefined
    this.early = undefined
  }
}

// React's `use` reads these fields instead of waiting for the promise.
const markFulfilled = (promise: Promise<unknown>, value: unknown) =>
  Object.assign(promise, { status: 'fulfilled', value })
const markRejected = (promise: Promise<unknown>, reason: unknown) =>
  Object.assign(promise, { status: 'rejected', reason })

function markWhenSettled(promise: Promise<unknown>): void {
  promise.then(
    value => void markFulfilled(promise, value),
    reason => void markRejected(promise, reason),
  )
}

/** After such an error, a result keeps nothing of what it has read. */
export const isDenial = (error: unknown): boolean =>
  isHarmonyError(error, 'FORBIDDEN') || isHarmonyError(error, 'UNAUTHORIZED') || isDeletion(error)

/** Calls all listeners, also if some throw. */
export function tellListeners(results: readonly Pick<LiveResult, 'listeners'>[], clock: Data['clock']): void {
  for (const { listeners } of results) {
    for (const call of [...listeners]) {
      try {
        // An earlier listener may have ended this one.
        if (listeners.has(call)) call()
      } catch (error) {
        // The platform reports it like any uncaught error.
        clock.soon(() => {
          throw error
        })
      }
    }
  }
}

const isLasting = (error: unknown): boolean => error !== undefined && !(isHarmonyError(error) && error.retryable)

const isRepeated = (before: unknown, now: unknown): boolean =>
  before instanceof Error && now instanceof Error && before.name === now.name && before.message === now.message

class First {
  state: 'open' | 'resolved' | 'rejected' = 'open'
  readonly promise: Promise<unknown>
  private settle: readonly [(value: unknown) => void, (error: unknown) => void] | undefined

  constructor() {
    this.promise = new Promise((...settle) => {
      this.settle = settle
    })
    // Avoids an unhandled rejection: many callers never ask for the promise.
    this.promise.catch(() => {})
  }

  resolve(value: unknown): void {
    if (this.state !== 'open') return
    this.state = 'resolved'
    this.settle?.[0](value)
  }

  reject(error: unknown): void {
    if (this.state !== 'open') return
    this.state = 'rejected'
    this.settle?.[1](error)
  }
}
