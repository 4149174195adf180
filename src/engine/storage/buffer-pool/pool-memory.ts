/**
 * The memory layout of a buffer pool: one buffer, so that other threads can map it. Any thread may
 * read it (`threads/shared-reader.ts`). Only the thread that made the pool, its owner, changes
 * pages, except during a section: a phase of parallel writing (`threads/tree-section.ts`).
 *
 *   arena     frames × pageBytes
 *   header    frames × four i32: page id (0: none) | pins | flags | version
 *   table     the page table (`storage/buffer-pool/page-table.ts`); unused unless shared
 *   used      frames × u8: 1 if the frame was used since the clock's hand last passed
 *   control   16 i32, below
 *   slots     `slotsMax` × 64 bytes, an i32 each: one counter per reader, which the owner
 *             increments before it changes anything that the reader may be reading
 *   slack     padding in shared memory, so that no offset in a torn page points out of bounds
 *
 * A frame's version works as a sequence lock. It is odd while the content is not a valid page: a
 * thread is writing to it, it is being filled, or it is free. During a section it is also the
 * page's latch: the thread that makes it odd holds it. A reader can trust the bytes that it read
 * between two looks at the version only if both found the same even number, and the second look was
 * an atomic read-modify-write (`threads/shared-reader.ts` says why).
 *
 * Control words
 * - u32 sequence number: odd while a batch of changes is half done
 * - u32 root page, u32 and u32 applied index, low and high half: these three change only while the
 *   sequence number is odd
 * - u32 sequence number of the page table: odd while entries move in it
 * - i32 state: 0 the newest state must not be read (`peek`), 1 it may be read, 2 closed
 * - i32 number of slots in use
 */
import { PageTable } from './page-table.ts'

/** A pool as other threads see it; structured-clonable. */
export interface SharedPool {
  readonly memory: SharedArrayBuffer
  readonly frames: number
  readonly pageBytes: number
}

export const headerWords = 4
export const pageWord = 0
export const pinsWord = 1
export const flagsWord = 2
export const versionWord = 3

export const sequenceWord = 0
export const rootWord = 1
export const appliedLowWord = 2
export const appliedHighWord = 3
export const tableSequenceWord = 4
export const stateWord = 5
export const slotsInUseWord = 6
const controlWords = 16

export const stateUnready = 0
export const stateReady = 1
export const stateClosed = 2

/** Readers with slots of their own do not slow each other down; others may share one. */
export const slotsMax = 32
export const slotWords = 16

/** The farthest that a torn page can point: 2^16 slots of 6 bytes, then a 16-bit offset. */
const slackBytes = 0x10000 * 6 + 0x10000

/** A failed allocation is retried with half the frames, but not from this number down. */
const framesCertain = 1024

export interface PoolMemory {
  readonly frames: number
  readonly arena: Uint8Array
  readonly header: Int32Array
  readonly used: Uint8Array
  readonly control: Int32Array
  readonly slots: Int32Array
  readonly memory: ArrayBufferLike
  readonly tableOffset: number
}

function layoutOf(frames: number, pageBytes: number) {
  const header = frames * pageBytes
  const table = header + frames * headerWords * 4
  const used = table + PageTable.bytesFor(frames)
  const control = used + Math.ceil(frames / 64) * 64
  const slots = control + controlWords * 4
  return { header, table, used, control, slots, end: slots + slotsMax * slotWords * 4 }
}

/**
 * Allocates the memory of a new pool, or maps that of an existing one. A new one has fewer frames
 * if the platform does not provide as much as requested.
 */
export function poolMemory(frames: number, pageBytes: number, from: 'own' | 'shared' | SharedArrayBuffer): PoolMemory {
  const { header, table, used, control, slots, end } = layoutOf(frames, pageBytes)
  let memory: ArrayBufferLike
  let arena: Uint8Array
  try {
    memory = from === 'own' ? new ArrayBuffer(end) : from === 'shared' ? new SharedArrayBuffer(end + slackBytes) : from
    arena = new Uint8Array(memory, 0, frames * pageBytes)
  } catch (error) {
    if (typeof from !== 'string' || !(error instanceof RangeError) || frames <= framesCertain) throw error
    return poolMemory(Math.floor(frames / 2), pageBytes, from)
  }
  return {
    frames,
    arena,
    header: new Int32Array(memory, header, frames * headerWords),
    used: new Uint8Array(memory, used, frames),
    control: new Int32Array(memory, control, controlWords),
    slots: new Int32Array(memory, slots, slotsMax * slotWords),
    memory,
    tableOffset: table,
  }
}
