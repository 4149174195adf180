/**
 * Executes the writes and calls of one guest on its host, each as a transaction of the host.
 *
 * U8   The record of the visitor changes in the same write. A guest whose host died repeats the
 *      write, with the same number, at another host, and is told what happened.
 * U9   Guests use neither sessions nor idempotency keys of members: a flood would push those out.
 * U10  Each write checks which rules are in force, so a host with older ones can commit none.
 */
import { type ErrorCode, HarmonyError, isHarmonyError } from '../base/errors.ts'
import { timestamp } from '../base/ids.ts'
import { keyText } from '../base/key-map.ts'
import type { SpaceCore } from '../database/core.ts'
import { decodeValue } from '../database/encoding/value-decode.ts'
import { encodeValue } from '../database/encoding/value-encode.ts'
import { EntryReader } from '../database/entries.ts'
import { blockedRow } from '../database/guest-access.ts'
import { readDefaults } from '../database/reader.ts'
import { refusalOf } from '../database/refusals.ts'
import { lastKey } from '../database/transaction/merged-page.ts'
import { bytesOf } from '../database/transaction/own-writes.ts'
import type { CoreTransaction } from '../database/transaction/transaction.ts'
import type { Database, Who } from '../database/types.ts'
import type { Clock } from '../platform.ts'
import type { WriteCheck } from '../shard/state-machine/command.ts'
import { parseVersion } from '../shard/versioned.ts'
import type { Answer } from './answers.ts'
import { type Admitted, isBlockedBy } from './blocked-guests.ts'
import { restoring } from './document-rights.ts'
import { conditionsOf, documentOpsOf, isInsert, writeDocuments } from './document-writes.ts'
import { type CallRequest, visitorName, type WriteRequest } from './door.ts'
import { ForGuest, overLimit } from './errors.ts'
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
import type { HostDocuments } from './host-documents.ts'
import type { GuestLimits } from './limits.ts'
import { firstOf, type ReadRights } from './read-rights.ts'
import { noRights } from './read-rule.ts'
import type { RightsWatch } from './rights-watch.ts'
import { isRow } from './rows.ts'
import type { WriteRules } from './write-rules.ts'

export interface WritesHost {
  readonly db: Pick<Database, 'begin'>
  /** Below `db`. */
  readonly core: Pick<SpaceCore, 'lineage'>
  readonly clock: Pick<Clock, 'now' | 'wall' | 'after'>
  readonly limits: GuestLimits
  readonly writeRules: WriteRules
  readonly calls: GuestCalls
  readonly queue: Pick<GuestQueue, 'together'>
  readonly documents: HostDocuments | undefined
  /** Of this host. */
  readonly inForce: RulesInForce
  /** Writes of all guests that are being executed. */
  readonly writing: { count: number }
}

export interface Writer extends Admitted {
  readonly who: Who
  readonly visitor: string
  readonly run: string
  readonly rights: Pick<RightsWatch, 'in' | 'reach'>
}

type Written = Answer & { readonly type: 'written' }

const writeMs = 10_000
/** The next attempt takes a new state and new locks. */
const repeated: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['CONFLICT', 'SNAPSHOT_TOO_OLD', 'DEADLOCK'])
const attemptsMax = 30
const pauseMsMax = 64
const rangeKeysAtOnce = 1_000

export class GuestWrites {
  private readonly host: WritesHost
  private readonly writer: Writer
  /** Of the data that the guest knows. */
  private readonly lineage: string | undefined
  private last: Promise<unknown> = Promise.resolve()

  constructor(host: WritesHost, writer: Writer) {
    this.host = host
    this.writer = writer
    this.lineage = host.core.lineage?.()
  }

  /** Writes of a tab are executed one after the other. */
  write(request: WriteRequest | CallRequest): Promise<Written> {
    const { writing, limits } = this.host
    if (request.type === 'write' && request.ops.some(op => op.type === 'put' && op.value.length > limits.valueBytes)) {
      const message = `guests write values of at most ${limits.valueBytes} bytes (limit valueBytes)`
      return Promise.reject(new ForGuest(new HarmonyError('TOO_LARGE', message)))
    }
    if (writing.count >= limits.writesInFlight)
      return Promise.reject(overLimit('writesInFlight', 'the host is busy with writes of other guests'))
    writing.count++
    const written = this.last.then(() => this.execute(request)).finally(() => writing.count--)
    this.last = written.catch(() => {})
    return written
  }

  private async execute(request: WriteRequest | CallRequest): Promise<Written> {
    const { clock } = this.host
    const endMs = clock.now() + writeMs
    await this.host.queue.together()
    let mayCommit = false
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.attempt(request, Math.max(1, endMs - clock.now()))
      } catch (error) {
        const refusal = request.type === 'call' ? this.host.calls.refusalOf(error, request.name) : undefined
        if (refusal !== undefined) throw refusal
        // After an unknown outcome, the next attempt finds out.
        const isRepeated = isHarmonyError(error) && (repeated.has(error.code) || error.maybeCommitted)
        mayCommit ||= isHarmonyError(error) && error.maybeCommitted
        if (!isRepeated || attempt >= attemptsMax || clock.now() >= endMs) {
          // If it could not, the guest must not take the write for undone.
          const isUndecided = isHarmonyError(error) || (error instanceof ForGuest && error.error.retryable)
          if (!mayCommit || !isUndecided) throw error
          // An outbox repeats its call until a host knows. Other writes have callers who wait.
          throw request.type === 'call'
            ? undecided()
            : new HarmonyError('COMMIT_UNKNOWN', error.message, { cause: error })
        }
        await new Promise<void>(resolve => void clock.after(Math.min(pauseMsMax, 2 ** attempt), resolve))
      }
    }
  }

  private async attempt(request: WriteRequest | CallRequest, timeoutMs: number): Promise<Written> {
    const tx = (await this.host.db.begin({ timeoutMs })) as unknown as CoreTransaction
    try {
      const before = await this.fill(tx, request)
      if (before !== undefined) return { type: 'written', version: before }
      const version = parseVersion((await tx.commit()).version) ?? 0
      // Its live results are to show what it may read after its own write. That stands in any case.
      await this.writer.rights.reach(version).catch(() => {})
      return { type: 'written', version }
    } finally {
      await tx.rollback()
    }
  }

  /** Returns the version of the write if it has been executed before. */
  private async fill(tx: CoreTransaction, request: WriteRequest | CallRequest): Promise<number | undefined> {
    const { who, visitor } = this.writer
    const { limits, inForce, clock } = this.host
    const { serial, born } = request
    const run = request.type === 'call' ? request.run : this.writer.run
    const idempotencyKey = request.type === 'call' ? undefined : request.idempotencyKey
    const used = idempotencyKey === undefined ? undefined : usedKeyRow(who.id, idempotencyKey)
    const isVisitor = who.id === visitorName(visitor)
    // A user who has signed in has one quota for all devices.
    const quotaRow = visitorRow(isVisitor ? visitor : who.id)
    const keys = [rulesRow, blockedRow(who.id), visitorRow(visitor), quotaRow, ...(used === undefined ? [] : [used])]
    const [rules, blocked, own, quota, use] = rowsOf(new EntryReader(await tx.entriesOf(keys, readDefaults, undefined)))
    // Its conditions mean nothing in the room that the peer has joined. The guest comes back there.
    if (this.host.core.lineage?.() !== this.lineage) throw new ForGuest(restoring())
    const record = (own?.value as VisitorRecord | undefined) ?? newVisitor
    const tab = record.tabs.find(one => one.run === run)
    // First what has happened: new rules do not undo it. An outbox sends a draft only when all
    // earlier ones are decided, and a refused one leaves no mark.
    const isDone = tab !== undefined && (request.type === 'call' ? tab.serial >= serial : tab.serial === serial)
    if (isDone) return tab.at === 0 ? own!.at : tab.at
    if (use !== undefined && use.at !== 0) return use.at

    const now = rules?.value as RulesInForce | undefined
    if (now?.version !== inForce.version || now.hash !== inForce.hash)
      throw new ForGuest(new HarmonyError('NO_QUORUM', 'this host has other rules than the room; retry at another one'))
    if (isBlockedBy(blocked?.value, this.writer)) throw blockedGuest()
    const forgotten = Math.max(record.forgotten, now.forgotten ?? 0)
    if (tab === undefined ? born < forgotten : tab.serial > serial) {
      const message = 'the host no longer knows whether this write took effect; read the keys'
      throw new ForGuest(new HarmonyError('COMMIT_UNKNOWN', message))
    }

    await this.apply(tx, request)
    const day = dayOf(clock.wall())
    const bytes = tx.writes.ops.reduce((sum, op) => sum + bytesOf(op), used?.length ?? 0)
    if (bytes > limits.bytesPerDay) throw tooLarge(limits)
    const spent = (quota?.value as VisitorRecord | undefined) ?? newVisitor
    const today = (spent.day === day ? spent.bytes : 0) + bytes
    if (today > limits.bytesPerDay)
      throw overLimit('bytesPerDay', `a guest writes at most ${limits.bytesPerDay} bytes a day`)
    const next = afterWrite(record, own?.at ?? 0, { run, serial, at: 0 }, day, isVisitor ? bytes : 0)
    tx.change({ type: 'put', key: visitorRow(visitor), value: encodeValue(next) })
    if (!isVisitor) tx.change({ type: 'put', key: quotaRow, value: encodeValue({ ...newVisitor, day, bytes: today }) })
    if (used !== undefined) tx.change({ type: 'put', key: used, value: encodeValue(day) })
    return undefined
  }

  private async apply(tx: CoreTransaction, request: WriteRequest | CallRequest): Promise<void> {
    if (request.type === 'call') return this.host.calls.run(request, this.writer.who, tx)
    const { documents } = this.host
    if (documents === undefined || !concernsRows(request)) return this.applyWrite(tx, request)
    const { numbering } = documents
    const from = await documents.rightFrom(keys => tx.entriesOf(keys, readDefaults, undefined))
    if (from === Number.POSITIVE_INFINITY) throw new ForGuest(restoring())
    const refusal = await this.applyWrite(tx, request).then(
      () => undefined,
      (error: unknown) => ({ error }),
    )
    // This may be about documents that are closed to the guest, and a refusal would tell of them.
    if (documents.numbering !== numbering) throw new ForGuest(restoring())
    if (refusal !== undefined) throw refusal.error
  }

  private async applyWrite(tx: CoreTransaction, request: WriteRequest): Promise<void> {
    const { who } = this.writer
    const { documents, writeRules } = this.host
    const hasConditions = request.checks.length + request.ranges.length > 0
    // U13: conditions tell of the state of this transaction.
    const rights = hasConditions ? await this.writer.rights.in(tx.reads.version!, tx) : noRights
    const refusal = refusalOfConditions(request, rights)
    if (refusal !== undefined) throw refusal
    const taken = await checkConditions(tx, request, conditionsOf(documents, request.checks), rights)
    const changed = await documentOpsOf(documents, request.ops, taken, tx)
    const ops = request.ops.filter(({ key }) => !isRow(key))
    await writeRules.check(who, ops, tx, changed)
    if (taken.size > 0) throw new ForGuest(new HarmonyError('EXISTS', 'there is a document with this id already'))
    for (const op of ops) tx.change(op)
    await writeDocuments(tx, changed)
  }
}

const concernsRows = ({ ops, checks, ranges }: WriteRequest): boolean =>
  [...ops, ...checks].some(({ key }) => isRow(key)) || ranges.some(({ from }) => from !== undefined && isRow(from))

/** U12: a condition tells what there is, so it needs the right to read. */
function refusalOfConditions({ ops, checks, ranges }: WriteRequest, rights: ReadRights): ForGuest | undefined {
  const refusal =
    firstOf(checks, check => (isInsert(check, ops) ? undefined : rights.refusesKey(check.key))) ??
    firstOf(ranges, range => rights.refusesRange(range))
  return refusal && new ForGuest(refusal)
}

const undecided = (): ForGuest =>
  new ForGuest(new HarmonyError('TIMEOUT', 'the host does not know yet whether this call took effect; repeat it'))

/** It would not fit on any other day either, and drafts behind it would wait for ever. */
const tooLarge = ({ bytesPerDay }: GuestLimits): ForGuest =>
  new ForGuest(new HarmonyError('TOO_LARGE', `a guest writes at most ${bytesPerDay} bytes a day (limit bytesPerDay)`))

export const blockedGuest = (): ForGuest =>
  new ForGuest(new HarmonyError('UNAUTHORIZED', 'your access has been blocked; sign in again'))

interface Row {
  /** 0 if there is none. */
  readonly at: number
  readonly value: unknown
}

function rowsOf(reader: EntryReader): Row[] {
  const rows: Row[] = []
  while (reader.next()) {
    const decoded = reader.present ? decodeValue(reader.bytes, reader.valueFrom, reader.valueTo) : undefined
    if (decoded?.ok === false) throw decoded.error
    rows.push({ at: reader.timestamp(), value: decoded?.value })
  }
  return rows
}

/**
 * The guest's own conditions. They are read in the transaction, so they still hold when it commits.
 * @returns Documents that the guest inserts although there are others with their ids, which it may
 *   not read.
 */
async function checkConditions(
  tx: CoreTransaction,
  { ops, ranges }: WriteRequest,
  checks: readonly WriteCheck[],
  { documents }: ReadRights,
): Promise<ReadonlySet<string>> {
  const taken = new Set<string>()
  if (checks.length > 0) {
    const keys = checks.map(({ key }) => key)
    const entries = new EntryReader(await tx.entriesOf(keys, readDefaults, undefined))
    for (const [i, check] of checks.entries()) {
      entries.next()
      const { key, at } = check
      const isClosed = isRow(key) && entries.present && documents?.mayRead(key, entries) !== true
      if (isClosed && isInsert(check, ops)) {
        taken.add(keyText(key))
        continue
      }
      // What the guest may not read has no version for it.
      const found = isClosed ? timestamp(0) : entries.timestamp()
      if (found !== at) throw new ForGuest(refusalOf({ type: 'conflict', check: i, found }, checks))
    }
  }
  for (const [i, { from, to, count, at }] of ranges.entries()) {
    const failed = (): ForGuest =>
      new ForGuest(refusalOf({ type: 'conflict', check: checks.length + i, found: at }, checks))
    const cut = documents?.hidesIn({ from, to }) ? documents : undefined
    let left = count
    let after: { snapshot: string; after: Uint8Array } | undefined
    for (;;) {
      const page = await tx.pageOf(
        {
          ...readDefaults,
          from,
          to,
          reverse: false,
          keysOnly: cut === undefined,
          limit: Math.min(rangeKeysAtOnce, left + 1),
          continuation: after,
        },
        undefined,
      )
      const entries = cut?.visibleIn(page.entries, true) ?? page.entries
      left -= entries.count
      const reader = new EntryReader(entries)
      while (reader.next()) if (reader.timestamp() > at) throw failed()
      if (left < 0 || (page.done && left > 0)) throw failed()
      if (page.done) break
      after = { snapshot: page.snapshot, after: lastKey(page.entries) }
    }
  }
  return taken
}
