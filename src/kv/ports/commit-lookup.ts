/** Finds a commit across spaces whose answer was lost, by its idempotency key. */
import { timestamp } from '../../base/ids.ts'
import { roughOps } from '../../engine/raft-group/additions/addition.ts'
import type { CorePart, CoreWrite } from './ports.ts'

/**
 * A write for the commit's home that never has an effect. The home answers a known idempotency key
 * before it checks conditions, and no key has two versions at once. So the write gets the result of
 * the earlier commit, or fails with CONFLICT.
 * @param parts At least one of them has a change.
 */
export function commitLookup(
  parts: readonly CorePart[],
  idempotencyKey: string | undefined,
  timeoutMs: number,
): CoreWrite {
  const { key } = parts.flatMap(roughOps)[0]!
  return { ops: [], checks: [0, 1].map(at => ({ key, at: timestamp(at) })), idempotencyKey, timeoutMs }
}
