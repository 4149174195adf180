/**
 * Turns an *intent* into an ordinary write. An intent asks the host to compute a change, such as an
 * `updateMany`, because rows that a page computes may be outdated when they arrive
 * (`collections/write/intent.ts`). The result is the write that the page would send if it had the
 * state of this transaction, so the same rights, rules and limits apply. If the host *declines* an
 * intent, the page computes the rows itself.
 *
 * U18  A write by query runs here only for a user who may read the whole collection. Its count, and
 *      whether it is refused, would otherwise tell of hidden documents.
 */

import { CatalogMemory } from '../../../app/collections/format/known-catalog.ts'
import { valueAt } from '../../../app/collections/format/values.ts'
import { KeyBudget } from '../../../app/collections/query/key-budget.ts'
import { missingIn } from '../../../app/collections/revision/unknown-fields.ts'
import type { Definition } from '../../../app/collections/schema/definitions.ts'
import { applied } from '../../../app/collections/schema/operators.ts'
import { isBounded } from '../../../app/collections/totals/declared.ts'
import { shareOf, sumChanges } from '../../../app/collections/totals/shares.ts'
import { matchesIn, type QueryWrite } from '../../../app/collections/write/by-query/query-write.ts'
import { strictQuery } from '../../../app/collections/write/by-query/strict-query.ts'
import { type Intent, type Matches, termsOf } from '../../../app/collections/write/intent.ts'
import { guestResultsMax } from '../../../app/collections/write/write.ts'
import { decodeArgument } from '../../../app/drafts/format/arguments.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { detailsOf, withDetails } from '../../../base/error-details.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { decodeDraft } from '../../../kv/database/draft-format/decode.ts'
import { textsOf } from '../../../kv/database/draft-format/types.ts'
import type { ReadSource } from '../../../kv/database/reads/reader.ts'
import { bytesOf } from '../../../kv/database/transaction/own-writes.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { withPlainTexts } from '../../../kv/encoding/operator.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { batchOpsMax } from '../../../kv/options/limits.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { conflict } from '../../../kv/ports/conflicts.ts'
import type { PackedEntries } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import { ForGuest, isTransient } from '../protocol/errors.ts'
import type { WriteRequest } from '../protocol/requests.ts'
import { type Place, placeOf, type Ran, runDraft } from './drafted-writes.ts'
import type { HostDocuments } from './host-documents.ts'
import type { GuestLimits } from './limits.ts'
import type { ReadRights } from './read-rights.ts'

/** The work for a query grows with the product of its size and the rows that it reads. */
const queryLimits = { bytes: 16 * 1024, rows: 2 * batchOpsMax, bytesRead: 16 * 1024 * 1024 } as const
/** Documents may be large, so only this many are read at once. */
const keysAtOnce = 100

interface IntentDeps {
  readonly documents: HostDocuments | undefined
  readonly limits: GuestLimits
}

interface Run {
  readonly tx: CoreTransaction
  /** The guest's rights in the transaction's snapshot. */
  readonly rights: ReadRights
  /** The run awaits this before each slow step. */
  readonly pause: () => Promise<void>
}

export interface Resolved {
  readonly write: WriteRequest
  /** For a write by query: the prefix of its collection. */
  readonly scanned: Uint8Array | undefined
  /** Returns the encoded result. Call it after the write. */
  result(): Uint8Array
}

const declined = (): ForGuest =>
  new ForGuest(withDetails(conflict('the host leaves this write to the page'), { intent: 'declined' }))
const noMatch = (): ForGuest =>
  new ForGuest(withDetails(new HarmonyError('ABSENT', 'no match'), { intent: 'no-match' }))

/** Whether an intent has ended before any rule for writes has run. */
export const isNoWrite = (error: unknown): boolean =>
  error instanceof ForGuest && detailsOf(error.error).intent !== undefined

/** @throws ForGuest, with ABSENT for a query without a match, and the errors of the database. */
export async function writeOfIntent(deps: IntentDeps, run: Run, request: WriteRequest): Promise<Resolved> {
  const resolved = await resolve(deps, run, request).catch(error => {
    // K32. A guest may send anything, and the app's schema may throw anything.
    const reason = error instanceof ForGuest ? error.error : error
    throw isTransient(reason) && (!isHarmonyError(reason, 'CONFLICT') || reason.retryable) ? error : declined()
  })
  // No rule would allow such a write, so it must not leave bookkeeping rows (`write-ledger.ts`).
  if (resolved.write.ops.length === 0) throw noMatch()
  return resolved
}

async function resolve({ documents, limits }: IntentDeps, run: Run, request: WriteRequest): Promise<Resolved> {
  const { tx, rights, pause } = run
  const intent = decodeArgument(request.intent!) as Intent
  const { collection, terms, steps, query } = intent
  const place = await placeOf(tx, documents, collection)
  if (terms !== termsOf(place.definition, query) || steps.length > guestResultsMax) throw declined()
  // A batch of `atomic: false`. Its page cannot tell how many index entries it has.
  if (intent.ids !== undefined && intent.ids.length > 1) tx.writes.limitToBatch()
  const drafts = steps.map(([write, argument]) => {
    if (!['put', 'update', 'upsert', 'delete', 'editText'].includes(write)) throw declined()
    return decodeDraft(write === 'editText' || write === 'upsert' ? 'update' : write, argument)
  })
  // Each update has a budget for its merges, so a request gets to run only one that has texts.
  if (query !== undefined && textsOf(drafts[0]).length > 0) throw declined()
  const all = query === undefined ? drafts : (await selected(place, intent, run)).map(id => ({ ...drafts[0]!, id }))
  const ops: CoreOp[] = []
  const checks: WriteCheck[] = []
  let bytes = 0
  for (const draft of all) {
    await pause()
    const before = query === undefined ? ops.at(-1) : undefined
    const ran = await runDraft(tx, place, draft, rights, before)
    const { op, check } = ran
    bytes += op === undefined ? 0 : bytesOf(op)
    if (op === undefined || bytes > limits.messageBytes || hasFilledIn(place.definition, ran)) throw declined()
    ops.push(op)
    if (before === undefined) checks.push(check)
    // The next edit could hide that this one crosses a bound. The page sends the rest again.
    if (query === undefined && movesBounded(place.definition, ran)) break
    if (textsOf(draft).length > 0) break
  }
  // The schema of the host has the last word on the stored document.
  const documentsAfter = () =>
    [...ops.slice(0, -1), tx.writes.get(ops[0]!.key)].map(op => (op?.type === 'put' ? op.value : null))
  return {
    write: { ...request, ops, checks },
    scanned: query && place.prefix,
    result: () => encodeValue(query === undefined ? documentsAfter() : ([ops.length, bytes] satisfies Matches)),
  }
}

/**
 * Whether the schema has filled in a default. A default may depend on where it runs, as the current
 * user does. So it is left to the page.
 */
function hasFilledIn(definition: Definition, { current, change, document }: Ran): boolean {
  if (change === undefined) return false
  return missingIn(applied(definition, current, withPlainTexts(change)), document).some(
    path => valueAt(current, path) === undefined,
  )
}

function movesBounded({ declaredTotals = [] }: Definition, { current, document }: Ran): boolean {
  return declaredTotals.filter(isBounded).some(total => {
    const placed = { ...total, number: 0 }
    return document === undefined || sumChanges(shareOf(placed, current), [shareOf(placed, document)]).length > 0
  })
}

/** The ids of the matches, in the order of their writes. */
async function selected({ definition, prefix }: Place, intent: Intent, run: Run): Promise<readonly unknown[]> {
  const { documents } = run.rights
  const { steps, query: given, ids } = intent
  if (!documents?.opens(definition.name) || documents.hidesIn({ from: prefix, to: undefined })) throw declined()
  // U24: the query would select a document that fails to migrate by its old values.
  if (documents.conceals(prefix)) throw declined()
  if (encodeValue(given).length > queryLimits.bytes || ['put', 'upsert'].includes(steps[0]![0])) throw declined()
  const kind: QueryWrite['kind'] = steps[0]![0] === 'delete' ? 'deleteMany' : 'updateMany'
  const state = {
    source: bounded(run),
    options: readDefaults,
    lock: undefined,
    catalogs: new CatalogMemory(),
    isOne: true,
  }
  return new KeyBudget().run(definition, strictQuery(kind, definition, given), (budget, query = {}) =>
    matchesIn({ ...state, budget }, definition, { kind, query }, ids, async keys =>
      state.source.entriesOf(keys, readDefaults, undefined),
    ),
  )
}

/** Reads the transaction, up to `queryLimits`. */
function bounded({ tx, pause }: Run): ReadSource {
  let { rows, bytesRead }: { rows: number; bytesRead: number } = queryLimits
  const count = async (entries: PackedEntries): Promise<PackedEntries> => {
    rows -= entries.count
    bytesRead -= entries.bytes.length
    if (rows < 0 || bytesRead < 0) throw declined()
    await pause()
    return entries
  }
  return {
    ended: () => tx.ended(),
    async entriesOf(keys, options) {
      const parts: PackedEntries[] = []
      for (let at = 0; at < keys.length; at += keysAtOnce)
        parts.push(await count(await tx.entriesOf(keys.slice(at, at + keysAtOnce), options, undefined)))
      return { count: keys.length, bytes: concatBytes(...parts.map(({ bytes }) => bytes)) }
    },
    async pageOf(request) {
      const page = await tx.pageOf(request, undefined)
      await count(page.entries)
      return page
    },
  }
}
