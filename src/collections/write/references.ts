/**
 * References: a document that others refer to cannot be deleted. The catalog has an index for each
 * column with references, so that also code which does not declare them keeps the rule. It holds
 * once that index is ready.
 */
import { concatBytes, equalBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { RangeCheck } from '../../shard/state-machine/command.ts'
import type { Catalog } from '../format/catalog.ts'
import { behindAll, keyIn } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'

export interface RangeTarget {
  /**
   * Reads the first two keys of a range. The check says that the range is unchanged; undefined if
   * the target checks it by itself.
   */
  lookAt(
    from: Uint8Array,
    to: Uint8Array,
  ): Promise<{ readonly keys: readonly Uint8Array[]; readonly check: RangeCheck | undefined }>
}

/**
 * @param id Of the document that is to be deleted.
 * @returns What has to hold when it is.
 * @throws REFERENCED
 */
export async function assertNotReferred(
  target: RangeTarget,
  { name }: Definition,
  { collections }: Catalog,
  id: Uint8Array,
): Promise<readonly RangeCheck[]> {
  const checks: RangeCheck[] = []
  for (const collection of collections) {
    for (const index of collection.indexes) {
      if (index.to !== name || index.state !== 'ready') continue
      const from = keyIn(index.number, id)
      const { keys, check } = await target.lookAt(from, concatBytes(from, behindAll))
      // A document may refer to itself.
      const own = concatBytes(from, id)
      if (keys.some(key => collection.name !== name || !equalBytes(key, own))) {
        const message = `documents of "${collection.name}" refer to this one of "${name}" (${index.on[0]}); change or delete them first`
        throw new HarmonyError('REFERENCED', message)
      }
      if (check !== undefined) checks.push(check)
    }
  }
  return checks
}
