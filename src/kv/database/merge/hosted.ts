/**
 * The argument of `HostedMerging.addOwn`, with which a device merges its own data into a hosted
 * room. The ports cannot name this type, because it refers to the layers above them.
 */
import type { Database, DatabaseEvent } from '../../../api/types.ts'
import type { DeclaredCollection } from '../layers/collection-layer.ts'

export interface MergeWork {
  readonly db: Database
  readonly declared: readonly DeclaredCollection[]
  /** As `Adding.givesWay`. */
  readonly givesWay: boolean
  readonly onProgress: () => void
  readonly onEvent: ((event: DatabaseEvent) => void) | undefined
}
