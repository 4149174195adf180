/**
 * Records which of a device's documents a merge has refused because the room has another one with
 * the same id. The drafts that wait behind the merge need this *verdict*: they were meant for the
 * device's document, and must not change the room's (D41).
 */

import { outsideScope } from '../../../base/async-context.ts'
import { concatBytes } from '../../../base/bytes.ts'
import type { Adding } from '../../../kv/database/merge/adding.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import type { PlacedBatch, RejectedItem } from '../../../kv/merge/batch.ts'
import { collectionName, prefixIn } from '../../../kv/merge/own-batches.ts'
import { isUnrelated, verdictRow } from '../../../kv/merge/verdicts.ts'
import { storeReads } from '../../../kv/options/options.ts'
import { catalogRow } from '../../../kv/rows/backup-rows.ts'
import { rawRows } from '../../../kv/rows/own-row.ts'
import { type Part, partOf, takeState, timeoutMs } from './items.ts'

/**
 * Call it before the refused documents become conflicts: a repeated batch no longer has them.
 * @throws The errors of a transaction.
 */
export async function noteVerdicts(
  { db }: Adding,
  batch: PlacedBatch,
  rejected: readonly RejectedItem[],
): Promise<void> {
  const taken = new Set(rejected.flatMap(({ index, refusal }) => (refusal?.code === 'EXISTS' ? index : [])))
  const tx = await outsideScope(() => db.begin({ timeoutMs }))
  try {
    const home = tx as unknown as Part
    await takeState(home)
    const part = partOf(home, db, batch)
    const [catalog] = rawRows(await part.reads.unrecorded([catalogRow], storeReads))
    const prefix = prefixIn(catalog?.value, collectionName(batch.collection))
    if (prefix === undefined) return
    const [peer, value] = [db.cluster.status(), encodeValue(true)]
    for (const { key } of batch.items.filter(({ index }) => taken.has(index)))
      home.change({ type: 'put', key: verdictRow(peer, part.ref.name, concatBytes(prefix, key)), value })
    await tx.commit()
  } finally {
    await tx.rollback()
  }
}

export const hasVerdicts = (batch: PlacedBatch, rejected: readonly RejectedItem[]): boolean =>
  isUnrelated(batch) && rejected.some(({ refusal }) => refusal?.code === 'EXISTS')
