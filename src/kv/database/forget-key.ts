/**
 * Deletes the row of an idempotency key, for a tool that never repeats a call after its answer. The
 * row would otherwise stay for good, also in the backups of an app that uses no keys.
 */
import type { KeySpace } from '../../api/types.ts'
import { resultRow } from '../rows/result-rows.ts'
import { spaceRefOf } from './space-ref.ts'

/** Only for a peer. @throws As a write. */
export async function forgetKey(space: KeySpace, key: string, timeoutMs: number): Promise<void> {
  const ops = [{ type: 'delete', key: resultRow(key) } as const]
  await spaceRefOf(space).core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs })
}
