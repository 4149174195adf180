/**
 * During a merge, deletes from the room the rows that a device has deleted while the two were
 * apart. There are no tombstones: the device has deleted a row if it lacks it although its history
 * has it (FORK8). A row that is written again afterwards has a later version, so any tab may repeat
 * all this at any time.
 */

import { keySuccessor } from '../../../base/bytes.ts'
import { type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { userKeys } from '../../../engine/raft-group/system-rows.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { deletionMark, type Item, type MergeBatch } from '../../../kv/merge/batch.ts'
import { refusalRow } from '../../../kv/merge/notes.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { keysOf } from '../../../kv/ports/entries.ts'
import type { StoredCollection } from '../format/catalog.ts'
import { prefixBytes, rowsOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import { type ForkedMerge, inRoom, writeNotes } from './forked-merge.ts'
import { documentsOf } from './items.ts'
import { Reordering } from './reordering.ts'
import { catalogIn, noteBranch, roomRows } from './three-way.ts'

const scannedAtOnce = 1000
const deletedAtOnce = 100

type Report = (conflicts: MergeBatch) => Promise<void>

/**
 * Returns whether it has deleted anything.
 * @param report Stores the deletions that the room refuses for good.
 */
export async function repeatDeletions(merge: ForkedMerge, report?: Report): Promise<boolean> {
  if (!merge.fork.isWhole) return false
  for (let hasDeleted = false; ;) {
    const { deleted, refused } = await new Sweep(merge).run()
    hasDeleted ||= deleted > 0
    // The documents that referred to a refused one may be gone now.
    if (refused > 0 && deleted > 0) continue
    if (refused > 0 && report !== undefined) await new Sweep(merge, report).run()
    return hasDeleted
  }
}

/** Records the branch as merged first, so an older device cannot restore deleted rows (FORK9). */
export async function finishBranch(merge: ForkedMerge, report: Report): Promise<void> {
  await writeNotes(merge, part => noteBranch(part, merge.fork, 'added'))
  await repeatDeletions(merge, report)
}

/** Runs a step. If the room is full, repeats the deletions early; the caller retries the step. */
export async function withSpace(merge: ForkedMerge | undefined, step: () => Promise<void>): Promise<void> {
  try {
    await step()
  } catch (error) {
    if (merge === undefined || !isHarmonyError(error, 'QUOTA') || !(await repeatDeletions(merge))) throw error
  }
}

/** One pass over the rows of the room, which deletes those that the device has deleted. */
class Sweep {
  deleted = 0
  refused = 0
  private readonly merge: ForkedMerge
  private readonly report: Report | undefined

  constructor(merge: ForkedMerge, report?: Report) {
    this.merge = merge
    this.report = report
  }

  async run(): Promise<this> {
    const { collections } = await inRoom(this.merge, catalogIn)
    const references = ({ indexes }: StoredCollection): number => indexes.filter(({ to }) => to !== undefined).length
    for (const collection of [...collections].sort((a, b) => references(b) - references(a))) await this.scan(collection)
    await this.scan(undefined)
    return this
  }

  /** @param collection Undefined scans the plain key-value entries. */
  private async scan(collection: StoredCollection | undefined): Promise<void> {
    const { merge } = this
    const range = collection === undefined ? userKeys : rowsOf(collection.number)
    const scan = { ...readDefaults, ...range, reverse: false, keysOnly: true, continuation: undefined, once: true }
    for (let { from } = range; ;) {
      const page = await inRoom(merge, async part => part.pageOf({ ...scan, from, limit: scannedAtOnce }, undefined))
      const keys = keysOf(page.entries)
      const ids = collection === undefined ? keys : keys.map(key => key.slice(prefixBytes))
      const lacking = ids.length === 0 ? [] : await merge.lacking(collection?.name ?? '', ids)
      for (let at = 0; at < lacking.length; at += deletedAtOnce)
        await this.delete(collection, lacking.slice(at, at + deletedAtOnce))
      if (page.done) return
      from = keySuccessor(keys.at(-1)!)
    }
  }

  /** Deletes these keys. If the room refuses each order of them, each half is tried by itself. */
  private async delete(
    collection: StoredCollection | undefined,
    given: readonly Uint8Array[],
    order = new Reordering(given),
  ): Promise<void> {
    const { merge } = this
    const keys = order.items
    const name = collection?.name ?? ''
    let items: Item[] | undefined
    try {
      this.deleted += await inRoom(merge, async part => {
        items = (await roomRows(part, merge.fork, name, keys)).flatMap(({ row, isSuperseded }, index) =>
          isSuperseded ? { index, key: keys[index]!, value: row!.value } : [],
        )
        const documents = collection && documentsOf(part, collection, collection.version, merge.declared).documents
        for (const { key, value } of items) {
          if (documents === undefined) part.change({ type: 'delete', key })
          else
            await documents.delete(
              storedFields({ bytes: value, valueFrom: 0, valueTo: value.length }, name)[collection!.key],
            )
        }
        return items.length
      })
    } catch (error) {
      if (!merge.isRefusal(error)) throw error
      const tried = items?.map(({ key }) => key) ?? keys
      if (order.advance(tried, error)) return this.delete(collection, given, order)
      if (tried.length > 1) {
        await this.delete(collection, tried.slice(0, tried.length >> 1))
        return this.delete(collection, tried.slice(tried.length >> 1))
      }
      if (items?.[0] === undefined) throw error
      this.refused++
      await this.report?.(this.conflictOf(collection, items[0], error))
    }
  }

  private conflictOf(
    collection: StoredCollection | undefined,
    item: Item,
    { code, message }: HarmonyError,
  ): MergeBatch {
    const { id, space } = this.merge.fork
    // The conflict gets the same name in each attempt.
    const name = `${deletionMark}${id}.${hexEncode(refusalRow(collection?.name ?? '', item.key))}`
    const refusal = { name, code, message: `this device had deleted it, but the room keeps it: ${message}` }
    const encoded = collection === undefined ? new Uint8Array() : encodeValue(collection).slice()
    return { space, collection: encoded, source: 0, items: [{ ...item, refusal }] }
  }
}
