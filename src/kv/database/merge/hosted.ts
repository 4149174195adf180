/** What the database gives to `HostedMerging.addOwn`. */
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
