/**
 * Executes the writes and calls of one guest on its host, each as a transaction of the host.
 *
 * U8   The record of the visitor changes in the same write. A guest whose host died repeats the
 *      write, with the same number, at another host, and is told what happened.
 * U9   Guests use neither sessions nor idempotency keys of members: a flood would push those out.
 * U10  Each write checks which rules are in force, so a host with older ones can commit none.
 */

import type { Database, Who } from '../../api/types.ts'
import type { Budget } from '../../base/budget.ts'
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { encodeValue } from '../../core/encoding/value-encode.ts'
import { EntryReader } from '../../core/entries.ts'
import { readDefaults } from '../../core/options.ts'
import { nextRow } from '../../core/own-row.ts'
import type { Data } from '../../core/ports.ts'
import { blockedRow } from '../../database/guest-access.ts'
import { bytesOf } from '../../database/transaction/own-writes.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { parseBuiltIn } from '../../drafts/built-in.ts'
import type { Clock } from '../../platform.ts'
import { roughOps } from '../../shard/additions/addition.ts'
import { parseVersion } from '../../shard/versioned.ts'
import type { Answer } from '../protocol/answers.ts'
import { returnCall } from '../protocol/copied-rows.ts'
import { ForGuest, limited, overLimit } from '../protocol/errors.ts'
import { type CallRequest, visitorName, type WriteRequest } from '../protocol/requests.ts'
import { isRow } from '../protocol/rows.ts'
import { GuestAdditions, refusedAddition, sumOfWrite } from '../rules/additions.ts'
import { checkConditions } from '../rules/conditions.ts'
import { restoring } from '../rules/document-rights.ts'
import { DocumentWrites, type DocumentWritesHost } from '../rules/document-writes.ts'
import { asRefusal, writeOfDraft } from '../rules/drafted-writes.ts'
import type { GuestLimits } from '../rules/limits.ts'
import { noRights, type ReadRule } from '../rules/read-rule.ts'
import type { Rules } from '../rules/rules.ts'
import { concealed } from '../rules/total-refusals.ts'
import type { WriteRules } from '../rules/write-rules.ts'
import type { WriteOrder } from './allowances.ts'
import { type Admitted, isBlockedBy } from './blocked-guests.ts'
import { deriveIds } from './call-ids.ts'
import { CallResult, type Outcome, tabResultRow } from './call-results.ts'
import type { DecodedLoad } from './decoded-load.ts'
import type { GuestCalls } from './guest-calls.ts'
import type { GuestQueue } from './guest-queue.ts'
import {
  afterWrite,
  dayOf,
  newVisitor,
  type RulesInForce,
  rulesRow,
  usedKeyRow,
  type VisitorRecord,
  visitorRow,
} from './guest-rows.ts'
import { PageFields } from './page-fields.ts'
import type { RightsWatch } from './rights-watch.ts'
import type { SealedRows } from './sealed-rows.ts'
import { WorkTime, type WorkTimeHost } from './work-time.ts'

export interface WritesHost extends DocumentWritesHost, WorkTimeHost {
  readonly db: Pick<Database, 'begin'>
  /** Below `db`. */
  readonly core: Pick<Data, 'lineage' | 'getMany'>
  readonly clock: Pick<Clock, 'now' | 'wall' | 'after'>
  readonly rules: Pick<Rules, 'access'>
  readonly writeRules: WriteRules
  readonly calls: GuestCalls
  readonly sealed: SealedRows
  readonly queue: Pick<GuestQueue, 'together'>
  readonly readRule: ReadRule
  /** The rules that are in force on this host. */
  readonly inForce: RulesInForce
  /** Writes of all guests that are being executed. */
  readonly writing: { count: number; readonly load: DecodedLoad }
}

export interface Writer extends Admitted {
  readonly who: Who
  readonly visitor: string
  readonly run: string
  /** As `Entrant.account`. Such a writer leaves no mark. */
  readonly account?: string | undefined
  /** Default: one of its own. */
  readonly order?: WriteOrder | undefined
  /** The version of the protocol. Guests before version 2 are told no results. */
  readonly protocol?: number
  readonly rights: Pick<RightsWatch, 'in' | 'reach' | 'current'>
  /** Milliseconds of the event loop that it has left. */
  readonly busy: Budget
}

type Written = Answer & { readonly type: 'written' }

const writeMs = 10_000
/** The next attempt takes a new state and new locks. */
const repeated: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['CONFLICT', 'SNAPSHOT_TOO_OLD', 'DEADLOCK'])
const attemptsMax = 30
const pauseMsMax = 64
/** Per connection. A page sends one write and one call at a time, and repeats late ones. */
const pendingMax = 8

export class GuestWrites {
  private readonly host: WritesHost
  private readonly writer: Writer
  /** The lineage of the data that the guest knows. */
  private readonly lineage: string | undefined
  private readonly time: WorkTime
  private readonly order: WriteOrder
  private readonly additions = new GuestAdditions()
  private pending = 0
  private page: PageFields | undefined

  constructor(host: WritesHost, writer: Writer) {
    this.host = host
    this.writer = writer
    this.order = writer.order ?? { last: Promise.resolve() }
    this.time = new WorkTime(host, writer.busy)
    this.lineage = host.core.lineage?.()
  }

  /** Resolves when the writes so far have an outcome. */
  get settled(): Promise<unknown> {
    return this.order.last
  }

  /** Writes of a tab are executed one after the other. */
  write(request: WriteRequest | CallRequest): Promise<Written> {
    const { writing, limits } = this.host
    if (request.type === 'write' && hasLongValue(request, limits)) return Promise.reject(tooLong(limits))
    if (writing.count >= limits.writesInFlight)
      return Promise.reject(overLimit('writesInFlight', 'the host is busy with writes of other guests'))
    if (this.pending >= pendingMax)
      return Promise.reject(overLimit('writesInFlight', `a connection has at most ${pendingMax} writes at a time`))
    writing.count++
    this.pending++
    const written = this.order.last
      .then(() => writing.load.during(request, () => this.execute(request)))
      .finally(() => {
        writing.count--
        this.pending--
      })
    this.order.last = written.catch(() => {})
    return written
  }

  private async execute(request: WriteRequest | CallRequest): Promise<Written> {
    const { clock } = this.host
    const endMs = clock.now() + writeMs
    await this.host.queue.together()
    const leavesTrace =
      this.writer.account === undefined || (request.type === 'call' && !!request.direct?.idempotencyKey)
    let mayCommit = false
    for (let attempt = 0; ; attempt++) {
      try {
        await this.time.available()
        return await this.attempt(request, Math.max(1, endMs - clock.now()))
      } catch (error) {
        const refusal =
          (isDraft(request) ? undefined : refusedAddition(error, this.writer.protocol ?? 1)) ??
          (request.type === 'call' ? this.host.calls.refusalOf(error, request.name) : undefined)
        if (refusal !== undefined) throw refusal
        // After an unknown outcome, the next attempt finds out.
        const isRepeated = isHarmonyError(error) && (error.maybeCommitted ? leavesTrace : repeated.has(error.code))
        mayCommit ||= isHarmonyError(error) && error.maybeCommitted
        if (!isRepeated || attempt >= attemptsMax || clock.now() >= endMs) {
          // If it could not, the guest must not take the write for undone.
          const isUndecided = isHarmonyError(error) || (error instanceof ForGuest && error.error.retryable)
          if (!mayCommit || !isUndecided) throw error
          // An outbox repeats its call until a host knows. Other writes have callers who wait.
          throw isDraft(request) ? undecided() : new HarmonyError('COMMIT_UNKNOWN', error.message, { cause: error })
        }
        await new Promise<void>(resolve => void clock.after(Math.min(pauseMsMax, 2 ** attempt), resolve))
      }
    }
  }

  private async attempt(request: WriteRequest | CallRequest, timeoutMs: number): Promise<Written> {
    const tx = (await this.host.db.begin({ timeoutMs })) as unknown as CoreTransaction
    try {
      // A schema that never returns must not keep its place among the writes of all guests.
      const late = new Promise<never>((_, reject) => tx.whenEnded(why => why.code === 'TIMEOUT' && reject(why)))
      const { version, result } = await Promise.race([this.committed(tx, request), late])
      return { type: 'written', version, ...((this.writer.protocol ?? 1) >= 2 && { result }) }
    } finally {
      await tx.rollback()
    }
  }

  private async committed(tx: CoreTransaction, request: WriteRequest | CallRequest): Promise<Outcome> {
    const { version: before, result } = await this.fill(tx, request)
    if (before !== undefined) return { version: before, result }
    const { additions = [] } = tx.writes
    const committed = await tx.commit().catch(error => {
      const sent = request.type === 'write' ? request.ops : []
      throw concealed(error, { additions, sent, rights: this.writer.rights.current, documents: this.host.documents })
    })
    const version = parseVersion(committed.version) ?? 0
    // Its live results are to show what it may read after its own write. That stands in any case.
    await this.writer.rights.reach(version).catch(() => {})
    return { version, result: (request.type === 'write' ? sumOfWrite(tx, request) : undefined) ?? result }
  }

  /** The result has a version if the write has been executed before. */
  private async fill(tx: CoreTransaction, request: WriteRequest | CallRequest): Promise<Partial<Outcome>> {
    const { who, visitor, account } = this.writer
    const { limits, inForce, clock } = this.host
    const { serial, startVersion } = request
    const run = request.type === 'call' ? request.run : this.writer.run
    const idempotencyKey = request.type === 'call' ? undefined : request.idempotencyKey
    const used = idempotencyKey === undefined ? undefined : usedKeyRow(who.id, idempotencyKey)
    const isVisitor = account === undefined && who.id === visitorName(visitor)
    // A user who has signed in has one quota for all devices.
    const quotaRow = visitorRow(isVisitor ? visitor : (account ?? who.id))
    const keys = [rulesRow, blockedRow(who.id), visitorRow(visitor), quotaRow, ...(used === undefined ? [] : [used])]
    const rows = new EntryReader(await tx.entriesOf(keys, readDefaults, undefined))
    const [rules, blocked, own, quota, use] = keys.map(() => nextRow(rows))
    // Its conditions mean nothing in the room that the peer has joined. The guest comes back there.
    if (this.host.core.lineage?.() !== this.lineage) throw new ForGuest(restoring())
    const record = (own?.value as VisitorRecord | undefined) ?? newVisitor
    const tab = record.tabs.find(one => one.run === run)
    // First what has happened: new rules do not undo it. An outbox sends a draft only when all
    // earlier ones are decided, and a refused one leaves no mark.
    const isDone = tab !== undefined && (isDraft(request) ? tab.serial >= serial : tab.serial === serial)
    if (isDone && tab.isMerged) throw merged()
    const doneAt = isDone ? tab.at || own!.at : undefined
    const stored = request.type === 'call' ? new CallResult(request, who.id, visitor) : undefined
    const earlier = stored && (await stored.earlier(tx, doneAt))
    if (earlier !== undefined) return earlier
    if (doneAt !== undefined) return { version: doneAt }
    if (use !== undefined && use.at !== 0) return { version: use.at }

    const now = rules?.value as RulesInForce | undefined
    if (now?.version !== inForce.version || now.hash !== inForce.hash)
      throw new ForGuest(new HarmonyError('NO_QUORUM', 'this host has other rules than the room; retry at another one'))
    if (isBlockedBy(blocked?.value, this.writer)) throw blockedGuest()
    const forgotten = Math.max(record.forgotten, now.forgotten ?? 0)
    if (tab === undefined ? startVersion < forgotten : tab.serial > serial) {
      const message = 'the host no longer knows whether this write took effect; read the keys'
      throw new ForGuest(new HarmonyError('COMMIT_UNKNOWN', message))
    }

    const result = (await this.time.measured(tx, () => this.apply(tx, request))) ?? new Uint8Array(0)
    const day = dayOf(clock.wall())
    const bytes = roughOps(tx.writes).reduce(
      (sum, op) => sum + bytesOf(op),
      used?.length ?? stored?.bytesOf(result) ?? 0,
    )
    if (bytes > limits.bytesPerDay) throw tooLarge(limits)
    const spent = (quota?.value as VisitorRecord | undefined) ?? newVisitor
    const today = (spent.day === day ? spent.bytes : 0) + bytes
    if (today > limits.bytesPerDay) throw usedUp(limits)
    const next = afterWrite(record, own?.at ?? 0, { run, serial, at: 0 }, day, isVisitor ? bytes : 0)
    if (account === undefined) tx.change({ type: 'put', key: visitorRow(visitor), value: encodeValue(next) })
    for (const { run } of record.tabs)
      if (!next.tabs.some(one => one.run === run)) tx.change({ type: 'delete', key: tabResultRow(visitor, run) })
    stored?.store(tx, result, day, account === undefined)
    if (!isVisitor) tx.change({ type: 'put', key: quotaRow, value: encodeValue({ ...newVisitor, day, bytes: today }) })
    if (used !== undefined) tx.change({ type: 'put', key: used, value: encodeValue(day) })
    return { result }
  }

  /** @param fields Those of the page's schemas, for all later calls. */
  declare(fields: Uint8Array): void {
    this.page = new PageFields(this.host.documents?.definitions ?? [], new Uint8Array(fields))
  }

  /** Returns the result of a call. */
  private async apply(tx: CoreTransaction, request: WriteRequest | CallRequest): Promise<Uint8Array | undefined> {
    const { rules, readRule } = this.host
    const isMember = rules.access !== undefined && (await readRule.admits(this.writer.who, tx)) === 'member'
    const { who, rights } = this.writer
    if (request.type === 'write') return void (await this.applyChecked(tx, request, isMember))
    if (isMember && request.name === returnCall) return this.host.sealed.takeBack(tx, request)
    const builtIn = isDraft(request) && !this.host.calls.has(request.name) ? parseBuiltIn(request.name) : undefined
    if (builtIn !== undefined) {
      const { documents, limits } = this.host
      const numbering = documents?.numbering
      const write = await writeOfDraft(tx, { ...builtIn, request }, documents, await rights.in(tx.reads.version!, tx))
      if (documents?.numbering !== numbering) throw new ForGuest(restoring())
      if (hasLongValue(write, limits)) throw tooLong(limits)
      return void (await this.applyChecked(tx, write, isMember).catch(asRefusal))
    }
    if (isDraft(request) && rules.access !== undefined) this.host.sealed.recordDraft(tx, this.writer.visitor, request)
    // Only a draft has been on a screen with ids of its own.
    const settle = isDraft(request)
      ? deriveIds(tx, request, { user: who.id, rights: rights.current.documents, core: this.host.core })
      : () => tx.documentsWritten()
    const result = await this.host.calls.run(request, who, tx, this.page)
    await settle()
    return result
  }

  private async applyChecked(tx: CoreTransaction, request: WriteRequest, isMember: boolean): Promise<void> {
    const { documents } = this.host
    if (documents === undefined || !concernsRows(request)) return this.applyWrite(tx, request, isMember)
    const { numbering } = documents
    const from = await documents.rightFrom(keys => tx.entriesOf(keys, readDefaults, undefined))
    if (from === Number.POSITIVE_INFINITY) throw new ForGuest(restoring())
    const refusal = await this.applyWrite(tx, request, isMember).then(
      () => undefined,
      (error: unknown) => ({ error }),
    )
    // This may be about documents that are closed to the guest, and a refusal would tell of them.
    if (documents.numbering !== numbering) throw new ForGuest(restoring())
    if (refusal !== undefined) throw refusal.error
  }

  private async applyWrite(tx: CoreTransaction, request: WriteRequest, isMember: boolean): Promise<void> {
    const { who } = this.writer
    const { documents, writeRules, readRule } = this.host
    const { pause } = this.time
    const { additions } = request
    if (additions !== undefined) await this.additions.admit(tx, additions, await readRule.decided(who, tx))
    const hasConditions = request.checks.length + request.ranges.length > 0
    // U13: conditions tell of the state of this transaction.
    const rights = hasConditions ? await this.writer.rights.in(tx.reads.version!, tx) : noRights
    const found = await checkConditions(tx, request, rights, documents)
    const changed = new DocumentWrites(this.host, tx, pause)
    await changed.take(request.ops, found)
    // After the conditions: a delta that follows from outdated reads is a conflict, and not BOUND.
    const own = request.ops.filter(({ key }) => !isRow(key))
    const ops = additions === undefined ? own : [...(await this.additions.sums(tx, additions)), ...own]
    // The rule `read` runs in the transaction, so its result still holds at the commit (U6).
    await writeRules.check({ who, isMember, ops, state: tx, pause }, changed, () => readRule.decided(who, tx))
    if (found.taken.size > 0) throw new ForGuest(new HarmonyError('EXISTS', 'there is a document with this id already'))
    if (additions !== undefined) await this.additions.add(tx, additions)
    for (const op of own) tx.change(op)
    await changed.write()
  }
}

const isDraft = (request: WriteRequest | CallRequest): boolean =>
  request.type === 'call' && request.direct === undefined

const hasLongValue = ({ ops }: WriteRequest, { valueBytes }: GuestLimits): boolean =>
  ops.some(op => op.type === 'put' && op.value.length > valueBytes)

function tooLong({ valueBytes }: GuestLimits): ForGuest {
  const advice = 'store less, or raise it in guests.limits or members.limits of the rules'
  const message = `this user writes values of at most ${valueBytes} bytes (limit valueBytes); ${advice}`
  return new ForGuest(new HarmonyError('TOO_LARGE', message))
}

const concernsRows = ({ ops, checks, ranges }: WriteRequest): boolean =>
  [...ops, ...checks].some(({ key }) => isRow(key)) || ranges.some(({ from }) => from !== undefined && isRow(from))

const undecided = (): ForGuest =>
  new ForGuest(new HarmonyError('TIMEOUT', 'the host does not know yet whether this call took effect; repeat it'))

function merged(): ForGuest {
  const message = 'the host did this and then lost it, and a member has merged its result; repeat it if it is missing'
  return new ForGuest(new HarmonyError('COMMIT_UNKNOWN', message))
}

function usedUp({ bytesPerDay }: GuestLimits): ForGuest {
  const message = `too much for today: a guest writes at most ${bytesPerDay} bytes a day`
  return limited('bytesPerDay', message, 'retry after midnight UTC')
}

/** It would not fit on any other day either, and drafts behind it would wait for ever. */
const tooLarge = ({ bytesPerDay }: GuestLimits): ForGuest =>
  new ForGuest(new HarmonyError('TOO_LARGE', `a guest writes at most ${bytesPerDay} bytes a day (limit bytesPerDay)`))

export const blockedGuest = (): ForGuest =>
  new ForGuest(new HarmonyError('UNAUTHORIZED', 'your access has been blocked; sign in again'))
