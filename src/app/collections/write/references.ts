/**
 * Refuses to delete a document that others refer to, as a foreign key does. The catalog has an
 * index for each column with references, so that also code which does not declare them keeps the
 * rule. It holds once that index is ready.
 */
import { compareBytes, concatBytes, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyOfText, keyText } from '../../../base/key-map.ts'
import { partitionPoint } from '../../../base/search.ts'
import type { RangeCheck } from '../../../engine/raft-group/state-machine/command.ts'
import type { TransactionAccess } from '../../../kv/database/layers/collection-layer.ts'
import { pageEntries } from '../../../kv/database/reads/scan.ts'
import { keysOf } from '../../../kv/ports/entries.ts'
import type { Catalog, StoredIndex } from '../format/catalog.ts'
import { behindAll, idOfEntry, keyIn, prefixBytes } from '../format/layout.ts'
import { later } from '../query/ranges.ts'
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
 * @returns The checks that the commit needs, so that no reference is added meanwhile.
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
      if (keys.some(key => collection.name !== name || !equalBytes(key, own)))
        throw referred(collection.name, index, 'this one')
      if (check !== undefined) checks.push(check)
    }
  }
  return checks
}

/**
 * Like `assertNotReferred`, for documents that are deleted together. A skip scan passes over all
 * ids without an entry in one read.
 * @param ids Encoded, as text.
 */
export async function assertNoneReferred(
  { lookAt }: Pick<TransactionAccess, 'lookAt'>,
  { name }: Definition,
  { collections }: Catalog,
  ids: ReadonlySet<string>,
): Promise<void> {
  for (const collection of collections) {
    for (const index of collection.indexes) {
      if (index.to !== name || index.state !== 'ready') continue
      const starts = [...ids].sort().map(id => keyIn(index.number, keyOfText(id)))
      const ends = starts.map(start => concatBytes(start, behindAll))
      for (let from = starts[0]; from !== undefined;) {
        const entries = keysOf(await lookAt(from, ends.at(-1)!, pageEntries))
        if (entries.length === 0) break
        for (const entry of entries) {
          const owner = idOfEntry(entry, index)
          const stays = collection.name !== name || !ids.has(keyText(owner))
          if (stays && ids.has(keyText(entry.subarray(prefixBytes, entry.length - owner.length))))
            throw referred(collection.name, index, 'a selected one')
        }
        const behind = keySuccessor(entries.at(-1)!)
        const next = starts[partitionPoint(ends, end => compareBytes(end, behind) <= 0)]
        from = next && later(next, behind)
      }
    }
  }
}

const referred = (by: string, { to, on }: StoredIndex, what: string): HarmonyError =>
  new HarmonyError(
    'REFERENCED',
    `documents of "${by}" refer to ${what} of "${to}" (${on[0]}); change or delete them first`,
  )
