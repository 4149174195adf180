/** A merge of a member with a login. Its core keeps the data, and sends them to its host. */
import type { Database, DatabaseEvent } from '../../api/types.ts'
import type { DatabaseCore, Merging } from '../../core/ports.ts'
import type { DeclaredCollection } from '../collection-layer.ts'

export interface MergeWork {
  readonly db: Database
  readonly declared: readonly DeclaredCollection[]
  readonly onProgress: () => void
  readonly onEvent: ((event: DatabaseEvent) => void) | undefined
}

export interface HostedMerging extends DatabaseCore, Pick<Merging, 'merge' | 'conflicts' | 'dismissConflict'> {
  /** Adds all that is left, and ends the merge. @throws The errors of a transaction. */
  addOwn(work: MergeWork): Promise<void>
}

export const isHosted = (core: DatabaseCore): core is HostedMerging => 'addOwn' in core
