/**
 * Short byte arrays that share their memory, for the keys of a large write. An array with a buffer
 * of its own is three objects, which the garbage collector copies while the write is under way. A
 * view is one.
 */
const poolBytes = 16 * 1024

let pool = new ArrayBuffer(0)
let left = 0

/**
 * Returns zeros. The result keeps its whole pool alive, so do not retain it, and copy it before
 * posting it to another realm.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > left) {
    left = Math.max(poolBytes, length)
    pool = new ArrayBuffer(left)
  }
  left -= length
  return new Uint8Array(pool, left, length)
}
