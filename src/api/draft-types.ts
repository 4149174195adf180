/** The public types of drafts. Exported through `types.ts`. */

import type { ErrorCode } from '../base/errors.ts'
import type { Committed } from './call-types.ts'
import type { CollectionDefinition } from './collection-types.ts'
import type { Changes } from './operator-types.ts'

/** Why a draft is refused. */
export interface DraftRefusal {
  /** That of the database's error, such as `BOUND`. `REFUSED` if the mutator threw its own. */
  readonly code: ErrorCode
  readonly reason: string
}

/** A call of a mutator. It is kept on this device until it is committed or dismissed. */
export interface Draft<Returned = { result?: unknown }> {
  readonly id: string
  readonly mutator: string
  readonly args: unknown
  readonly state: 'kept' | 'sending' | 'committed' | 'refused'
  /** Why it was refused: the message of what the mutator threw, or the text of a write rule. */
  readonly reason: string | undefined
  /** Why it was refused, as `DraftRefusal.code`. `ABORTED` if it was withdrawn. */
  readonly code: ErrorCode | undefined
  /**
   * Set while a waiting draft fails on the data of this device, so that live results do not show
   * it. It is sent all the same, and may be committed, unless it is withdrawn.
   */
  readonly wouldBeRefused: DraftRefusal | undefined
  /** Resolves once the draft is on this device's disk. */
  readonly kept: Promise<void>
  /**
   * Resolves once the draft is committed. Rejects with `REFUSED`, and the error that refused it as
   * its cause, or with `CLOSED`: then it is sent after the next start. If a host has run the draft,
   * `result` is what its function has returned.
   */
  readonly committed: Promise<Committed & Returned>
  /** Removes a refused draft from `Database.drafts`. */
  readonly dismiss: () => Promise<void>
  /**
   * Takes back a draft that waits to be sent: it will not take effect. Fails with `CONFLICT` if it
   * was sent already.
   */
  readonly withdraw: () => Promise<void>
}

/** A draft of a whole document. */
export interface DocumentDraft<T> extends Draft {
  /** As it will be stored, with the defaults of the schema, such as a random id. */
  readonly document: T
}

/**
 * The writes of a collection as drafts. Each returns at once, and throws `VALIDATION` for what the
 * schema refuses.
 */
export interface DraftCollection<T, New, Id> {
  /** The draft is refused if there is a document with this id. */
  insert(document: New): DocumentDraft<T>
  /** Inserts the document, or replaces the one with its id. */
  put(document: New): DocumentDraft<T>
  /**
   * Changes these fields, and keeps what others have written to the rest. The draft is refused if
   * the document is gone by then. An operator, such as `increment(1)`, works on the value that the
   * field has at the commit.
   */
  update(id: Id, change: Partial<T> | Changes<T>): Draft
  /** Does nothing if there is no document with this id. */
  delete(id: Id): Draft
}

export type DraftCollections<C> = {
  readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id>
    ? DraftCollection<T, New, Id>
    : never
}
