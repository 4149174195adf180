/** Adds drafts to a database that was opened with mutators or `offline`. Only then is it loaded. */

import type { Database } from '../../api/types.ts'
import { addDrafts, collectionLayerOf } from '../../kv/database/core-database.ts'
import { Drafts } from './drafts.ts'
import type { DraftParts, DraftsOptions } from './driver.ts'
import type { AnyMutator } from './send/sender.ts'

export interface DraftsDeps extends Omit<DraftsOptions, 'db' | 'mutators' | 'collections' | keyof DraftParts> {
  /** `OpenOptions.mutators`, validated. Only the application knows their types. */
  readonly mutators: object
}

/** @throws The errors of the outbox. */
export async function openDraftsWith(parts: DraftParts, db: object, deps: DraftsDeps): Promise<void> {
  const mutators = deps.mutators as Readonly<Record<string, AnyMutator>>
  addDrafts(
    db,
    await Drafts.open({ ...deps, ...parts, mutators, collections: collectionLayerOf(db), db: db as Database }),
  )
}
