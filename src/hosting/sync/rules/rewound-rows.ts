/**
 * Finds the values on which a user has computed a write that has lost a conflict. Only with those
 * can the rules tell whether the user may make it: a rule that lets a counter rise by one refuses
 * a write that is three commits late.
 */

import { isInRange, keySuccessor } from '../../../base/bytes.ts'
import { timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { WriteRequest } from '../protocol/requests.ts'

/** Each takes a read of the log. */
const rowsMax = 16
/** Each written row is compared with so many of the ranges that were read. */
const rangesMax = 16

export interface ReadRow {
  readonly op: CoreOp
  /** The version that the user has read. After a scan, the newest one in its range. */
  readonly at: number
}

/** The stored rows that a write changes on condition that they are as it has read them. */
export function readAndWritten({ ops, checks, ranges }: WriteRequest): ReadRow[] {
  const read = new Map(checks.map(({ key, at }) => [keyText(key), at]))
  const scanned = ranges.slice(0, rangesMax)
  return ops.flatMap(op => {
    const at = read.get(keyText(op.key)) ?? scanned.find(range => isInRange(op.key, range))?.at
    return at ? [{ op, at }] : []
  })
}

/** The present version of each row, or 0 if it is absent. */
export async function versionsIn(tx: CoreTransaction, rows: readonly ReadRow[]): Promise<number[]> {
  const keys = rows.map(({ op }) => op.key)
  const entries = new EntryReader(await tx.entriesOf(keys, readDefaults, undefined))
  return keys.map(() => (entries.next() ? entries.timestamp() : 0))
}

/**
 * Puts the written rows back to what the user has read, in a transaction that is not committed. A
 * row whose commit has left the log stays as it is.
 */
export async function rewind(tx: CoreTransaction, core: Pick<Data, 'watch'>, request: WriteRequest): Promise<void> {
  const rows = readAndWritten(request)
  const versions = await versionsIn(tx, rows)
  const outdated = rows.filter(({ at }, i) => versions[i] === 0 || versions[i]! > at)
  for (const row of outdated.slice(0, rowsMax)) {
    const op = await writeAt(core, row, tx.leftMs()).catch(() => undefined)
    if (op !== undefined) tx.change(op)
  }
}

async function writeAt(
  core: Pick<Data, 'watch'>,
  { op: { key }, at }: ReadRow,
  timeoutMs: number,
): Promise<CoreOp | undefined> {
  const ranges = [{ from: key, to: keySuccessor(key) }]
  const cursor = await core.watch({ ranges, since: versionOf(timestamp(at - 1)), timeoutMs })
  try {
    const next = cursor.next()
    cursor.flush()
    const [commit] = unpackBatches(await next)
    return commit?.version === at ? commit.ops.at(-1) : undefined
  } finally {
    cursor.close()
  }
}
