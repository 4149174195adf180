/** Additions to numbers, in the public interface. */
import type { Committed, WriteOptions } from './call-types.ts'
import type { Key } from './reader-types.ts'

/**
 * A decrease that ends below `min`, or an increase that ends above `max`, fails with `BOUND`.
 * Bounds belong to the call, and are not stored with the key.
 */
export interface Bounds {
  min?: number | bigint | undefined
  max?: number | bigint | undefined
}

/**
 * The options of `db.add`.
 *
 * `ifVersion` is checked before the bounds.
 */
export interface AddOptions extends WriteOptions, Bounds {}

/** An addition in a batch. */
export interface AddOp extends Bounds {
  type: 'add'
  key: Key
  delta: number | bigint
  /** A condition of the whole batch, as in a put or a delete. */
  ifVersion?: string | null
}

export interface Added<N extends number | bigint = number> extends Committed {
  /**
   * The sum, which is a bigint if the delta or the stored number is one. It is missing only if the
   * call repeats an earlier one whose sum is no longer known.
   */
  readonly value?: N
}
