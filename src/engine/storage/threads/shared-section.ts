/**
 * The layout of the memory that writing threads share besides the buffer pool. It lasts for one
 * section: a phase in which several threads change the tree at once (`tree-section.ts`).
 *
 *   sums      two i64: keys and bytes (of keys and values) added; each writer adds its own when it
 *             leaves
 *   control   16 i32, below
 *   reserve   i32 each: frames reserved for new pages. A writer claims a slot and owns its frame
 *   unlinked  pairs of u32 (first page, total bytes) of chains that nothing refers to any more;
 *             slots that were claimed and not used are zero
 *   marks     u8 for each frame of the pool: what happened to its page. Only the thread that holds
 *             the frame's latch sets them
 *
 * Control words: state | writers inside | writers asleep at a latch | slots of the reserve claimed
 * | slots of `unlinked` claimed.
 */

import { levelsMax } from '../btree/tree-core.ts'
import type { SharedPool } from '../buffer-pool/pool-memory.ts'

/** A section as other threads see it; structured-clonable. */
export interface SharedSection {
  readonly memory: SharedArrayBuffer
  readonly reserved: number
  readonly unlinkedMax: number
  /**
   * True: readers see each change at once. False: they see nothing until the owner publishes it.
   */
  readonly shown: boolean
}

export const sectionStateWord = 0
export const insideWord = 1
export const asleepWord = 2
export const reserveWord = 3
export const unlinkedWord = 4
const controlWords = 16

/**
 * Slots of `unlinked` that a writer claims at a time; one change needs at most one more than there
 * are levels.
 */
export const unlinkedAtOnce = 4 * levelsMax

/**
 * Enough for writers that make this many changes together, although up to a quarter of each claim
 * may stay unused.
 */
export const unlinkedMaxFor = (changes: number, writers: number): number =>
  Math.ceil(1.5 * changes) + writers * unlinkedAtOnce * 2

export const sectionOpen = 0
/** No writer may enter any more. */
export const sectionClosing = 1
/** A writer failed during a change: the pool is lost. */
export const sectionPoisoned = 2

export const markChanged = 1
export const markMade = 2
export const markDropped = 4

export interface SectionMemory {
  readonly sums: BigInt64Array
  readonly control: Int32Array
  readonly reserve: Int32Array
  readonly unlinked: Uint32Array
  readonly marks: Uint8Array
}

function layoutOf(frames: number, reserved: number, unlinkedMax: number) {
  const reserve = 16 + controlWords * 4
  const unlinked = reserve + reserved * 4
  const marks = unlinked + unlinkedMax * 8
  return { reserve, unlinked, marks, end: marks + frames }
}

export function makeSection(
  { frames }: SharedPool,
  reserve: readonly number[],
  unlinkedMax: number,
  shown: boolean,
): SharedSection {
  const reserved = reserve.length
  const { reserve: at, end } = layoutOf(frames, reserved, unlinkedMax)
  const memory = new SharedArrayBuffer(end)
  new Int32Array(memory, at, reserved).set(reserve)
  return { memory, reserved, unlinkedMax, shown }
}

export function sectionMemory({ frames }: SharedPool, { memory, reserved, unlinkedMax }: SharedSection): SectionMemory {
  const { reserve, unlinked, marks } = layoutOf(frames, reserved, unlinkedMax)
  return {
    sums: new BigInt64Array(memory, 0, 2),
    control: new Int32Array(memory, 16, controlWords),
    reserve: new Int32Array(memory, reserve, reserved),
    unlinked: new Uint32Array(memory, unlinked, 2 * unlinkedMax),
    marks: new Uint8Array(memory, marks, frames),
  }
}
