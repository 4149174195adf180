/** Stores the verdicts of a merge for the drafts that wait behind it (D41). */

import { outsideScope } from '../../base/async-context.ts'
import { concatBytes } from '../../base/bytes.ts'
import { catalogRow } from '../../core-ports/backup-rows.ts'
import { encodeValue } from '../../core-ports/encoding/value-encode.ts'
import type { PlacedBatch, RejectedItem } from '../../core-ports/merge-batch.ts'
import { isUnrelated, verdictRow } from '../../core-ports/merge-verdicts.ts'
import { storeReads } from '../../core-ports/options.ts'
import { collectionName, prefixIn } from '../../core-ports/own-batches.ts'
import { rawRows } from '../../core-ports/own-row.ts'
import type { Adding } from '../../database/transfers.ts'
import { type Part, partOf, takeState, timeoutMs } from './items.ts'

/**
 * Call it before the items become conflicts: a repeated batch no longer has those.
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
