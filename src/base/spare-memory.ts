/**
 * Large buffers that are used again. A new one costs more than filling it: the system maps and
 * clears its pages, and V8 collects garbage after each 32 MiB of new buffers.
 */
const sizeMin = 1 << 17
const sizeMax = 1 << 23
/** The most bytes in all spare blocks together. */
const bytesMax = 12 << 20

/** The smallest first. */
const spares: Uint8Array<ArrayBuffer>[] = []

/** Returns at least `bytes` bytes of any content. */
export function takeMemory(bytes: number): Uint8Array<ArrayBuffer> {
  const at = spares.findIndex(({ length }) => length >= bytes)
  if (at >= 0) return spares.splice(at, 1)[0]!
  let size = sizeMin
  while (size < bytes) size *= 2
  return new Uint8Array(size <= sizeMax ? size : bytes)
}

/** No caller may use the buffer any more. Only the sizes of `takeMemory` are kept. */
export function giveBackMemory(buffer: Uint8Array): void {
  const { length } = buffer
  if (length < sizeMin || length > sizeMax || length !== buffer.buffer.byteLength) return
  // A writer's first buffer has any size, and a taker may view all of it as words.
  if ((length & (length - 1)) !== 0) return
  const behind = spares.findIndex(spare => spare.length > length)
  spares.splice(behind < 0 ? spares.length : behind, 0, buffer as Uint8Array<ArrayBuffer>)
  while (spares.reduce((sum, spare) => sum + spare.length, 0) > bytesMax) spares.shift()
}

/** A buffer that is lent in pieces. */
interface Block {
  readonly bytes: Uint8Array<ArrayBuffer>
  used: number
  /** The number of its pieces that are still in use. */
  pieces: number
}

const blockBytes = 1 << 19
/** Weak, because a piece may be dropped without being given back. */
const blocks = new WeakMap<ArrayBufferLike, Block>()
/** The next pieces come from here. */
let open: Block | undefined

/**
 * Returns a copy of long bytes for a caller that knows when no reader uses it any more, and then
 * gives it back.
 */
export function lendCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes
  let block = open
  if (block === undefined || block.used + length > block.bytes.length) {
    block = { bytes: takeMemory(Math.max(blockBytes, length)), used: 0, pieces: 0 }
    blocks.set(block.bytes.buffer, block)
    if (length <= blockBytes / 2) open = block
  }
  const copy = block.bytes.subarray(block.used, block.used + length)
  copy.set(bytes)
  block.used += length
  block.pieces++
  return copy
}

/** Call it once for each copy. Other arrays are ignored. */
export function giveBackCopy(copy: Uint8Array): void {
  const block = blocks.get(copy.buffer)
  if (block === undefined || --block.pieces > 0) return
  block.used = 0
  if (block === open) return
  blocks.delete(block.bytes.buffer)
  giveBackMemory(block.bytes)
}
