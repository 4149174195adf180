/**
 * Sends the drafts of the outbox, in order and one at a time. Each runs as a transaction on the
 * newest state, which also writes the draft's serial number under a key of the outbox. If that key
 * has this number, the draft was executed before, and its answer was lost.
 *
 * D15  An outbox may be an older copy of itself, and cannot tell. So the serials of each opening
 *      begin above the wall clock, and above the mark once that is read. A new draft then has no
 *      serial that the lost outbox has used.
 * D16  A draft counts as executed before only if this outbox has sent it, and the mark is exactly
 *      its serial. Any other draft that the mark has reached is refused.
 *
 * Nothing is polled. The sender starts when a draft was added, when another user of the outbox has
 * changed something, and when the cluster can write again. Only if a draft fails although the
 * cluster is well does it try again after a pause.
 */

import type { Database, Transaction, Who } from '../api/types.ts'
import { type ErrorCode, HarmonyError, isHarmonyError } from '../base/errors.ts'
import type { Backend } from '../core/ports.ts'
import { timerKeys } from '../database/timers/receipts.ts'
import type { TransactionDefaults } from '../database/transaction/defaults.ts'
import type { CoreTransaction } from '../database/transaction/transaction.ts'
import type { Cancel } from '../platform.ts'
import { hasBase } from './built-in.ts'
import { ExecutedMark } from './executed-mark.ts'
import { hangs } from './hanging.ts'
import type { KeptDefaults } from './kept-defaults.ts'
import { hiddenName, type Outbox, type StoredDraft } from './outbox.ts'
import { codeOf, limitOf, refusalOf } from './refusal.ts'

const pauseMs = { min: 100, max: 30_000 } as const
/** More than an outbox can store in that time, so that serials do not overtake the clock. */
const serialsPerMs = 100
/** Leaves room for safe integers, whatever the clock says. */
const clockSerialMax = 2 ** 52
/** Another attempt would most likely meet these again, for as long as this tab is open. */
const lasting: readonly ErrorCode[] = ['CORRUPT', 'QUOTA', 'UNAUTHORIZED', 'VERSION_MISMATCH']

/** What the application gave; only it knows the type of the argument. */
export type AnyMutator = (tx: Transaction, args: unknown) => unknown

/**
 * What became of a draft: the version of its commit and its encoded result, or why it was refused.
 */
export type Outcome =
  | { readonly version: string; readonly result?: Uint8Array | undefined }
  | { readonly reason: string; readonly cause: unknown }

/** What the outbox knows of a draft that is its turn. */
export interface Delivery {
  /** `Outbox.id` */
  readonly outbox: Uint8Array
  /** It may have been sent before. */
  readonly isRepeated: boolean
  /** Has to be called before the draft is sent: this process may end before the answer. */
  note(): Promise<void>
  /** Returns the argument with the draft's base. Undefined: drafts of this mutator have none. */
  readonly withBase?: (() => Promise<unknown>) | undefined
}

/** The drafts of a guest are executed by its host. */
export interface DraftsElsewhere {
  /** The caller, as the host knows it. */
  readonly who: () => Who
  /** @throws UNAUTHORIZED if the outbox belongs to another user than the present one. */
  assertOwner(): void
  /** Lets a run for the screen draw the ids that the host will draw. */
  shareIds?(defaults: TransactionDefaults, outbox: Uint8Array, serial: number): void
  /** @throws What keeps the draft from being decided now. */
  execute(draft: StoredDraft, attempt: Delivery): Promise<Outcome>
}

/** Hears what becomes of the drafts that are sent here. */
export interface SenderEvents {
  onSending(draft: StoredDraft, isSending: boolean): void
  /** Called after `onSending`. */
  defaultsOf(draft: StoredDraft): KeptDefaults
  /** The argument for a run here, or for a host with a newer schema version. */
  argumentOf(draft: StoredDraft, receiver: 'here' | 'newer'): Promise<unknown>
  /** Stores what later drafts need of this one. Never rejects. */
  onLeaving(draft: StoredDraft): Promise<void> | undefined
  onCommitted(id: string, version: string, result?: Uint8Array): void
  onRefused(id: string, reason: string, cause: unknown): void
  /**
   * This draft is next, and all others wait until it can be sent, perhaps by another tab.
   * @param why Undefined: its mutator is not known here.
   * @param isHeld Whether this is still the reason. Default: it is.
   */
  onHeld(id: string, why?: HarmonyError, isHeld?: () => boolean): void
  /** Another tab may be sending. Call the result when it is this one's turn. */
  onWaiting(): Cancel
  /** `Sender.isCutOff` has changed. */
  onReach(): void
}

/**
 * The room has got a draft that this outbox has not sent. So the outbox is an older copy, for
 * example from a backup of the device. The lost outbox may have committed this draft, or not.
 */
export function untraceable(): Outcome {
  const reason =
    'the storage of this device was restored or cleared in part, so it is not known whether this was done; look, and repeat it if not'
  return { reason, cause: new HarmonyError('COMMIT_UNKNOWN', reason) }
}

/** Ends a run of the sender if a preview has shown other defaults meanwhile. */
const overtaken = Symbol('overtaken')

const away = (room: string | undefined): HarmonyError =>
  new HarmonyError('NOT_MEMBER', `it waits until this database is a member of the room "${room}"`)

export const duringMerge = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'it waits until the merge is complete', { retryable: true })

export interface SenderOptions {
  readonly db: Pick<Database, 'transaction'>
  readonly core: Pick<Backend, 'clock' | 'subscribe' | 'getMany' | 'mirror'>
  readonly outbox: Outbox
  readonly mutators: ReadonlyMap<string, AnyMutator>
  readonly events: SenderEvents
  /** Undefined: here. */
  readonly elsewhere: DraftsElsewhere | undefined
  /** The drafts are for this room. Undefined: for the database, in whichever room it is. */
  readonly room: string | undefined
}

export class Sender {
  private readonly options: SenderOptions
  readonly mark: ExecutedMark
  private readonly unsubscribe: () => void
  private db: SenderOptions['db']
  private canWrite = false
  /** The drafts are for this database, and it can commit them without anybody else. */
  isAlone = false
  /** The database is no member of the room of the drafts. */
  private isAway = false
  /** There may be something to send. */
  private due = false
  private isRunning = false
  private waitMs: number = pauseMs.min
  private cancelRetry: Cancel = () => {}
  private isOver = false
  /** How many calls of `between` wait for the draft that is being sent. */
  private waiting = 0
  /** The limit of a host that the last attempt has met. */
  private limit: string | undefined
  /** By the clock, when the first draft was made here. */
  private clockSerial: number | undefined

  constructor(options: SenderOptions) {
    this.options = options
    this.db = options.db
    this.mark = new ExecutedMark(options.core, options.outbox.id)
    const home = options.room?.normalize()
    this.unsubscribe = options.core.subscribe(({ cluster: { health, room, merge, access } }) => {
      const { canWrite: could, isAway: wasAway, isCutOff: wasCutOff } = this
      // A draft may need data that a merge has not added yet, and the mark is among those.
      // The drafts of a guest without access, or whose room is gone, are refused at once.
      const isExcluded = health === 'left' && access !== undefined
      this.canWrite = isExcluded || ((health === 'ok' || health === 'solo') && merge === undefined)
      // Alone in its room, it still looks for the others, and what it writes may not be theirs.
      this.isAway = home !== undefined && (health === 'solo' || home !== room?.normalize())
      this.isAlone = this.canWrite && health === 'solo' && home === undefined
      if (this.isCutOff !== wasCutOff) options.events.onReach()
      if (!this.canWrite || (could && wasAway === this.isAway)) return
      if (health === 'ok' && this.mark.reached === undefined) void this.mark.catchUp()
      this.waitMs = pauseMs.min
      this.wake()
    })
  }

  /** No draft can be sent until the cluster changes. */
  get isCutOff(): boolean {
    return !this.canWrite || this.isAway
  }

  /** A new draft needs a greater serial (D15). */
  serialFloor(): number {
    this.clockSerial ??= Math.min(Math.floor(this.options.core.clock.wall() * serialsPerMs), clockSerialMax)
    return Math.max(this.clockSerial, this.mark.reached ?? 0)
  }

  wake(): void {
    this.due = true
    if (!this.isRunning) void this.run()
  }

  /** Runs `work` while no draft is being sent, here or in another tab. */
  async between(work: () => Promise<void>): Promise<void> {
    this.waiting++
    try {
      await this.options.outbox.exclusively(work)
    } finally {
      this.waiting--
      this.wake()
    }
  }

  /** Sends the drafts that are left through `db`. @throws What keeps one from being decided now. */
  finish(db: SenderOptions['db']): Promise<void> {
    this.db = db
    return this.options.outbox.exclusively(() => this.sendAll())
  }

  /** What is being sent may still be committed, but is sent again after the next start. */
  stop(): void {
    this.isOver = true
    this.cancelRetry()
    this.unsubscribe()
  }

  private async run(): Promise<void> {
    this.isRunning = true
    while (this.due && this.canWrite && !this.isOver) {
      this.due = false
      const hasTurn = this.options.events.onWaiting()
      try {
        await this.options.outbox.exclusively(() => {
          hasTurn()
          return this.sendAll()
        })
      } catch {
        hasTurn()
        this.tryLater()
      }
    }
    // At once after the last look at `due`: a call of `wake` in between would be lost.
    this.isRunning = false
  }

  /** After CLOSED, too: another peer may replace the one that was closed. */
  private tryLater(): void {
    if (this.isOver) return
    this.cancelRetry()
    this.cancelRetry = this.options.core.clock.after(this.waitMs, () => this.wake())
    this.waitMs = Math.min(pauseMs.max, this.waitMs * 2)
  }

  /** @throws What keeps a draft from being decided now. */
  private async sendAll(): Promise<void> {
    const { outbox, mutators, elsewhere } = this.options
    for (;;) {
      const undecided = (await outbox.drafts()).filter(({ reason }) => reason === undefined)
      if (undecided.length === 0) return
      for (const draft of undecided) {
        const mutator = mutators.get(draft.mutator)
        if (this.isAway) return this.options.events.onHeld(draft.id, away(this.options.room), () => this.isAway)
        // Another tab may run the code that knows this name. A change that it makes wakes this one.
        const isSendable = elsewhere === undefined ? mutator !== undefined : draft.mutator !== hiddenName
        if (!isSendable) return this.options.events.onHeld(draft.id)
        if (this.isOver || this.waiting > 0) return
        await this.send(draft, mutator)
        this.waitMs = pauseMs.min
      }
    }
  }

  private async send(draft: StoredDraft, mutator: AnyMutator | undefined): Promise<void> {
    const { outbox, events, elsewhere } = this.options
    const { id, serial } = draft
    const wasAttempted = (await outbox.attempted()) === serial
    let mayCommit = wasAttempted
    let leaving: Promise<void> | undefined
    outbox.assertTurn?.()
    events.onSending(draft, true)
    try {
      const attempt: Delivery = {
        outbox: outbox.id,
        isRepeated: wasAttempted,
        note: async () => {
          if (!wasAttempted) await outbox.noteAttempt(serial)
          // While the draft is under way, so that it takes no time of its own.
          leaving = events.onLeaving(draft)
        },
        withBase: hasBase(draft.mutator) ? () => events.argumentOf(draft, 'newer') : undefined,
      }
      const outcome = await (elsewhere?.execute(draft, attempt) ?? this.execute(draft, mutator!, attempt))
      mayCommit = true
      await leaving
      // If it was executed, its effect has to replace its preview. A member's copy may be behind.
      if ('cause' in outcome && isHarmonyError(outcome.cause, 'COMMIT_UNKNOWN')) await this.mark.catchUp()
      outbox.assertTurn?.()
      if ('version' in outcome) {
        await outbox.remove(draft, outcome.version, outcome.result)
        events.onCommitted(id, outcome.version, outcome.result)
      } else {
        // Durable before the next draft is sent, because that one moves the mark past this one.
        await outbox.refuse(draft, outcome.reason, codeOf(outcome.cause))
        events.onRefused(id, outcome.reason, outcome.cause)
      }
    } catch (error) {
      mayCommit ||= isHarmonyError(error) && error.maybeCommitted
      if (!mayCommit) await outbox.noteAttempt(0).catch(() => {})
      events.onSending(draft, false)
      if (isHarmonyError(error) && lasting.includes(error.code)) events.onHeld(id, error)
      const limit = limitOf(error)
      this.limit = limit
      if (limit !== undefined) events.onHeld(id, error as HarmonyError, () => this.limit === limit)
      throw error
    }
  }

  private async execute(draft: StoredDraft, mutator: AnyMutator, attempt: Delivery): Promise<Outcome> {
    const { core, events, outbox } = this.options
    const { serial, mutator: name } = draft
    const defaults = events.defaultsOf(draft)
    let running: Promise<unknown> | undefined
    let executed: CoreTransaction | undefined
    let last = this.mark.reached ?? (await this.mark.read())
    // Before the note: with it, this draft would pass for the executed one after a crash.
    if (last >= serial && !attempt.isRepeated) return untraceable()
    await attempt.note()
    try {
      await this.db.transaction(async tx => {
        last = await this.mark.pass(tx, serial)
        // The merge has begun after this draft was taken up.
        if (core.mirror().cluster.merge !== undefined) throw duringMerge()
        if (last >= serial) return
        const own = tx as CoreTransaction
        executed = own
        own.defaults.timerKey = timerKeys(draft.id)
        const isFirst = defaults.lend(own.defaults)
        // Decoded for each attempt, because a mutator may change what it gets.
        running = Promise.resolve(mutator(tx, await events.argumentOf(draft, 'here')))
        await running
        await own.documentsWritten()
        outbox.assertTurn?.()
        if (!isFirst()) throw overtaken
      })
    } catch (cause) {
      if (cause === overtaken) return this.execute(draft, mutator, attempt)
      const reason = refusalOf(cause)
      if (reason !== undefined) return { reason, cause }
      if (running === undefined || !isHarmonyError(cause, 'TIMEOUT') || !(await hangs(core.clock, running))) throw cause
      // All drafts after it would wait, too.
      return { reason: `${name} does not return; a mutator may await nothing but its transaction`, cause }
    }
    if (last > serial || (last === serial && !attempt.isRepeated)) return untraceable()
    try {
      await executed?.partsApplied()
      return { version: await this.mark.version() }
    } catch (cause) {
      throw new HarmonyError('COMMIT_UNKNOWN', `${name} was committed, but this peer cannot read that yet`, { cause })
    }
  }
}
