/**
 * Keeps reads consistent with two-phase commit. A transaction across spaces takes effect when its
 * home commits it, but a participant learns that a little later. In between, the transaction is
 * *undecided* here, and the stored value of a key that it writes may be stale. So a read that meets
 * such a key (`raft-group/undecided.ts`) waits for the decision, and runs again. While nothing is
 * undecided, this costs one comparison.
 *
 * GUARD1  A read that meets a key which an undecided transaction writes waits for the decision, if
 *         it is `linearizable` or `bounded`. A `local` read waits only if this process was told
 *         that the transaction is committed, so that it sees its own writes.
 * GUARD2  A snapshot may lack the writes of a transaction that was undecided when it was taken,
 *         although the home had committed it. A read of such a key waits for the decision. It
 *         continues after an abort, and fails with SNAPSHOT_TOO_OLD after a commit.
 */
import type { ByteRange } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { groupId } from '../../../base/ids.ts'
import type { Clock, Completion } from '../../../platform.ts'
import { rangeSpan } from '../../locks/spans.ts'
import type { Write } from '../../raft-group/state-machine/command.ts'
import { validate } from '../../raft-group/state-machine/validation.ts'
import { MetUndecided, type PendingOutcome, type Undecided, type UndecidedKeys } from '../../raft-group/undecided.ts'
import type { EngineSnapshot, View } from '../../storage/engine.ts'
import type { ReadLevel } from '../peer-types.ts'
import type { ReadableEngine } from './reported-damage.ts'

/** What a transaction has read in the group. */
export type Reads = Pick<Write, 'checks' | 'ranges'>

/** A range that will be read from a snapshot. */
export interface Covers extends ByteRange {
  /** How long to wait for the range to have no undecided key. Default: `calmWaitMs`. */
  readonly waitMs?: number
}

export interface GuardedReadsDeps {
  readonly clock: Clock
  readonly engine: ReadableEngine
  readonly undecided: Undecided
  /**
   * A Raft snapshot is being installed: the engine has its data, but the state machine does not
   * know its undecided transactions yet.
   */
  isInstalling(): boolean
  /** A client waits for the decision about this transaction. */
  onWait(id: string): void
  /** Why the decision cannot come now; undefined if it can. */
  obstacleTo(id: string): HarmonyError | undefined
}

/** How long a scan waits for a moment in which nothing in its range is undecided. */
const calmWaitMs = 500

/** How often a waiting read checks whether the home has lost its quorum. */
const lookEveryMs = 250

/** A placeholder to wait on while a Raft snapshot is being installed. */
const unknown: PendingOutcome = { id: '', home: groupId(0), decision: undefined }

const isAny = (): boolean => true

export class GuardedReads {
  private readonly deps: GuardedReadsDeps
  /** For each read that waits for a decision: the function that fails it. */
  private readonly waiting = new Set<(error: HarmonyError) => void>()

  constructor(deps: GuardedReadsDeps) {
    this.deps = deps
  }

  /** As `GroupEngine.peek`: undefined also if the read has to wait for a decision. */
  peek<T>(level: ReadLevel, operation: (view: View) => T): { readonly value: T } | undefined {
    const { engine, undecided } = this.deps
    if (undecided.size === 0) return engine.peek(operation)
    const peeked = engine.peek(view => undecided.keys.guard(view, operation, this.matters(level)))
    return peeked?.value instanceof MetUndecided ? undefined : (peeked as { readonly value: T } | undefined)
  }

  /** Fails the waiting reads. For when no decision can arrive here, at least for a while. */
  failAll(why: () => HarmonyError): void {
    for (const end of [...this.waiting]) end(why())
  }

  /** @param untilMs The deadline for all waits together, on `deps.clock`. */
  read<T>(level: ReadLevel, untilMs: number, operation: (view: View) => T, done: Completion<T>): void {
    const { engine, undecided } = this.deps
    // Checked in each run, because the engine runs it again after it has waited for a page.
    const run = (view: View): T | MetUndecided => {
      if (this.deps.isInstalling()) return new MetUndecided(unknown)
      return undecided.size === 0 ? operation(view) : undecided.keys.guard(view, operation, this.matters(level))
    }
    const attempt = (): void =>
      engine.read(run, result => {
        if (!result.ok) done(result)
        else if (result.value instanceof MetUndecided)
          this.wait(result.value.outcome.id, untilMs, error =>
            error === undefined ? attempt() : done({ ok: false, error }),
          )
        else done({ ok: true, value: result.value })
      })
    attempt()
  }

  /**
   * Takes a snapshot whose reads follow GUARD2.
   * @param timeoutMs How long each read of the snapshot may wait for a decision.
   * @param covers The range that will be read. The call waits until no key in it is undecided, but
   *   only briefly: under a steady stream of transactions across spaces, that may never happen.
   * @param untilMs The deadline for taking the snapshot, on `deps.clock`.
   */
  snapshot(
    level: ReadLevel,
    timeoutMs: number,
    done: Completion<EngineSnapshot>,
    covers?: Covers,
    untilMs = this.deps.clock.now() + timeoutMs,
  ): void {
    const { engine, undecided, clock } = this.deps
    engine.snapshot(taken => {
      if (!taken.ok) return done(taken)
      const met = this.deps.isInstalling() ? unknown.id : covers && this.undecidedIn(level, covers)
      if (met !== undefined) {
        taken.value.release()
        const sinceMs = clock.now()
        return this.wait(met, untilMs, error => {
          const leftMs = (covers?.waitMs ?? calmWaitMs) - (clock.now() - sinceMs)
          const next = covers && leftMs > 0 ? { ...covers, waitMs: leftMs } : undefined
          if (error === undefined) this.snapshot(level, timeoutMs, done, next, untilMs)
          else done({ ok: false, error })
        })
      }
      const { keys } = undecided
      const matters = this.matters(level)
      if (!keys.some(matters)) return done(taken)
      // A `local` snapshot waits only for the commits that this process knows of now. Those that it
      // learns of later need not be in it.
      const own = matters === isAny ? undefined : new Set(keys.ids(matters))
      const wait = (id: string, next: (error: HarmonyError | undefined) => void): void =>
        this.wait(id, clock.now() + timeoutMs, next)
      done({ ok: true, value: new GuardedSnapshot(taken.value, keys, own, wait) })
    })
  }

  /**
   * Whether everything that was read is still as it was, and not being written. Call it when this
   * replica has the newest state.
   */
  areCurrent(reads: Reads, done: Completion<boolean>): void {
    const { engine, undecided } = this.deps
    let isWritten = false
    // Checks the undecided keys at the very moment at which validation takes its snapshot.
    const checking: Pick<ReadableEngine, 'snapshot'> = {
      snapshot: next =>
        engine.snapshot(taken => {
          isWritten = this.deps.isInstalling() || undecided.keys.touches(reads)
          next(taken)
        }),
    }
    validate(checking, reads, found => {
      done(found.ok ? { ok: true, value: found.value === undefined && !isWritten } : found)
    })
  }

  private undecidedIn(level: ReadLevel, { from, to }: Covers): string | undefined {
    const { size, keys } = this.deps.undecided
    if (size === 0) return undefined
    const span = rangeSpan(from, to)
    const matters = this.matters(level)
    for (const [, outcome] of keys.within(span.from, span.to, false)) if (matters(outcome)) return outcome.id
    return undefined
  }

  /** Selects the transactions that a read at this level waits for (GUARD1). */
  private matters({ consistency }: ReadLevel): (outcome: PendingOutcome) => boolean {
    return consistency === 'local' ? this.deps.undecided.own : isAny
  }

  private wait(id: string, untilMs: number, next: (error: HarmonyError | undefined) => void): void {
    const { clock, undecided, onWait, obstacleTo } = this.deps
    let cancelTimer = (): void => {}
    const look = (): void => {
      const leftMs = untilMs - clock.now()
      const error = obstacleTo(id) ?? (leftMs > 0 ? undefined : undecidedInTime())
      if (error === undefined) cancelTimer = clock.after(Math.min(leftMs, lookEveryMs), look)
      else end(error)
    }
    const end = (error: HarmonyError): void => {
      this.waiting.delete(end)
      cancelTimer()
      cancelWait()
      next(error)
    }
    const cancelWait = undecided.whenDecided(id, () => {
      this.waiting.delete(end)
      cancelTimer()
      next(undefined)
    })
    this.waiting.add(end)
    onWait(id)
    look()
  }
}

const undecidedInTime = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'a transaction across spaces that writes this key was not decided in time; try again', {
    retryable: true,
  })

const tooOld = (): HarmonyError =>
  new HarmonyError(
    'SNAPSHOT_TOO_OLD',
    'a transaction across spaces has taken effect that this snapshot does not include; take a new one and retry',
  )

const released = (): HarmonyError =>
  new HarmonyError('SNAPSHOT_TOO_OLD', 'this snapshot was closed while a read of it waited')

/** A snapshot that was taken while transactions were undecided. */
class GuardedSnapshot implements EngineSnapshot {
  private readonly snapshot: EngineSnapshot
  private readonly keys: UndecidedKeys
  private readonly only: ReadonlySet<string> | undefined
  private readonly wait: (id: string, next: (error: HarmonyError | undefined) => void) => void
  private isReleased = false

  /** @param only The transactions that count; undefined: all. */
  constructor(
    snapshot: EngineSnapshot,
    keys: UndecidedKeys,
    only: ReadonlySet<string> | undefined,
    wait: (id: string, next: (error: HarmonyError | undefined) => void) => void,
  ) {
    this.snapshot = snapshot
    this.keys = keys
    this.only = only
    this.wait = wait
  }

  /** Whether the state may lack the writes of this transaction. */
  private readonly matters = ({ id, decision }: PendingOutcome): boolean =>
    decision !== 'rolledBack' && this.only?.has(id) !== false

  get applied() {
    return this.snapshot.applied
  }

  /**
   * Never `present` while it may lack a commit. That keeps other readers from sharing it, and
   * worker threads from reading it without the guard.
   */
  status(): 'present' | 'past' | 'gone' {
    const status = this.snapshot.status()
    return status === 'present' && this.keys.some(this.matters) ? 'past' : status
  }

  peek<T>(operation: (view: View) => T): { readonly value: T } | undefined {
    const peeked = this.snapshot.peek(this.guarded(operation))
    return peeked?.value instanceof MetUndecided ? undefined : (peeked as { readonly value: T } | undefined)
  }

  read<T>(operation: (view: View) => T, done: Completion<T>): void {
    this.snapshot.read(this.guarded(operation), result => {
      if (!result.ok) return done(result)
      if (!(result.value instanceof MetUndecided)) return done({ ok: true, value: result.value })
      const { outcome } = result.value
      if (outcome.decision === 'committed') return done({ ok: false, error: tooOld() })
      this.wait(outcome.id, obstacle => {
        const error = obstacle ?? (this.isReleased ? released() : undefined)
        if (error === undefined) this.read(operation, done)
        else done({ ok: false, error })
      })
    })
  }

  release(): void {
    this.isReleased = true
    this.snapshot.release()
  }

  private guarded<T>(operation: (view: View) => T): (view: View) => T | MetUndecided {
    return view => this.keys.guard(view, operation, this.matters)
  }
}
