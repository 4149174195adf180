/**
 * The size limits of keys, values and commits. Apps can import them, so this file imports nothing:
 * a page that only reads a limit loads no other code.
 */

/** The maximum size of an encoded key, in bytes. */
export const keyBytesMax = 2048
/** For the encoded name of a space. */
export const spaceNameBytesMax = 1000
/** The maximum size of an encoded value, in bytes. */
export const valueBytesMax = 16 * 1024 * 1024
/** The maximum number of keys in one `getMany`. */
export const getManyKeysMax = 10_000
/**
 * The maximum number of operations in a batch or transaction, and of the keys and ranges that a
 * transaction reads. The index entries that it writes do not count.
 */
export const batchOpsMax = 10_000
/**
 * The maximum number of keys in a commit, including index entries. A commit blocks the other rooms
 * of its host, and a busy host plans about this many within the default `ruleMs`. With the reads,
 * they must also fit `lockedKeysMax`, because a transaction across spaces is prepared.
 */
export const commitKeysMax = 30_000
/**
 * The maximum size of the encoded keys and values of a batch or transaction. The largest single
 * write fits.
 */
export const batchBytesMax = 20 * 1024 * 1024

/** The longest result that is kept of a mutator, a host's function, or a call with a key. */
export const resultBytesMax = 16 * 1024
