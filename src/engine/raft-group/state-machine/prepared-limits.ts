/** Limits for prepared transactions, in a file of their own because error messages name them. */

export const preparedMax = 1024
/**
 * Size of keys, values and bounds, plus 32 for each. Every checkpoint and every snapshot carries
 * them. More than the largest transaction writes.
 */
export const preparedBytesMax = 32 * 1024 * 1024
/**
 * Locks of all prepared transactions. Ranges have a lower limit, because every written key is
 * compared with each of them.
 */
export const lockedKeysMax = 65_536
export const lockedRangesMax = 1024
export const decidedMax = 4096
