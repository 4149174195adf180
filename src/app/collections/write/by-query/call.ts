/**
 * Runs a call of `updateMany` or `deleteMany` outside transactions: as one transaction, or with
 * `atomic: false` as one for each batch. A guest or a member first asks its host to run each
 * (`../intent.ts`).
 *
 * K31 The call first waits for the earlier drafts that may touch its collection, because the user
 *     has chosen it by a screen that shows them. Later ones wait for the call.
 */

import type { QueryWriteOptions } from '../../../../api/collection-types.ts'
import { detailsOf, withDetails } from '../../../../base/error-details.ts'
import { HarmonyError, isHarmonyError } from '../../../../base/errors.ts'
import { endsWithin } from '../../../../kv/clocks/pause.ts'
import { timeoutClock } from '../../../../kv/clocks/timeout-clock.ts'
import { unlessAborted } from '../../../../kv/database/abort.ts'
import { type KeyedCall, partOfCall } from '../../../../kv/database/keyed-call.ts'
import { stalledMs } from '../../../../kv/database/layers/collection-layer.ts'
import { type Pacing, paced } from '../../../../kv/database/pacing.ts'
import { refuseInnerWrite } from '../../../../kv/database/transaction/inner-writes.ts'
import { batchOpsMax } from '../../../../kv/options/limits.ts'
import { documentWriteNames, optionsOf } from '../../../../kv/options/option-names.ts'
import {
  flag,
  idempotencyKeyOf,
  inState,
  invalid,
  readOptions,
  shown,
  signalOf,
} from '../../../../kv/options/options.ts'
import type { Fields } from '../../format/layout.ts'
import type { Definition } from '../../schema/definitions.ts'
import type { CollectionSpace } from '../../space.ts'
import type { Intent, Matches } from '../intent.ts'
import { lookAtCatalog } from '../write.ts'
import { PatientSource } from './patient-source.ts'
import { type QueryWrite, type QueryWriter, type QueryWritten, selectedIn } from './query-write.ts'
import type { Group, Selected } from './selected.ts'

const optionNames = { ...documentWriteNames, atomic: 1, onProgress: 1 }

/** The sizes of the documents are unknown, so the first batch is small, and later ones grow. */
const batchSize = { first: 16, growth: 8, max: 1000 } as const
const keysWanted = batchOpsMax / 2
/** For a guest, half of what a host takes by default. */
const bytesWanted = { peer: 2 * 1024 * 1024, guest: 128 * 1024 } as const
/** The time that a batch may take beyond the fastest one. A host rations the time for rules. */
const msWanted = { peer: 2_500, guest: 500 } as const

export class QueryCall {
  private readonly space: CollectionSpace
  private readonly definition: Definition
  private readonly write: QueryWrite
  private readonly given: QueryWriteOptions
  private readonly pacing: Pacing
  /** Undefined if this database has to select the documents itself. */
  private readonly intent: Intent | undefined
  private readonly keyed: KeyedCall | undefined
  private count = 0

  /** @throws VALIDATION, ABORTED */
  constructor(space: CollectionSpace, definition: Definition, write: QueryWrite, options?: QueryWriteOptions) {
    refuseInnerWrite(space.core)
    const given = { ...optionsOf(options, optionNames) }
    const { atomic = true, onProgress } = given
    if (onProgress !== undefined && typeof onProgress !== 'function')
      throw invalid(`onProgress must be a function, not ${shown(onProgress)}`)
    const key = idempotencyKeyOf(given)
    if (!flag(atomic, 'atomic') && key !== undefined)
      throw invalid('an idempotencyKey names one commit, but atomic: false makes many; leave out one of them')
    this.space = space
    this.definition = definition
    this.write = write
    this.given = given
    this.pacing = { core: space.core, options: readOptions(given), signal: signalOf(given) }
    this.intent = space.intentOf(definition, write)
    const limits = { timeoutMs: this.pacing.options.timeoutMs, signal: this.pacing.signal }
    this.keyed = key === undefined ? undefined : space.keyedCalls.begin(key, `${definition.name} ${write.kind}`, limits)
  }

  async run(): Promise<{ count: number }> {
    const { space, definition } = this
    const { options, signal } = this.pacing
    const untilMs = timeoutClock(space.core.clock).now() + options.timeoutMs
    const drafts = space.amongDrafts(definition.name)
    let admitWrites: (() => void) | undefined
    const admitLater = (): void => {
      admitWrites?.()
      drafts?.admitLater()
    }
    // The function of an earlier write may await a draft that this call holds.
    const admitIfStalled = (work: Promise<unknown>, timeoutMs = options.timeoutMs): void => {
      if (drafts === undefined) return
      const afterMs = Math.min(stalledMs, options.timeoutMs / 4, timeoutMs / 4)
      const cancel = space.core.clock.after(afterMs, () => drafts.admitLater())
      work.then(cancel, cancel)
    }
    try {
      admitWrites = await space.order.alone(space, definition, { timeoutMs: options.timeoutMs, signal }, admitIfStalled)
      if (drafts?.earlier !== undefined) await this.awaitDrafts(drafts.earlier, untilMs)
      // An async change may wait for a later write, which would otherwise wait for this call.
      const write = reportingAsync(this.write, admitWrites)
      // A direct write would time out behind many batches, but a draft can wait.
      if (this.given.atomic === false) await this.inBatches(write, (await this.select(admitWrites)).groups())
      else this.report(await this.commitOnce(write))
      return { count: this.count }
    } catch (error) {
      throw this.explained(error)
    } finally {
      admitLater()
    }
  }

  /** @throws TIMEOUT, NO_QUORUM, ABORTED */
  private async awaitDrafts(drafts: Promise<unknown>, untilMs: number): Promise<void> {
    const { core, signal } = this.pacing
    const clock = timeoutClock(core.clock)
    const leftMs = (): number => Math.max(1, Math.ceil(untilMs - clock.now()))
    const waiting = unlessAborted(drafts, signal, false)
    if (!(await endsWithin(clock, leftMs(), waiting)))
      throw new HarmonyError(
        this.space.core.statusSnapshot().cluster.health === 'no-quorum' ? 'NO_QUORUM' : 'TIMEOUT',
        `${this.write.kind} waits for earlier drafts, which were not committed within timeoutMs; nothing was changed. Retry, call it in a mutator to queue it behind them, or in db.transaction to overtake them`,
      )
    await waiting
    if (this.given.atomic !== false && this.given.timeoutMs !== undefined) this.given.timeoutMs = leftMs()
  }

  /** All ids come first, so a document that a batch moves within the index is not met again. */
  private async select(onSnapshot: () => void): Promise<Selected> {
    const { space, pacing } = this
    const source = new PatientSource(pacing, () => space.source.ended())
    const selectIn = async (snapshot: Promise<string>): Promise<Selected> => {
      const options = inState(pacing.options, await snapshot)
      const state = { source, options, lock: undefined, catalogs: space.catalogs, isOne: false }
      return selectedIn(state, this.definition, this.write).catch(error => {
        // The plan is from an earlier state. This one may have the index that the rules demand.
        if (!isHarmonyError(error, 'FORBIDDEN') || source.snapshot === snapshot) throw error
        return selectIn(source.snapshot)
      })
    }
    const selecting = source.snapshot.then(() => {
      onSnapshot()
      return selectIn(source.snapshot)
    })
    return unlessAborted(
      selecting.finally(() => source.release()),
      pacing.signal,
      false,
    )
  }

  private async inBatches(write: QueryWrite, groups: Iterator<Group, undefined>): Promise<void> {
    const role = this.space.isGuest ? 'guest' : 'peer'
    const clock = timeoutClock(this.space.core.clock)
    let [beganMs, fastestMs] = [0, Number.POSITIVE_INFINITY]
    const waiting: Group[] = []
    let growth: number = batchSize.growth
    /** The UNIQUE error of a smaller batch. A larger one may pass, if it frees the unique value. */
    let collision: HarmonyError | undefined
    for (let size: number = batchSize.first; ;) {
      while (waiting.length <= size) {
        const { value } = groups.next()
        if (value === undefined) break
        waiting.push(value)
      }
      const batch = waiting.slice(0, size)
      if (batch.length === 0) return
      const commit = (): Promise<QueryWritten> => {
        beganMs = clock.now()
        return this.commit(write, batch.flat())
      }
      const written = await paced(this.pacing, commit).catch(error => {
        if (isHarmonyError(error, 'UNIQUE') && waiting.length > size) collision = error
        else if (batch.length === 1 || !mayPassIfSmaller(error)) throw error
        else if (collision !== undefined) throw isHarmonyError(error, 'TOO_LARGE') ? collision : error
      })
      if (written === undefined && collision !== undefined) {
        size *= 2
        continue
      }
      if (written === undefined) {
        size = batch.length >> 1
        // The limit is near, and only a failure shows where.
        growth = 1.1
        continue
      }
      collision = undefined
      waiting.splice(0, size)
      const tookMs = clock.now() - beganMs
      fastestMs = Math.min(fastestMs, tookMs)
      this.report(written)
      const spare = Math.min(fastestMs + msWanted[role], this.pacing.options.timeoutMs / 2) / tookMs
      // The time of a rule that counts grows with the square of the size.
      const byTime = Math.min(spare, Math.sqrt(spare))
      const factor = Math.min(growth, byTime, keysWanted / written.keys, bytesWanted[role] / written.bytes)
      size = Math.min(batchSize.max, Math.ceil(factor * size))
    }
  }

  /** A repetition gets the count of the first call (ONCE2). @throws EXISTS if that is not known. */
  private commitOnce(write: QueryWrite): Promise<Pick<QueryWritten, 'count'>> {
    const { keyed } = this
    if (keyed === undefined) return this.commit(write)
    return keyed.settle<Pick<QueryWritten, 'count'>>(this.commit(write), ({ result, ofHost }) => {
      if (result !== undefined) return result[0] as QueryWritten
      if (ofHost === undefined) throw keyed.lostResult()
      return { count: (ofHost as Matches)[0] }
    })
  }

  private async commit(write: QueryWrite, ids?: readonly Uint8Array[]): Promise<QueryWritten> {
    const { atomic: _, onProgress: __, ...given } = this.given
    const options = { ...given, [partOfCall]: this.keyed }
    const { name } = this.definition
    const intent = this.intent && { ...this.intent, ids }
    if (intent !== undefined) {
      const clock = timeoutClock(this.space.core.clock)
      const untilMs = clock.now() + this.pacing.options.timeoutMs
      const leftMs = (): number => Math.max(1, Math.ceil(untilMs - clock.now()))
      // Retry only at the write rate limit, where the host has not looked for matches yet.
      const only = { limit: 'writesPerSecond', untilMs }
      const written = await paced(this.pacing, () => this.onHost(intent, leftMs), only)
      if (written !== undefined) return written
      if (options.timeoutMs !== undefined) options.timeoutMs = leftMs()
    }
    return this.space.transaction(
      tx => (tx.collections as Readonly<Record<string, QueryWriter>>)[name]!.writeByQuery(write, ids),
      // Beside busy writers, a smaller batch helps more than another attempt.
      ids !== undefined && ids.length > batchSize.first ? { ...options, retries: 2 } : options,
    )
  }

  /** Undefined if the host has declined. */
  private async onHost(intent: Intent, leftMs: () => number): Promise<QueryWritten | undefined> {
    const { core, signal } = this.pacing
    const target = this.space.writing({ keyed: this.keyed, timeoutMs: leftMs() })
    // A read waits for the connection.
    if (core.statusSnapshot().cluster.health === 'no-quorum')
      await unlessAborted(lookAtCatalog(target, this.definition), signal, false)
    try {
      const done = await unlessAborted(target.host!.intend(intent), signal, true)
      if (done === undefined) return undefined
      const [count, bytes] = done.result as Matches
      return { count, keys: count * (1 + this.definition.indexes.length), bytes }
    } catch (error) {
      if (isNoMatch(error)) return { count: 0, keys: 0, bytes: 0 }
      throw error
    }
  }

  private report({ count }: Pick<QueryWritten, 'count'>): void {
    this.count += count
    if (count > 0) this.given.onProgress?.({ count: this.count })
  }

  private explained(cause: unknown): unknown {
    if (!isHarmonyError(cause)) return cause
    const { count } = this
    const { code, issues } = cause
    const isTooMany = code === 'TOO_LARGE' && issues.length === 0 && this.given.atomic !== false
    if (count === 0 && !isTooMany) return cause
    const outcome =
      count === 0
        ? `Nothing was changed. With { atomic: false }, ${this.write.kind} works in batches at any size`
        : `Earlier batches have changed ${count} documents, and stay committed`
    const details = { issues, cause: cause.cause ?? cause, retryable: false, maybeCommitted: count > 0 }
    return withDetails(new HarmonyError(code, `${cause.message}. ${outcome}`, details), detailsOf(cause))
  }
}

const isNoMatch = (error: unknown): boolean => isHarmonyError(error, 'ABSENT') && detailsOf(error).intent === 'no-match'

function reportingAsync(write: QueryWrite, onAsync: () => void): QueryWrite {
  if (typeof write.change !== 'function') return write
  const change = (document: Fields): unknown => {
    const result = (write.change as typeof change)(document)
    if (result instanceof Promise) onAsync()
    return result
  }
  return { ...write, change }
}

const mayPassIfSmaller = (error: unknown): boolean =>
  isHarmonyError(error) && !error.maybeCommitted && ['TOO_LARGE', 'CONFLICT', 'SNAPSHOT_TOO_OLD'].includes(error.code)
