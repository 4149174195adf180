/**
 * Exponential backoff: the delay before a retry grows with each failure, up to a limit. Callers add
 * their own jitter, because they own the source of randomness.
 */

export interface BackoffPolicy {
  readonly minMs: number
  /** Default: no limit, for callers that limit the number of attempts. */
  readonly maxMs?: number
  /** Default: 2. */
  readonly factor?: number
}

/** @param retries How many retries have failed since the last success. */
export const backoffMs = ({ minMs, maxMs = Infinity, factor = 2 }: BackoffPolicy, retries: number): number =>
  Math.min(maxMs, minMs * factor ** retries)

/** Counts the retries, for callers that have no other use for their number. */
export class Backoff {
  private readonly policy: BackoffPolicy
  private retries = 0

  constructor(policy: BackoffPolicy) {
    this.policy = policy
  }

  /** Counts a failure, and returns the delay before the retry. */
  nextMs(): number {
    return backoffMs(this.policy, this.retries++)
  }

  reset(): void {
    this.retries = 0
  }
}
