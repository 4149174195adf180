/** Limits for prepared transactions, in a file of their own because error messages name them. */

/** The most transactions that a group keeps prepared at a time. */
export const preparedMax = 1024
/**
 * The total size of their keys, values and range bounds, plus 32 bytes for each write, check and
 * range. Every checkpoint and every snapshot carries them. The largest transaction's writes fit.
 */
export const preparedBytesMax = 32 * 1024 * 1024
/**
 * Locks of all prepared transactions. Ranges have a lower limit, because every written key is
 * compared with each of them.
 */
export const lockedKeysMax = 65_536
export const lockedRangesMax = 1024
/** How many decisions about held transactions are remembered, to answer repeated requests. */
export const decidedMax = 4096
