/**
 * Adds a peer's staged data to its room, one batch in each transaction. The STAGE rules
 * are in `local/merge/staging.ts`. This file is loaded with the first merge.
 *
 * Documents are written like any other, so `unique` and references hold. No schema runs, unless a
 * document needs a migration: it was validated when it was stored (K8).
 */

import type { Database, MergeConflict, Transaction } from '../../api/types.ts'
import { outsideScope } from '../../base/async-context.ts'
import { equalBytes, isInRange } from '../../base/bytes.ts'
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { isLevelRefusal } from '../../base/levels.ts'
import { isUsers } from '../../core/backup-rows.ts'
import { partsOf } from '../../core/encoding/key.ts'
import { decodeValue } from '../../core/encoding/value-decode.ts'
import { EntryReader } from '../../core/entries.ts'
import type { Item, MergeBatch, PlacedBatch, RejectedItem } from '../../core/merge-batch.ts'
import { encodeWatermark, watermarkIn, watermarkRow } from '../../core/merge-watermark.ts'
import { readDefaults, shown, shownKey } from '../../core/options.ts'
import type { Core } from '../../core/ports.ts'
import { type TimerRow, timerIdOf, timerRows } from '../../core/timer-rows.ts'
import type { DeclaredCollection } from '../../database/collection-layer.ts'
import { addTimerRow } from '../../database/merge/timers.ts'
import type { TransactionPart } from '../../database/transaction/space-part.ts'
import { indexKeyOf, type StoredCollection, uniqueIn } from '../format/catalog.ts'
import { CatalogMemory, outdatedIn } from '../format/known-catalog.ts'
import type { Fields } from '../format/layout.ts'
import { schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { isSame } from '../format/values.ts'
import { documentOf } from '../inference/migrated-document.ts'
import type { Definition } from '../schema/definitions.ts'
import type { TotalsWriter } from '../totals/plan.ts'
import { documentsIn } from '../transaction.ts'

/** Another attempt at the item would meet these again. */
const refusing: readonly ErrorCode[] = [
  'EXISTS',
  'UNIQUE',
  'BOUND',
  'ABSENT',
  'VALIDATION',
  'VERSION_MISMATCH',
  'TOO_LARGE',
  'INVALID_KEY',
  'INVALID_VALUE',
]
/** These may pass once other items are added, or in a transaction with fewer. */
export const deferring: readonly ErrorCode[] = ['ABSENT', 'BOUND', 'TOO_LARGE']

/** A batch of large values takes long on a narrow connection. */
const timeoutMs = 120_000

export interface Adding {
  readonly db: Database
  readonly core: Core
  /** Of the file. */
  readonly id: string
  readonly declared: readonly DeclaredCollection[]
}

/** Transactions of the database are of this class. */
export type Part = Transaction & TransactionPart

interface Outcome {
  readonly index: number
  readonly isAdded: boolean
  readonly error?: HarmonyError
}

/**
 * Adds the next batch, or ends the merge.
 * @throws The errors of a transaction.
 */
export async function addBatch({ db, core, id, declared }: Adding): Promise<void> {
  const tx = await outsideScope(() => db.begin({ timeoutMs }))
  try {
    const home = tx as unknown as Part
    const watermark = watermarkIn(await home.entriesOf([watermarkRow(id)], readDefaults, undefined))
    const batch = await core.mergePiece(id, watermark.next)
    if (batch === undefined) return
    const part = batch.space.length === 0 ? home : (home.in(db.space(partsOf(batch.space))) as Part)
    const outcomes = await addItems(part, batch, declared)
    const addedAt = outcomes.some(({ isAdded }) => isAdded) ? batch.at : watermark.addedAt
    const rejectedItems = outcomes.flatMap(({ index, error }): RejectedItem | [] => {
      if (error === undefined) return []
      // The queue keeps its order, so all that could help has been tried once nothing is added.
      const mayPass = deferring.includes(error.code) && addedAt >= batch.source
      return mayPass ? { index } : { index, refusal: { code: error.code, message: error.message } }
    })
    if (rejectedItems.length > 0) await core.mergeSetBack(id, batch.at, rejectedItems)
    home.change({ type: 'put', key: watermarkRow(id), value: encodeWatermark({ next: batch.next, addedAt }) })
    await tx.commit().catch(error => onRefusedCommit(core, id, batch, outcomes, error, watermark.addedAt))
  } finally {
    await tx.rollback()
  }
}

/** For example, the room has no place for another space. The halves are tried by themselves. */
async function onRefusedCommit(
  core: Core,
  id: string,
  batch: PlacedBatch,
  outcomes: readonly Outcome[],
  error: unknown,
  addedAt: number,
): Promise<void> {
  const added = outcomes.filter(({ isAdded }) => isAdded)
  if (!isRefusal(error) || added.length === 0) throw error
  // The first space waits for members of unknown version, such as a former id of this device.
  if (error.code === 'VERSION_MISMATCH' && batch.space.length > 0) throw error
  // A later document may bring the stock that this one takes.
  const mayPass = error.code === 'BOUND' && addedAt >= batch.source
  const refusal = added.length === 1 && !mayPass ? { code: error.code, message: error.message } : undefined
  const rejectedItems = added.slice(added.length >> 1).map(({ index }) => ({ index, refusal }))
  await core.mergeSetBack(id, batch.at, rejectedItems)
}

/** The room has a newer schema version. The release that has it can migrate the documents. */
class OutdatedApp extends HarmonyError {
  constructor({ code, message }: HarmonyError) {
    super(code, `${message}. Nothing is lost: the merge then goes on by itself`)
  }
}

/** An item that needs a higher level or a newer app is no conflict: it waits, as a draft does. */
export const isRefusal = (error: unknown): error is HarmonyError =>
  isHarmonyError(error) &&
  !error.retryable &&
  !error.maybeCommitted &&
  refusing.includes(error.code) &&
  !(error instanceof OutdatedApp) &&
  !isLevelRefusal(error)

/** Writes those items that the room lacks. Returns an outcome for each, in their order. */
export const addItems = (part: Part, batch: MergeBatch, declared: Adding['declared']): Promise<readonly Outcome[]> =>
  batch.collection.length === 0 ? addEntries(part, batch) : addDocuments(part, batch, declared as readonly Definition[])

async function addEntries(part: Part, { items }: MergeBatch): Promise<readonly Outcome[]> {
  // The items of a batch are from one range.
  if (items.some(({ key }) => isInRange(key, timerRows)))
    return Promise.all(items.map(async item => ({ index: item.index, isAdded: await addTimerRow(part, item) })))
  const keys = items.map(({ key }) => key)
  const entry = new EntryReader(await part.entriesOf(keys, readDefaults, undefined))
  return items.map(({ index, key, value }): Outcome => {
    entry.next()
    const theirs = entry.present ? entry.bytes.subarray(entry.valueFrom, entry.valueTo) : undefined
    // The rows of drafts and guests have numbers that only grow.
    if (theirs === undefined || (!isUsers(key) && Number(decoded(value)) > Number(decoded(theirs)))) {
      part.change({ type: 'put', key, value })
      return { index, isAdded: true }
    }
    if (!isUsers(key) || equalBytes(value, theirs) || isSame(decoded(value), decoded(theirs)))
      return { index, isAdded: false }
    const error = new HarmonyError('EXISTS', `the room has another value under the key ${shownKey(partsOf(key))}`)
    return { index, isAdded: false, error }
  })
}

interface Documents {
  get(id: unknown): Promise<Fields | undefined>
  store(document: Fields): Promise<Fields>
}

async function addDocuments(
  part: Part,
  batch: MergeBatch,
  declared: readonly Definition[],
): Promise<readonly Outcome[]> {
  const former = decoded(batch.collection) as StoredCollection
  const { name } = former
  const own = declared.find(one => one.name === name)
  const add = async (value: Uint8Array): Promise<boolean> => {
    const stored = { bytes: value, valueFrom: 0, valueTo: value.length }
    const version = schemaVersionOf(stored)
    const isKnown = own !== undefined && own.version >= version
    const definition = isKnown ? own : definitionOf(former, version)
    const collections = isKnown
      ? part.collections
      : documentsIn(part.access(), [definition], new CatalogMemory(), () => {}, undefined, false, withoutBuilder)
          .collections
    const documents = (collections as Readonly<Record<string, Documents>>)[name]!
    const mine = await documentOf(stored, definition)
    const theirs = await documents.get(mine[definition.key])
    if (theirs === undefined) await documents.store(mine)
    else if (!isSame(mine, theirs)) {
      const message = `the room has another document in "${name}" with the ${definition.key} ${shown(mine[definition.key])}`
      throw new HarmonyError('EXISTS', message)
    }
    return theirs === undefined
  }
  const outcomes: Outcome[] = []
  for (const { index, value } of batch.items) {
    try {
      outcomes.push({ index, isAdded: await add(value) })
    } catch (error) {
      if (!isRefusal(error)) throw error
      if (own !== undefined && outdatedIn(error) !== undefined) throw new OutdatedApp(error)
      outcomes.push({ index, isAdded: false, error })
    }
  }
  return outcomes
}

/** Only apps that declare a collection build its totals. The merge tries the batch again later. */
const withoutBuilder: TotalsWriter = {
  hasAnnounced: () => true,
  async untilComplete({ name }) {
    throw new HarmonyError('TIMEOUT', `a total of "${name}" is not built yet`)
  },
}

/** For a collection that this code does not declare, or only in an older version. */
function definitionOf({ name, key, indexes }: StoredCollection, version: number): Definition {
  return {
    name,
    key,
    version,
    migrate: undefined,
    schema: { '~standard': { version: 1, vendor: 'harmonydb', validate: value => ({ value }) } },
    indexes: indexes
      .filter(({ state }) => state !== 'failed')
      .map(index => ({ ...indexKeyOf(index), name: index.on.join(), unique: uniqueIn(index) })),
  }
}

/** @param item One with a refusal. */
export function conflictOf(
  core: Pick<Core, 'dismissConflict'>,
  batch: MergeBatch,
  { key, value, refusal }: Item,
): MergeConflict {
  const { name, code, message } = refusal!
  const space = batch.space.length === 0 ? undefined : partsOf(batch.space)
  const common = { space, code, message, dismiss: () => core.dismissConflict(name) }
  const timer = batch.collection.length === 0 ? timerIdOf(key) : undefined
  if (timer !== undefined) {
    const { name, args, atMs } = decoded(value) as TimerRow
    return { ...common, timer, value: { name, args, atMs } }
  }
  if (batch.collection.length === 0) return { ...common, key: partsOf(key), value: decoded(value) }
  const { name: collection, key: field } = decoded(batch.collection) as StoredCollection
  const document = storedFields({ bytes: value, valueFrom: 0, valueTo: value.length }, collection)
  return { ...common, collection, id: document[field], value: document }
}

function decoded(bytes: Uint8Array): unknown {
  const result = decodeValue(bytes, 0, bytes.length)
  if (result.ok) return result.value
  throw result.error
}
