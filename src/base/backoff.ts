/** Exponential backoff: the delay before a retry doubles with each failure, up to a limit. */

export interface BackoffPolicy {
  readonly minMs: number
  readonly maxMs: number
}

/** @param retries How many retries have failed since the last success. */
export const backoffMs = ({ minMs, maxMs }: BackoffPolicy, retries: number): number =>
  Math.min(maxMs, minMs * 2 ** retries)
