/**
 * Adds a device's own data to the room that it has joined, one batch in each transaction.
 *
 * Two logs cannot be joined, so the peer has saved ("staged") its rows in a file, and they are
 * written again here. A crash must not add a row twice. So each batch commits together with the
 * *watermark*, a row that says where the next batch begins.
 *
 * For example, a batch has 100 documents, and one has a unique value that is taken. The other 99
 * commit. That one is noted in the file, and becomes a conflict for the app to resolve. One that
 * refers to an absent document is tried again later, because a further batch may bring that.
 *
 * The STAGE rules are in `kv/peer/merge/staging.ts`. This file is loaded with the first merge.
 */

import type { MergeConflict } from '../../../api/types.ts'
import { outsideScope } from '../../../base/async-context.ts'
import type { Adding } from '../../../kv/database/merge/adding.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { partsOf } from '../../../kv/encoding/key.ts'
import {
  deletionMark,
  type Item,
  type MergeBatch,
  type PlacedBatch,
  type RejectedItem,
} from '../../../kv/merge/batch.ts'
import { encodeWatermark, type Watermark, watermarkIn, watermarkRow } from '../../../kv/merge/watermark.ts'
import { storeReads } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { isFullRoom } from '../../../kv/ports/full-room.ts'
import type { MergeConflicts } from '../../../kv/ports/ports.ts'
import { isUsers } from '../../../kv/rows/backup-rows.ts'
import { nextRow } from '../../../kv/rows/own-row.ts'
import { isResultRow } from '../../../kv/rows/result-rows.ts'
import { type TimerRow, timerIdOf } from '../../../kv/rows/timer-rows.ts'
import type { StoredCollection } from '../format/catalog.ts'
import { storedFields } from '../format/stored-document.ts'
import { finishBranch, repeatDeletions, withSpace } from './deletions.ts'
import { assertSameRoom, type ForkedMerge, noteRefusals } from './forked-merge.ts'
import {
  addItems,
  decoded,
  isRefusal,
  mayPassLater,
  type Outcome,
  type Part,
  partOf,
  takeState,
  timeoutMs,
} from './items.ts'
import { hasVerdicts, noteVerdicts } from './verdicts.ts'

/**
 * Adds the next batch, or ends the merge.
 * @throws The errors of a transaction.
 */
export async function addBatch(adding: Adding): Promise<void> {
  const { db, core, id } = adding
  const timeline = core.timeline?.()
  const tx = await outsideScope(() => db.begin({ timeoutMs }))
  try {
    const home = tx as unknown as Part & CoreTransaction
    // Live results show the former data until the merge ends (STAGE7). While the user types, their
    // drafts keep them busy, and a commit that waited for them would stall until its time limit.
    home.awaitsLiveResults = false
    const stored = await home.entriesOf([watermarkRow(id)], storeReads, undefined)
    const watermark = watermarkIn(stored)
    const batch = await core.mergePiece(id, watermark.next)
    if (batch === undefined) return
    const merges = (batch.forks ?? []).map((fork): ForkedMerge => {
      const lacking: ForkedMerge['lacking'] = (name, keys) => core.mergeLacking(id, fork.space, name, keys)
      return { ...adding, fork, timeline, isRefusal, lacking }
    })
    const [merge] = merges
    const advance = async (change: Partial<Watermark>): Promise<void> => {
      const key = watermarkRow(id)
      const ops = [{ type: 'put', key, value: encodeWatermark({ ...watermark, ...change }) } as const]
      const checks = [{ key, at: nextRow(new EntryReader(stored)).at }]
      if (merge !== undefined) assertSameRoom(merge)
      await core.write({ ops, checks, lineage: timeline, idempotencyKey: undefined, timeoutMs })
    }
    await withSpace(merge, async () => {
      // Rows that the device has deleted may be in the way of each round through the queue.
      const isNextRound = merge !== undefined && batch.source > 0 && batch.source >= watermark.sweptFor
      if (batch.items.length > 0 && !isNextRound)
        return addIn(home, adding, batch, watermark, merge, () => advance({ next: batch.next }))
      // Deletions take any number of transactions.
      await tx.rollback()
      if (isNextRound) {
        await repeatDeletions(merge)
        return advance({ sweptFor: batch.at })
      }
      for (const one of merges) await finishBranch(one, conflict => core.mergeConflict(id, conflict))
      await advance({ next: batch.next })
    })
  } finally {
    await tx.rollback()
  }
}

async function addIn(
  home: Part & Pick<CoreTransaction, 'commit'>,
  adding: Adding,
  batch: PlacedBatch,
  watermark: Watermark,
  merge: ForkedMerge | undefined,
  skip: () => Promise<void>,
): Promise<void> {
  const { db, core, id } = adding
  const part = partOf(home, db, batch)
  await takeState(part)
  const outcomes = await addItems(part, batch, adding, merge?.fork)
  const addedAt = outcomes.some(({ isAdded }) => isAdded) ? batch.at : watermark.addedAt
  const rejectedItems = outcomes.flatMap(({ index, error }): RejectedItem | [] => {
    if (error === undefined) return []
    // The queue keeps its order, so all that could help has been tried once nothing is added.
    const mayPass = mayPassLater(error.code, merge?.fork) && addedAt >= batch.source
    return mayPass ? { index } : { index, refusal: { code: error.code, message: error.message } }
  })
  const setBack = async (rejected: readonly RejectedItem[]): Promise<void> => {
    const refused = batch.items.filter(item => rejected.some(({ index, refusal }) => refusal && index === item.index))
    if (merge !== undefined) await noteRefusals(merge, { ...batch, items: refused })
    if (hasVerdicts(batch, rejected)) await noteVerdicts(adding, batch, rejected)
    if (rejected.length > 0) await core.mergeSetBack(id, batch.at, rejected)
  }
  await setBack(rejectedItems)
  home.change({
    type: 'put',
    key: watermarkRow(id),
    value: encodeWatermark({ ...watermark, next: batch.next, addedAt }),
  })
  if (merge !== undefined) assertSameRoom(merge)
  await home.commit().catch(error => {
    // STAGE9. These keys exceed even the reserve. Their writes follow, and are given up, too.
    if (isFullRoom(error) && adding.givesWay && isOfKeys(batch)) return skip()
    return setBack(rejectedBy(error, batch, outcomes, watermark.addedAt, adding.givesWay))
  })
}

/**
 * After a refused commit, as when the room cannot take another space, picks half of the added items
 * to leave out of the next attempt.
 */
function rejectedBy(
  error: unknown,
  batch: PlacedBatch,
  outcomes: readonly Outcome[],
  addedAt: number,
  givesWay: boolean,
): RejectedItem[] {
  const added = outcomes.filter(({ isAdded }) => isAdded)
  const isRefused = isRefusal(error) || (isFullRoom(error) && givesWay && isOfApp(batch))
  if (!isRefused || added.length === 0) throw error
  // The first space waits for members of unknown version, such as a former id of this device.
  if (error.code === 'VERSION_MISMATCH' && batch.space.length > 0) throw error
  // A later document may bring the stock that this one takes.
  const mayPass = error.code === 'BOUND' && addedAt >= batch.source
  const refusal = added.length === 1 && !mayPass ? { code: error.code, message: error.message } : undefined
  return added.slice(added.length >> 1).map(({ index }) => ({ index, refusal }))
}

/** Watermarks and receipts never become conflicts: the app could not write them again. */
const isOfApp = ({ collection, items }: MergeBatch): boolean =>
  collection.length > 0 || items.every(({ key }) => isUsers(key) || timerIdOf(key) !== undefined)

const isOfKeys = ({ collection, items }: MergeBatch): boolean =>
  collection.length === 0 && items.every(({ key }) => isResultRow(key))

/** @param item An item with a refusal. */
export function conflictOf(core: MergeConflicts, batch: MergeBatch, { key, value, refusal }: Item): MergeConflict {
  const { name, code, message } = refusal!
  const space = batch.space.length === 0 ? undefined : partsOf(batch.space)
  const common = { space, code, message, dismiss: () => core.dismissConflict(name) }
  const timer = batch.collection.length === 0 ? timerIdOf(key) : undefined
  if (timer !== undefined) {
    const { name, args, atMs } = decoded(value) as TimerRow
    return { ...common, timer, value: { name, args, atMs } }
  }
  const isDeleted = name.startsWith(deletionMark)
  if (batch.collection.length === 0)
    return { ...common, key: partsOf(key), value: isDeleted ? undefined : decoded(value) }
  const { name: collection, key: field } = decoded(batch.collection) as StoredCollection
  const document = storedFields({ bytes: value, valueFrom: 0, valueTo: value.length }, collection)
  return { ...common, collection, id: document[field], value: isDeleted ? undefined : document }
}
