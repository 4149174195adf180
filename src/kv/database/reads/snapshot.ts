/**
 * `Database.snapshot()` and `Database.at()`: a read-only view of one version of the data. The core
 * retains a snapshot under a name, which each read passes, until it is closed or expires.
 */

import type { CollectionReaders, NoNames } from '../../../api/collection-types.ts'
import type { Snapshot } from '../../../api/types.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { inState, invalid } from '../../options/options.ts'
import type { CoreReadOptions, CoreScan, CoreSnapshot, Data } from '../../ports/ports.ts'
import type { SpaceDocuments } from '../layers/collection-layer.ts'
import { ReadableSource } from './reader.ts'

const noConsistency = 'reads of a snapshot take no consistency: they see its state. Leave that option out'

export class CoreStateReader extends ReadableSource implements Snapshot {
  readonly version: string
  readonly hasLoaded: Data['hasLoaded']
  readonly isPartial: CoreSnapshot['isPartial']
  private readonly core: Data
  private readonly name: string
  private readonly dbEnded: () => HarmonyError | undefined
  private closed = false
  private readonly documents: SpaceDocuments<unknown> | undefined
  private readers: CollectionReaders<NoNames> | undefined

  /**
   * @param dbEnded The error for all further calls; undefined while the database is open.
   * @param documents Undefined if the database was opened without collections.
   */
  constructor(
    core: Data,
    { name, version, isPartial }: CoreSnapshot,
    dbEnded: () => HarmonyError | undefined,
    documents?: SpaceDocuments<unknown>,
  ) {
    super(noConsistency)
    this.core = core
    this.name = name
    this.version = version
    this.hasLoaded = core.hasLoaded
    this.isPartial = isPartial
    this.dbEnded = dbEnded
    this.documents = documents
  }

  /** The documents in this state. */
  get collections(): CollectionReaders<NoNames> {
    this.readers ??= this.documents?.reading(this, noConsistency) ?? {}
    return this.readers
  }

  /** Releases the state. Does nothing if it was closed already. */
  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    this.core.release(this.name)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  ended(): HarmonyError | undefined {
    return this.closed ? new HarmonyError('CLOSED', 'this snapshot was closed; take another one') : this.dbEnded()
  }

  entriesOf(keys: readonly Uint8Array[], options: CoreReadOptions) {
    return this.core.getMany(keys, inState(options, this.name))
  }

  pageOf(request: CoreScan) {
    const { continuation } = request
    if (continuation !== undefined && continuation.snapshot !== this.name)
      throw invalid('this cursor belongs to another snapshot; start the scan again')
    return this.core.scan({ ...request, snapshot: this.name })
  }
}
