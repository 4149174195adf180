/**
 * Finds the values on which a user has computed a write that has lost a conflict. Only with those
 * can the rules tell whether the user may make it: a rule that lets a counter rise by one refuses
 * a write that is three commits late.
 */

import { keySuccessor } from '../../../base/bytes.ts'
import { timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { WriteRequest } from '../protocol/requests.ts'

/** Each takes a read of the log. */
const rowsMax = 16

/**
 * Puts the written rows back to what the user has read, in a transaction that is not committed. A
 * row whose commit has left the log stays as it is.
 */
export async function rewind(tx: CoreTransaction, core: Pick<Data, 'watch'>, request: WriteRequest): Promise<void> {
  const written = new Set(request.ops.map(({ key }) => keyText(key)))
  const checks = request.checks.filter(({ key, at }) => at > 0 && written.has(keyText(key)))
  const keys = checks.map(({ key }) => key)
  const entries = new EntryReader(await tx.entriesOf(keys, readDefaults, undefined))
  const outdated = checks.filter(({ at }) => entries.next() && (!entries.present || entries.timestamp() > at))
  for (const check of outdated.slice(0, rowsMax)) {
    const op = await writeAt(core, check, tx.leftMs()).catch(() => undefined)
    if (op !== undefined) tx.change(op)
  }
}

async function writeAt(
  core: Pick<Data, 'watch'>,
  { key, at }: WriteCheck,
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
