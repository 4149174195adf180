/** Arrays of bytes: compared, searched, copied and joined, and ranges of them. */

/** Up to this length a loop is faster than a call into the host. */
export const handBytesMax = 40

/**
 * Negative, zero or positive: compares as unsigned bytes, and a prefix sorts before longer keys.
 */
export const compareBytes = (a: Uint8Array, b: Uint8Array): number => compareParts(a, 0, a.length, b, 0, b.length)

/** As `compareBytes`, of a[aFrom, aTo) and b[bFrom, bTo). */
export function compareParts(
  a: Uint8Array,
  aFrom: number,
  aTo: number,
  b: Uint8Array,
  bFrom: number,
  bTo: number,
): number {
  const shared = Math.min(aTo - aFrom, bTo - bFrom)
  for (let i = 0; i < shared; i++) {
    const difference = a[aFrom + i]! - b[bFrom + i]!
    if (difference !== 0) return difference
  }
  return aTo - aFrom - (bTo - bFrom)
}

/** The immediate successor: no key sorts between the two. */
export function keySuccessor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** Index of the first nonzero byte of bytes[from, to), or `to` if there is none. */
export function firstNonZero(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && ((bytes.byteOffset + at) & 3) !== 0) if (bytes[at++] !== 0) return at - 1
  if (at >= to) return to
  const words = new Uint32Array(bytes.buffer, bytes.byteOffset + at, (to - at) >>> 2)
  let word = 0
  while (word < words.length && words[word] === 0) word++
  at += 4 * word
  while (at < to && bytes[at] === 0) at++
  return at
}

const { slice } = Uint8Array.prototype

/** `slice` fills new memory with zeros first. From this length on, that costs more than a view. */
const viewBytesMin = 8192

/** Copies bytes[from, to) to a plain array with a buffer of its own. */
export function copyBytes(bytes: Uint8Array, from = 0, to = bytes.length): Uint8Array {
  if (to - from >= viewBytesMin) return new Uint8Array(bytes.subarray(from, to))
  // Faster than filling a new array, but of a Node `Buffer` it makes another `Buffer`.
  if (bytes.constructor === Uint8Array) return slice.call(bytes, from, to)
  const copy = new Uint8Array(to - from)
  copyInto(copy, 0, bytes, from, to)
  return copy
}

/** Copies short pieces in a loop: a call into the host costs more. */
export function copyInto(target: Uint8Array, at: number, bytes: Uint8Array, from: number, to: number): void {
  const length = to - from
  if (length <= handBytesMax) for (let i = 0; i < length; i++) target[at + i] = bytes[from + i]!
  else target.set(from === 0 && to === bytes.length ? bytes : bytes.subarray(from, to), at)
}

/** As `copyInto`, for pieces of some hundred bytes: copies four at a time, through views. */
export function copyWords(target: DataView, at: number, source: DataView, from: number, to: number): void {
  let into = at
  let i = from
  for (const wideTo = to - 3; i < wideTo; i += 4) {
    target.setInt32(into, source.getInt32(i, true), true)
    into += 4
  }
  for (; i < to; i++) target.setUint8(into++, source.getUint8(i))
}

export function totalLength(parts: readonly { readonly length: number }[]): number {
  let length = 0
  for (const part of parts) length += part.length
  return length
}

export const concatBytes = (...parts: readonly Uint8Array[]): Uint8Array => concatAll(parts)

/** As `concatBytes`, for more parts than a call takes arguments. */
export function concatAll(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(totalLength(parts))
  let at = 0
  for (const part of parts) {
    copyInto(whole, at, part, 0, part.length)
    at += part.length
  }
  return whole
}

/** Little-endian. For a few numbers, making a `DataView` would take longer than reading them. */
export function getU32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/**
 * Splits a range of a file at the borders of its blocks. `at` is an offset in the block; `from` and
 * `to` are offsets in the range.
 */
export function forEachBlock(
  blockBytes: number,
  offset: number,
  length: number,
  visit: (block: number, at: number, from: number, to: number) => void,
): void {
  let done = 0
  while (done < length) {
    const at = (offset + done) % blockBytes
    const part = Math.min(length - done, blockBytes - at)
    visit(Math.floor((offset + done) / blockBytes), at, done, done + part)
    done += part
  }
}

/** The keys with from ≤ key < to. Undefined: no limit on that side. */
export interface ByteRange {
  readonly from: Uint8Array | undefined
  readonly to: Uint8Array | undefined
}

export function isInRange(key: Uint8Array, { from, to }: ByteRange): boolean {
  return (from === undefined || compareBytes(key, from) >= 0) && (to === undefined || compareBytes(key, to) < 0)
}

/** Compares the starts of two ranges. An undefined start is before every key. */
export function compareStarts(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined || b === undefined) return a === b ? 0 : a === undefined ? -1 : 1
  return compareBytes(a, b)
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  if (bytes.length < prefix.length) return false
  for (let i = 0; i < prefix.length; i++) if (bytes[i] !== prefix[i]) return false
  return true
}
