/**
 * The format of stored values, for `value-encode.ts` and `value-decode.ts`.
 *
 * A value should come back as it went in, also a Date, a Map, a bigint or a byte array, which JSON
 * would change or refuse. Unlike keys, values are never sorted, so the format only has to be
 * compact and fast. It describes itself, and needs no schema: each item begins with a tag for its
 * type, and a container has its count and then its items. `{ n: 5, ok: true }` is:
 *
 *   01        0C      02     01 6E   05 05       02 6F 6B   04
 *   format 1  object  count  "n"     integer 5   "ok"       true
 *
 * Format: a version byte, then one item. An item is a tag and its content, little-endian
 * (`base/byte-codec.ts` has varint and f64; text is a varint length and WTF-8):
 *   01 null   02 undefined   03 false   04 true
 *   05 integer ≥ 0: varint      06 integer < 0: varint of -1-n
 *   07 any other number: f64 (fractions, -0, NaN, ±∞)
 *   08 bigint ≥ 0, 09 bigint < 0: varint length, magnitude in big-endian bytes without leading
 *      zeros (0 has none; 09 holds -1-n)
 *   0A string: text
 *   0B Date: f64 milliseconds, NaN for an invalid one
 *   0C object: varint count, then that many of (text name, item), in the object's own order
 *   0D array: varint length, then the items; 0E stands for a hole
 *   0F Map: varint count, then that many of (item, item)
 *   10 Set: varint count, then the items
 *   11 Uint8Array: varint length, bytes      12 ArrayBuffer: the same      13 DataView: the same
 *   14 another typed array: kind (its index in `typedArrayKinds`), varint length in bytes,
 *      elements little-endian
 *   15 array with named properties: varint count, then that many of (text name, item), then the
 *      array as above. The version byte is 02 if the value has one anywhere, otherwise 01
 *   16 Blob: text type, varint length, bytes
 *   17 File: text name, f64 lastModified, then as 16. With either, the version byte is 03
 * Tag 00 is never used, because zeros are what damaged storage returns most often.
 *
 * Stored are own enumerable properties with string names (getters are called), the elements of
 * arrays (holes stay holes), and a typed array's own part of its buffer. Symbol-named properties
 * are not stored, nor are those of other built-in objects. Objects without a prototype become plain
 * objects. `__proto__` is an ordinary name. An object that is referenced twice becomes two objects;
 * a cycle is INVALID_VALUE. A Node Buffer becomes a Uint8Array.
 */

/** A value gets the oldest format version that has all its tags, so it needs no higher level. */
export const plainFormatVersion = 1
export const namedFormatVersion = 2
export const blobFormatVersion = 3
/** The newest one. */
export const valueFormatVersion = blobFormatVersion
/** The most Blobs in one value. Each costs the decoder far more than its few bytes. */
export const valueBlobsMax = 4096
/** Limit for nested containers. */
export const valueDepthMax = 500

export const tagNull = 0x01
export const tagUndefined = 0x02
export const tagFalse = 0x03
export const tagTrue = 0x04
export const tagUint = 0x05
export const tagNegative = 0x06
export const tagFloat = 0x07
export const tagBigUint = 0x08
export const tagBigNegative = 0x09
export const tagString = 0x0a
export const tagDate = 0x0b
export const tagObject = 0x0c
export const tagArray = 0x0d
export const tagHole = 0x0e
export const tagMap = 0x0f
export const tagSet = 0x10
export const tagBytes = 0x11
export const tagBuffer = 0x12
export const tagDataView = 0x13
export const tagTyped = 0x14
export const tagNamedArray = 0x15
export const tagBlob = 0x16
export const tagFile = 0x17

/** Whether this name of an array's property is that of an element. */
export const isIndex = (name: string): boolean => Number(name) < 2 ** 32 - 1 && String(Number(name) >>> 0) === name

/** The order is part of the format: append only. */
export const typedArrayKinds = [
  'Int8Array',
  'Uint8ClampedArray',
  'Int16Array',
  'Uint16Array',
  'Int32Array',
  'Uint32Array',
  'Float32Array',
  'Float64Array',
  'BigInt64Array',
  'BigUint64Array',
  'Float16Array',
]
