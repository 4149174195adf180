/** The public types of drafts. Exported through `types.ts`. */

import type { ErrorCode } from '../base/errors.ts'
import type { Committed } from './call-types.ts'
import type { CollectionDefinition } from './collection-types.ts'
import type { Changes, UpsertChanges } from './operator-types.ts'

/** Why a draft is refused. */
export interface DraftRefusal {
  /** That of the database's error, such as `BOUND`. `REFUSED` if the mutator threw its own. */
  readonly code: ErrorCode
  readonly reason: string
}

/**
 * An optimistic write, from `db.draft` or `db.mutate`. It is kept on this device until it is
 * committed or dismissed.
 */
export interface Draft<Returned = { result?: unknown }> {
  readonly id: string
  readonly mutator: string
  /** An `upsert` has the `mutator` of an update, and here also its new document, `orInsert`. */
  readonly args: unknown
  /** `kept` and `sending` mean that the write is pending. The other two states are final. */
  readonly state: 'kept' | 'sending' | 'committed' | 'refused'
  /** Why it was refused: the message of what the mutator threw, or the text of a write rule. */
  readonly reason: string | undefined
  /** Why it was refused, as `DraftRefusal.code`. `ABORTED` if it was withdrawn. */
  readonly code: ErrorCode | undefined
  /**
   * Set while a waiting draft fails on the data of this device, so that live results do not show
   * it. It is sent all the same, and may be committed, unless it is withdrawn.
   *
   * It is kept up to date while the page has a live query, or subscribes to `db.drafts` offline. It
   * stays undefined if the mutator exists only on the host, uses another space, or reads data that
   * a guest lacks. After an offline upgrade of the app, it misses the bounds of totals and renamed
   * references until the device is online.
   */
  readonly wouldBeRefused: DraftRefusal | undefined
  /** Resolves once the draft is on this device's disk. */
  readonly kept: Promise<void>
  /**
   * Resolves once the draft is committed. Rejects with `REFUSED`, and the error that refused it as
   * its cause, or with `CLOSED`: then it is sent after the next start.
   *
   * `result` is a copy of what the committed run of the mutator has returned. It is absent if it
   * has over 16 KiB or cannot be encoded, or if this tab cannot learn what that run has returned.
   */
  readonly committed: Promise<Committed & Returned>
  /** Removes a refused draft from `Database.drafts`. */
  readonly dismiss: () => Promise<void>
  /**
   * Cancels a pending write, so that it will not take effect. Fails with `CONFLICT` if it was sent
   * already.
   *
   * That includes a draft that was made before the device noticed its broken connection. A large
   * draft can be withdrawn until its last part has left this device, but not after a reload during
   * the upload.
   */
  readonly withdraw: () => Promise<void>
}

/** A draft of a whole document. */
export interface DocumentDraft<T> extends Draft {
  /** As it will be stored, with the defaults of the schema, such as a random id. */
  readonly document: T
}

/**
 * The optimistic writes of one collection, such as `db.draft.tasks`. Each returns immediately,
 * works offline, and throws `VALIDATION` for what the schema refuses.
 */
export interface DraftCollection<T, New, Id, Key extends string = string> {
  /**
   * Adds a new document optimistically. The draft is refused if there is a document with this id.
   * @example
   * ```ts
   * const { document } = db.draft.tasks.insert({ title: 'Buy tea' })
   * console.log(document.done) // false
   * ```
   */
  insert(document: New): DocumentDraft<T>
  /** Inserts a document optimistically, or replaces the one with its id. */
  put(document: New): DocumentDraft<T>
  /**
   * Changes some fields optimistically, and keeps what others have written to the rest. The draft
   * is refused if the document is gone by then. An operator, such as `increment(1)`, works on the
   * value that the field has at the commit.
   * @example
   * ```ts
   * db.draft.tasks.update('milk', { done: true })
   * ```
   */
  update(id: Id, change: Partial<T> | Changes<T, New>): Draft
  /**
   * Updates a document optimistically, or inserts it if there is none at the commit. So devices
   * that create one document offline keep each other's fields. Each required field needs a plain
   * value.
   * @example
   * ```ts
   * db.draft.tasks.upsert('tea', { title: 'Buy green tea' })
   * ```
   */
  upsert(id: Id, change: UpsertChanges<T, New, Key>): Draft
  /**
   * Deletes a document optimistically. Does nothing if there is no document with this id.
   * @example
   * ```ts
   * db.draft.tasks.delete('milk')
   * ```
   */
  delete(id: Id): Draft
}

export type DraftCollections<C> = {
  readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id>
    ? DraftCollection<T, New, Id, C[N]['key']>
    : never
}
