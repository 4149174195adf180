/** Limits that applications can import. A page that only reads them loads nothing else. */

/** For an encoded key. */
export const keyBytesMax = 2048
/** For the encoded name of a space. */
export const spaceNameBytesMax = 1000
/** For an encoded value. */
export const valueBytesMax = 16 * 1024 * 1024
/** For the keys of one `getMany`. */
export const getManyKeysMax = 10_000
/**
 * For the operations of a batch or transaction, and for the keys and ranges that a transaction
 * reads.
 */
export const batchOpsMax = 10_000
/** For the encoded keys and values of a batch or transaction. The largest single write fits. */
export const batchBytesMax = 20 * 1024 * 1024
