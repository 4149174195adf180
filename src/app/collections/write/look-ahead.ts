/**
 * Prefetches rows for the queued writes of a transaction. Each write reads before it decides what
 * to store. If several wait, one message fetches what they are likely to read, so that a thousand
 * writes do not need a thousand round trips.
 *
 * K14 Reading ahead changes no outcome. A write reads for itself what was not fetched, also if
 *     the fetch has failed, and uses nothing that was fetched before it was called or announced.
 *
 * The commit alone could check what a write reads. But EXISTS and UNIQUE belong to the call, and
 * the transaction may go on after them.
 */
import { isHarmonyError } from '../../../base/errors.ts'
import type { TransactionAccess } from '../../../kv/database/layers/collection-layer.ts'
import type { ReadAhead } from '../../../kv/database/transaction/read-ahead.ts'
import { collectionIn } from '../format/catalog.ts'
import type { CatalogMemory } from '../format/known-catalog.ts'
import { catalogKey, keyIn } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import type { Soon } from '../schema/validation.ts'
import { needsLoading } from '../words/loaded.ts'
import { entriesToRead } from './change.ts'
import type { Edit } from './edits.ts'
import type { ManyEdits } from './many-edits.ts'

/** A write that finds its documents when it has its turn. */
export interface Job {
  run(): Promise<unknown>
}

export interface WaitingEdit {
  readonly definition: Definition
  /** A promise while its schema runs, or if that has failed. */
  edit: Soon<Edit | ManyEdits> | Job
}

/** The sizes of the documents are unknown, so the first fetch is small, and later ones grow. */
const keysAtFirst = 32
const growth = 8
/** A page handles the writes of one answer in one task, which must stay short. */
const keysMax = 256
const bytesWanted = 1024 * 1024

export class LookAhead {
  /** What was fetched for the write that runs. */
  fetched: ReadAhead | undefined
  /** Writes that will be called one after the other, such as a batch of drafts. */
  readonly expected: WaitingEdit[] = []
  private readonly access: TransactionAccess
  private readonly catalogs: CatalogMemory
  /** How many of the next writes the last fetch was for. */
  private left = 0
  private keysWanted = keysAtFirst

  constructor(access: TransactionAccess, catalogs: CatalogMemory) {
    this.access = access
    this.catalogs = catalogs
  }

  /** Called before each write, in their order. Undefined: there is nothing to wait for. */
  before(first: WaitingEdit, following: Iterable<WaitingEdit>): Promise<void> | undefined {
    this.expected.shift()
    if (this.left > 0) return void this.left--
    this.fetched = undefined
    const keys: Uint8Array[] = [catalogKey]
    if (!this.addKeys(first, keys)) return undefined
    for (const waiting of this.expected.length > 0 ? this.expected : following) {
      if (keys.length > this.keysWanted || !this.addKeys(waiting, keys)) break
      this.left++
    }
    return this.left === 0 ? undefined : this.fetch(keys)
  }

  /** Adds the keys that a write will read. False if they are unknown, or it fetches them itself. */
  private addKeys({ definition, edit }: WaitingEdit, keys: Uint8Array[]): boolean {
    const catalog = this.catalogs.newest?.catalog
    const collection = catalog && collectionIn(catalog, definition.name)
    if (edit instanceof Promise || !('id' in edit) || collection === undefined || needsLoading(collection)) return false
    keys.push(keyIn(collection.number, edit.id))
    entriesToRead(catalog!, collection.indexes, edit, keys)
    return true
  }

  private async fetch(keys: readonly Uint8Array[]): Promise<void> {
    try {
      this.fetched = await this.access.readAhead(keys)
      const fitting = (keys.length * bytesWanted) / this.fetched.bytes.length
      this.keysWanted = Math.min(keysMax, growth * this.keysWanted, Math.max(2, fitting))
    } catch (error) {
      // A guest may not be allowed to read one of the keys. That is an error of one write alone.
      if (!isHarmonyError(error)) throw error
    }
  }
}
