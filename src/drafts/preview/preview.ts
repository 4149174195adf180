/**
 * What the drafts would write. They run one after the other on one state of the database, as the
 * sender would run them. Nothing of it is committed.
 *
 * D8  A draft runs again only if something that it has read has changed. Otherwise the next preview
 *     takes over its writes.
 * D14 A draft that fails here says why (`Draft.wouldBeRefused`), unless its run lacked something
 *     that the sender has.
 */

import type { Database, DraftRefusal } from '../../api/types.ts'
import { equalBytes } from '../../base/bytes.ts'
import { crc32c } from '../../base/checksum.ts'
import { type ErrorCode, isHarmonyError } from '../../base/errors.ts'
import { headOf } from '../../core-ports/encoding/document-head.ts'
import { endsWithin } from '../../core-ports/pause.ts'
import type { CoreOp, CoreSnapshot, Data } from '../../core-ports/ports.ts'
import { RangeSet } from '../../core-ports/range-set.ts'
import { hasPassed, type Watermark } from '../../core-ports/serial-gaps.ts'
import type { AwaitedRuns } from '../../database/awaited-runs.ts'
import { calledBy } from '../../database/transaction/callers.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { codeOf, refusalOf } from '../format/refusal.ts'
import type { Call } from '../life/call.ts'
import { isPutOrUpsert } from '../life/machine.ts'
import type { NewSerials } from '../outbox/new-serials.ts'
import type { ExecutedWatermark } from '../send/executed-watermark.ts'
import type { AnyMutator } from '../send/sender.ts'
import { type CommittedState, DraftedState, type TransactionCore } from './drafted-state.ts'
import { PreviewRun, type RecordingHost } from './preview-run.ts'
import { type Lack, Trace } from './trace.ts'

export interface PreviewHost extends RecordingHost {
  /** Only if a screen waits for the preview. */
  readonly runs?: AwaitedRuns
  readonly watermark: ExecutedWatermark
  readonly newSerials: NewSerials
  readonly mutators: ReadonlyMap<string, AnyMutator>
  /** As `Bases.isAwaited`. */
  awaitsBase(call: Call): boolean
  /** Another object at each call, because a mutator may change it. */
  argumentOf(call: Call): unknown
  /** Whether the preview leaves out this draft and all later ones. */
  readonly endsBefore?: ((next: Call) => boolean) | undefined
  /** Stores the defaults that a run has drawn. Never rejects. */
  saveDefaults(call: Call): Promise<void>
  /** `Draft.wouldBeRefused` of some drafts has changed. */
  onForeseen(): void
  /** A database like the real one, over another core. */
  over(core: TransactionCore): Pick<Database, 'transaction'>
}

/** The state on which drafts run. */
export interface Ground extends CommittedState {
  /** Equal for states with the same rows. */
  readonly identity: unknown
}

export const groundOf = (core: Data, snapshot: CoreSnapshot): Ground => ({
  core,
  below: { getMany: (keys, options) => core.getMany(keys, options), scan: request => core.scan(request) },
  snapshot,
  identity: `${core.timeline?.()} ${snapshot.version}`,
})

/** The page waits for the drafts, so one that takes longer is not shown. */
const runMs = 2000
/** Errors of the store, not of the draft. Omitting the draft for them would undo it on screen. */
const ofTheStore: readonly ErrorCode[] = ['SNAPSHOT_TOO_OLD', 'CLOSED', 'STORAGE_LOST']
/** A mutator that awaits only its transaction ends this soon after it. */
const endMs = 500

/** One run of a draft. */
interface Step {
  readonly call: Call
  readonly trace: Trace
  /** Empty if the run has failed. */
  readonly ops: readonly CoreOp[]
  readonly refusal?: DraftRefusal | undefined
  /** The run has asked for a space, which a preview does not have. */
  readonly hasNamedSpace?: boolean | undefined
  /** The names of the documents that an insert or a mutator has created. */
  readonly created?: Iterable<string> | null | undefined
  readonly inserted?: Call['inserted']
  /** The name of the document that a put or an upsert may create. Its run does not tell. */
  readonly put?: string | undefined
  /** The era of the defaults with which the draft ran. */
  readonly era: number
}

export type ShownCreator = Pick<Step, 'call' | 'inserted'>

type Put = CoreOp & { readonly type: 'put' }

/** Live results show a document without the version of its schema. */
const startOf = ({ value }: Put): number => headOf(value, 0, value.length).from

const isCurrent = ({ call, era }: Step): boolean => call.defaults.era === era

export class Preview {
  readonly ground: Ground
  readonly state: DraftedState
  /** What the drafts have read. */
  ranges = new RangeSet([])
  /** The drafts of a guest that lack rows which its host may have. */
  readonly lacking: Call[] = []
  isPartial = false
  private readonly steps: Step[] = []
  /** Says which drafts are part of that state. Undefined: it was not read. */
  private executed: Watermark | undefined
  /** Pending saves of defaults, which must be stored before they are shown. */
  private readonly saving: Promise<void>[] = []
  private db: Pick<Database, 'transaction'> | undefined
  /** The puts that are shown, by the checksums of their values. Made when it is first needed. */
  private byValue: Map<number, { readonly call: Call; readonly op: Put }[]> | undefined
  private byCreated: Map<string, Step> | undefined
  private readonly byPut = new Map<string, Call>()

  private constructor(ground: Ground) {
    this.state = new DraftedState(ground)
    this.ground = ground
  }

  /**
   * @param former An earlier preview, of any state.
   * @throws SNAPSHOT_TOO_OLD, CLOSED, and other errors of the core.
   */
  static async of(ground: Ground, calls: readonly Call[], host: PreviewHost, former?: Preview): Promise<Preview> {
    const { below, snapshot } = ground
    const preview = new Preview(ground)
    if (calls.length === 0) return preview
    const isSameBase = former !== undefined && former.ground.identity === ground.identity
    // The state may have drafts already whose sender does not know that yet.
    const executed = (isSameBase ? former.executed : undefined) ?? (await host.watermark.lastIn(below, snapshot))
    preview.executed = executed
    const { serial } = executed
    const upTo = host.newSerials.areUnsent(serial) ? await host.newSerials.executedUpTo(serial) : serial
    const waiting = calls.filter(
      ({ stored }) => stored === undefined || stored.serial > upTo || !hasPassed(executed, stored.serial),
    )
    const steps = former?.steps ?? []
    const same = isSameBase ? preview.takeSame(waiting, steps) : 0
    await preview.takeOthers(waiting.slice(same), steps.slice(same), host)
    await Promise.all(preview.saving)
    if (!preview.steps.every(isCurrent)) return Preview.of(ground, calls, host, preview)
    preview.ranges = new RangeSet([host.watermark.range, ...preview.steps.flatMap(({ trace }) => trace.ranges)])
    const refusals = new Map(preview.steps.map(({ call, refusal }) => [call, refusal]))
    if (calls.filter(call => call.foresee(refusals.get(call))).length > 0) host.onForeseen()
    return preview
  }

  get calls(): readonly Call[] {
    return this.steps.map(({ call }) => call)
  }

  get writes(): readonly Pick<Step, 'call' | 'ops' | 'hasNamedSpace'>[] {
    return this.steps
  }

  get lacks(): readonly Lack[] {
    return this.steps.flatMap(({ trace }) => trace.lacks)
  }

  /** A draft could not read something, so other rows may give it another outcome. */
  get isBlocked(): boolean {
    return (
      this.lacking.length > 0 ||
      this.steps.some(({ trace }) => trace.reach === 'this state' || trace.assumed.length > 0)
    )
  }

  /** The drafts that have created documents, by the names of those. */
  get creators(): ReadonlyMap<string, ShownCreator> {
    this.byCreated ??= new Map(this.steps.flatMap(step => [...(step.created ?? [])].map(name => [name, step])))
    return this.byCreated
  }

  /** Whether a draft that is not committed may have created this document. */
  creates(document: string): boolean {
    const creator = this.creators.get(document)?.call ?? this.byPut.get(document)
    return creator !== undefined && (!creator.isDecided || creator.state === 'refused')
  }

  /** The draft that this value comes from. */
  authorOf(value: Uint8Array): Call | undefined {
    if (this.byValue === undefined) {
      this.byValue = new Map()
      for (const { call, ops } of this.steps) {
        for (const op of ops) {
          if (op.type !== 'put' || this.state.writes.get(op.key) !== op) continue
          const checksum = crc32c(op.value, 0, startOf(op))
          const alike = this.byValue.get(checksum)
          if (alike === undefined) this.byValue.set(checksum, [{ call, op }])
          else alike.push({ call, op })
        }
      }
    }
    const alike = this.byValue.get(crc32c(value))
    return alike?.findLast(({ op }) => equalBytes(op.value.subarray(startOf(op)), value))?.call
  }

  /** Takes over the first steps of a preview of the same state, and returns how many. */
  private takeSame(calls: readonly Call[], steps: readonly Step[]): number {
    for (const [i, step] of steps.entries()) {
      if (step.call !== calls[i] || step.trace.reach === 'none' || !isCurrent(step)) break
      this.take(step)
    }
    return this.steps.length
  }

  /** @param steps Of drafts that have run on other data, or after other drafts. */
  private async takeOthers(calls: readonly Call[], steps: readonly Step[], host: PreviewHost): Promise<void> {
    const known = new Map(
      steps.filter(step => step.trace.reach === 'any state' && isCurrent(step)).map(step => [step.call, step]),
    )
    await this.state.prepare(calls.flatMap(call => known.get(call)?.trace ?? []))
    for (const call of calls) {
      this.isPartial = host.endsBefore?.(call) === true
      if (this.isPartial) return
      const step = known.get(call)
      const trace = step && (await this.state.repeat(step.trace))
      this.take(step && trace ? { ...step, trace } : await this.run(call, host))
    }
  }

  private take(step: Step): void {
    this.steps.push(step)
    if (step.put !== undefined && !this.byPut.has(step.put)) this.byPut.set(step.put, step.call)
    if (step.trace.lacks.length > 0) this.lacking.push(step.call)
    for (const op of step.ops) this.state.writes.set(op)
  }

  private async run(call: Call, host: PreviewHost, retries = 1, record = new PreviewRun(call, host)): Promise<Step> {
    const { mutators, elsewhere } = host
    const mutator = call.codeIn(mutators)
    const trace = new Trace()
    let ops: readonly CoreOp[] = []
    // The ids of a guest follow from the serial.
    if (elsewhere !== undefined) await call.added.catch(() => {})
    const { era } = call.defaults
    if (call.isHanging || host.awaitsBase(call)) trace.reach = 'none'
    if (mutator === undefined || trace.reach === 'none') return { call, trace, ops, era }
    let running: Promise<unknown> | undefined
    let own: CoreTransaction | undefined
    let refusal: DraftRefusal | undefined
    let ofCreator: unknown
    this.state.trace = trace
    this.state.onWrite = written => {
      ops = written
    }
    this.db ??= host.over(this.state)
    const awaited = call.isOfApp ? host.runs?.begin(mutator, this.state) : undefined
    try {
      await this.db.transaction(
        async tx => {
          own = tx as CoreTransaction
          record.begin(own.defaults)
          const run = () => call.inContext(() => mutator(calledBy(tx, elsewhere?.who()), host.argumentOf(call)))
          running = Promise.resolve(awaited === undefined ? run() : awaited.call(run))
          await running
          ofCreator = record.failureOfCreator()
          if (ofCreator !== undefined) throw ofCreator
          if (own.defaults.author !== undefined) await own.defaults.author.assertMigrated()
        },
        // Another attempt would read the same state.
        { retries: 0, timeoutMs: runMs },
      )
    } catch (error) {
      if (isHarmonyError(error, 'TIMEOUT')) {
        // The time also runs out if this page, or the holder of its store, is frozen.
        if (retries > 0 && (await endsWithin(this.state.clock, endMs, Promise.resolve(running))))
          return await this.run(call, host, retries - 1)
        trace.reach = 'none'
        call.isHanging = true
        const end = (): void => {
          call.isHanging = false
        }
        Promise.resolve(running).then(end, end)
      }
      if (isHarmonyError(error) && ofTheStore.includes(error.code)) throw error
      // The failure of a creator follows from no assumption of this run.
      if (trace.assumed.length > 0 && ofCreator === undefined) trace.doubt()
      // A preview has no other spaces, and a guest's host can read what is forbidden to the guest.
      const reason = trace.reach === 'any state' && own?.hasNamedSpace !== true ? refusalOf(error) : undefined
      if (reason !== undefined) refusal = { code: codeOf(error), reason }
    } finally {
      this.state.trace = undefined
      awaited?.end()
    }
    // What a mutator makes of other data that this device lacks cannot be known.
    const isGuess = trace.assumed.some(key => !ops.some(op => equalBytes(op.key, key)))
    if (isGuess) trace.doubt()
    if (isGuess && call.isOfApp) ops = []
    if (!record.end(ops.length > 0 ? 'shown' : refusal ? 'refused' : 'unknown'))
      return this.run(call, host, retries, record)
    if (!call.defaults.isSaved) {
      const saving = host.saveDefaults(call)
      // Another tab may have shown other defaults. The screen does not wait for a draft made here.
      if (!call.isOwn) this.saving.push(saving)
    }
    if (ops.length === 0) return { call, trace, ops, refusal, era, hasNamedSpace: own?.hasNamedSpace }
    const put = call.target && isPutOrUpsert(call.target) && !call.isOnSeen ? call.target.name : undefined
    return { call, trace, ops, refusal, era, created: call.created, inserted: call.inserted, put }
  }
}
