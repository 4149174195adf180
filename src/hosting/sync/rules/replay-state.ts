/**
 * Builds the states in which write rules are run again. A write of several operations is *replayed*
 * one by one, in a transaction that is never committed, so that each rule sees the earlier ones.
 *
 * Between the operations of a valid write, a document may refer to an absent one, or share a unique
 * value. So this checks no constraint, and only keeps the queries of rules right. The real write
 * checks them all.
 */

import { CatalogMemory, type KnownCatalog } from '../../../app/collections/format/known-catalog.ts'
import { catalogKey, type Fields, prefixBytes } from '../../../app/collections/format/layout.ts'
import type { Definition } from '../../../app/collections/schema/definitions.ts'
import { planChange } from '../../../app/collections/write/change.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { timestamp } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import { onlyOf } from '../../../kv/rows/own-row.ts'

export interface ReplayedOp {
  readonly row: CoreOp
  /** Undefined for a key. */
  readonly definition?: Definition
  /** Validated. Undefined for a deletion. */
  readonly document?: Fields | undefined
}

export class ReplayState {
  private readonly tx: CoreTransaction
  private known: KnownCatalog | undefined
  /** The unique entries that the replay has added. Each ends with its id, so none collide. */
  private readonly added = new Set<string>()

  /** @param tx Is never committed. */
  constructor(tx: CoreTransaction) {
    this.tx = tx
  }

  async apply({ row, definition, document }: ReplayedOp): Promise<void> {
    const { tx } = this
    if (definition === undefined) return tx.change(row)
    this.known ??= await this.catalog()
    const entry = onlyOf(await tx.entriesOf([row.key], readDefaults, undefined))
    if (entry === undefined && document === undefined) return
    const at = timestamp(0)
    const stored = entry && { at, bytes: entry.bytes, valueFrom: entry.valueFrom, valueTo: entry.valueTo }
    const id = row.key.subarray(prefixBytes)
    // Tell `planChange` that each referenced document exists, and that each unique value is this
    // document's.
    const seen = { known: this.known, stored, entries: { get: () => ({ owner: id, at }) } }
    const { ops, collection, additions } = planChange(definition, seen, id, document, true, undefined)
    const unique = new Set(collection.indexes.flatMap(index => (index.unique ? index.number : [])))
    for (const op of ops) tx.change(unique.has((op.key[1]! << 8) | op.key[2]!) ? this.withId(op, id) : op)
    for (const addition of additions) tx.writes.add({ ...addition, min: undefined, max: undefined })
  }

  private withId(op: CoreOp, id: Uint8Array): CoreOp {
    const key = concatBytes(op.key, id)
    if (op.type === 'put') this.added.add(keyText(key))
    return this.added.has(keyText(key)) ? { ...op, key } : op
  }

  private async catalog(): Promise<KnownCatalog> {
    const entry = new EntryReader(await this.tx.entriesOf([catalogKey], readDefaults, undefined))
    entry.next()
    return new CatalogMemory().take(entry)
  }
}
