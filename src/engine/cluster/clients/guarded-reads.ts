/**
 * Reads of one group that take undecided transactions into account (`raft-group/undecided.ts`).
 * While nothing is undecided, they cost one comparison.
 *
 * GUARD1  A read that meets a key which an undecided transaction writes waits for the decision, if
 *        it is `linearizable` or `bounded`, or if this process was told that the transaction is
 *        committed.
 * GUARD2  A snapshot never shows a state without the writes of a transaction that may have taken
 *        effect before. Where it would, the read waits for the decision, and fails with
 *        SNAPSHOT_TOO_OLD after a commit.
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
  readonly waitMs?: number
}

export interface GuardedReadsDeps {
  readonly clock: Clock
  readonly engine: ReadableEngine
  readonly undecided: Undecided
  /** The state machine has not taken over the state that the engine holds. */
  isInstalling(): boolean
  /** A client waits for the decision about this transaction. */
  onWait(id: string): void
  /** Why the decision cannot come now; undefined if it can. */
  obstacleTo(id: string): HarmonyError | undefined
}

/** How long a scan waits for a moment in which nothing in its range is undecided. */
const calmWaitMs = 500

/** How often a waiting read looks whether the decision can come at all. */
const lookEveryMs = 250

/** Stands for all transactions of a state that is being installed. */
const unknown: PendingOutcome = { id: '', home: groupId(0), decision: undefined }

const isAny = (): boolean => true

export class GuardedReads {
  private readonly deps: GuardedReadsDeps
  /** Ends reads that wait for a decision. */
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

  /** Fails reads that wait: no decision arrives here any more, or not for a while. */
  failAll(why: () => HarmonyError): void {
    for (const end of [...this.waiting]) end(why())
  }

  /** @param untilMs For all decisions together, by the clock of clients. */
  read<T>(level: ReadLevel, untilMs: number, operation: (view: View) => T, done: Completion<T>): void {
    const { engine, undecided } = this.deps
    // Decided in each run: it may have waited for a page meanwhile.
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
   * @param covers What will be read. Waits for a moment in which nothing there is undecided, but
   *   not for long: where transactions across spaces follow each other closely, there is none.
   * @param timeoutMs For each read of the snapshot.
   * @param untilMs For taking it, by the clock of clients.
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
      // What this process was told later is not missing in an earlier state.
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
    // The undecided transactions of the moment in which the snapshot is taken.
    const noting: Pick<ReadableEngine, 'snapshot'> = {
      snapshot: next =>
        engine.snapshot(taken => {
          isWritten = this.deps.isInstalling() || undecided.keys.touches(reads)
          next(taken)
        }),
    }
    validate(noting, reads, found => {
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

  /** Others do not share it, and threads do not read it. */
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
