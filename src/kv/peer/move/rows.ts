/**
 * Updates the system rows that hold a list of ids: a room's seal and its removed devices
 * (`engine/cluster/revocation/revocation.ts`), and its splits (`splits.ts`).
 */
import { isHarmonyError } from '../../../base/errors.ts'
import { timestamp } from '../../../base/ids.ts'
import { decodeIds, encodeIds } from '../../../engine/cluster/revocation/revocation.ts'
import { readDefaults } from '../../options/options.ts'
import type { Data, Spaces } from '../../ports/ports.ts'
import { onlyOf } from '../../rows/own-row.ts'

export type Rows = Pick<Data & Spaces, 'getMany' | 'write' | 'spaces' | 'space'>

const attemptsMax = 20

/** Changes a row by compare-and-set, with retries. @param change Returns undefined to leave it. */
export async function changeIds(
  rows: Rows,
  key: Uint8Array,
  change: (ids: readonly string[]) => readonly string[] | undefined,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const row = onlyOf(await rows.getMany([key], readDefaults))
    const ids = change(row ? decodeIds(row.bytes.subarray(row.valueFrom, row.valueTo)) : [])
    if (ids === undefined) return
    try {
      await rows.write({
        ops: [ids.length === 0 ? { type: 'delete', key } : { type: 'put', key, value: encodeIds(ids) }],
        checks: [{ key, at: row?.timestamp() ?? timestamp(0) }],
        idempotencyKey: undefined,
        timeoutMs: readDefaults.timeoutMs,
      })
      return
    } catch (error) {
      if (!isHarmonyError(error, 'CONFLICT') || attempt === attemptsMax) throw error
    }
  }
}
