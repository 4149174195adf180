/**
 * Reads and writes for the tasks that no caller waits for: index builds, repairs and migrations.
 * Such a task reads page by page while others write. So its writes are conditional, and report a
 * conflict as `false`. They also fail if the database's history was replaced since the read.
 */

import { isHarmonyError } from '../../../base/errors.ts'
import type { Addition } from '../../../engine/raft-group/additions/addition.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import type { RequireLevel } from '../../../kv/database/writes/require-level.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader, keysOf } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { type Catalog, encodeCatalog, levelOf, type StoredIndex } from '../format/catalog.ts'
import type { CatalogMemory, KnownCatalog } from '../format/known-catalog.ts'
import { catalogKey, rowsOf } from '../format/layout.ts'

const deletedAtOnce = 2000

export class Background {
  readonly core: Data
  readonly catalogs: CatalogMemory
  private readonly requireLevel: RequireLevel
  /**
   * The id of the database's history at the last read. A write fails if the history was replaced.
   */
  private timeline = ''

  constructor(core: Data, catalogs: CatalogMemory, requireLevel: RequireLevel) {
    this.requireLevel = requireLevel
    this.core = core
    this.catalogs = catalogs
  }

  /** Call it before reads from which a write follows. */
  begin(): void {
    this.timeline = this.catalogs.timeline()
  }

  async read(keys: readonly Uint8Array[]): Promise<EntryReader> {
    return new EntryReader(await this.core.getMany(keys, readDefaults))
  }

  async readCatalog(): Promise<KnownCatalog> {
    this.begin()
    const reader = await this.read([catalogKey])
    reader.next()
    return this.catalogs.take(reader)
  }

  /** Returns false if the catalog has changed since it was read. */
  async writeCatalog(catalog: Catalog, { at }: KnownCatalog): Promise<boolean> {
    await this.requireLevel(levelOf(catalog), readDefaults.timeoutMs)
    return this.write([{ type: 'put', key: catalogKey, value: encodeCatalog(catalog) }], [{ key: catalogKey, at }])
  }

  /** Returns false after a conflict. */
  async write(
    ops: readonly CoreOp[],
    checks: readonly WriteCheck[],
    additions: readonly Addition[] = [],
  ): Promise<boolean> {
    const timeline = this.timeline === '' ? undefined : this.timeline
    const changes = additions.length === 0 ? { ops } : { ops, additions }
    try {
      await this.core.write({
        ...changes,
        checks,
        lineage: timeline,
        idempotencyKey: undefined,
        timeoutMs: readDefaults.timeoutMs,
      })
      return true
    } catch (error) {
      // A retryable conflict is with a prepared transaction, which may take long to be decided.
      if (!isHarmonyError(error, 'CONFLICT') || error.retryable) throw error
      return false
    }
  }

  /**
   * Deletes what is left of an index or total that has failed. No writer maintains it as long as
   * the catalog is this one. Returns false if it is not: another peer may be building it already.
   */
  async clear({ number }: Pick<StoredIndex, 'number'>, { at }: KnownCatalog): Promise<boolean> {
    for await (const page of pagesOf(this.core, rowsOf(number), deletedAtOnce, { keysOnly: true })) {
      const ops = keysOf(page).map((key): CoreOp => ({ type: 'delete', key }))
      if (ops.length > 0 && !(await this.write(ops, [{ key: catalogKey, at }]))) return false
    }
    return true
  }
}
