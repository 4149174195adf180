/**
 * Applies a large batch of changes with several threads. The thread that owns the tree packs the
 * changes into shared memory, in portions, and opens a section (a phase of parallel writing,
 * `tree-section.ts`). The owner and its helper threads take one portion after another until none is
 * left. The owner then applies what they had to decline (a page was not in memory, or no frame was
 * left for a new one) in the order of the batch. It waits only for helpers that are working on a
 * portion: a helper that is busy or late finds nothing left to do.
 *
 * Two changes of one key are in the same portion, in order. If the keys ascend, portions are slices
 * of the batch, so threads work in different parts of the tree; otherwise a hash of the key selects
 * the portion, and once a change of such a portion is declined, so are those after it.
 *
 *   control    4 i32: portions taken | changes that helpers made | 1: keys ascend | 0
 *   begins     i32 each: a portion's first change, and the end of the last portion
 *   places     four i32 for each change, portion by portion:
 *              key offset, key bytes, value offset, value bytes (-1: removed)
 *   done       u8 for each change: 1 once it is in the tree
 *   bytes      keys and values
 */

import { compareBytes } from '../../../base/bytes.ts'
import { fnv1a } from '../../../base/fnv1a.ts'
import type { TreeCore } from '../btree/tree-core.ts'
import type { SharedPool } from '../buffer-pool/pool-memory.ts'
import type { Change } from '../engine.ts'
import type { SharedSection } from './shared-section.ts'
import { SharedTreeWriter } from './shared-writer.ts'
import { TreeSection } from './tree-section.ts'

/** The message to a helper; structured-clonable. */
export interface WriteOrder {
  readonly section: SharedSection
  readonly memory: SharedArrayBuffer
  readonly count: number
  readonly portions: number
}

/** Threads that help. */
export interface WriteHelpers {
  readonly threads: number
  /** Each helper calls `helpToWrite` when it gets to the order. */
  offer(order: WriteOrder): void
  close(): void
}

export interface ParallelResult {
  /** The remaining changes, for the owner. */
  readonly rest: readonly Change[]
  /** Changes that helpers made. */
  readonly helped: number
  readonly keys: number
  readonly bytes: number
}

const takenWord = 0
const helpedWord = 1
const ascendingWord = 2

/**
 * Measured on two cores: below a few thousand changes, opening a section and waking threads costs
 * as much as it saves.
 */
const changesMinDefault = 4000
const perPortion = 128
const portionsMax = 4096
/** A batch may reserve at most this fraction (1/8) of the cache's frames for new pages. */
const reserveShare = 8
/**
 * If more than half of a batch was left to the owner, its pages are probably not in memory. The
 * next this many large batches are then applied without helpers.
 */
const skippedBatches = 20

/** Applies the large batches of one tree, with helpers where that pays. */
export class ParallelWriter {
  private readonly pool: SharedPool
  private readonly helpers: WriteHelpers
  private readonly changesMin: number
  private batchesToSkip = 0
  private helped = 0

  constructor(pool: SharedPool, helpers: WriteHelpers, changesMin = changesMinDefault) {
    this.pool = pool
    this.helpers = helpers
    this.changesMin = changesMin
  }

  /** As `writeInParallel`. */
  write(core: TreeCore, changes: readonly Change[]): ParallelResult | undefined {
    if (changes.length < this.changesMin) return undefined
    if (this.batchesToSkip > 0) {
      this.batchesToSkip--
      return undefined
    }
    const result = writeInParallel(core, this.pool, changes, this.helpers)
    if (result === undefined) return undefined
    this.helped += result.helped
    if (result.rest.length > changes.length / 2) this.batchesToSkip = skippedBatches
    return result
  }

  get status(): { readonly threads: number; readonly changes: number } {
    return { threads: this.helpers.threads, changes: this.helped }
  }

  close(): void {
    this.helpers.close()
  }
}

/**
 * Undefined if no section can be opened now. Otherwise the tree's next batch, with the remaining
 * changes, makes everything visible to readers.
 *
 * @throws HarmonyError STORAGE_LOST: a helper died during a change.
 */
export function writeInParallel(
  core: TreeCore,
  pool: SharedPool,
  changes: readonly Change[],
  helpers: WriteHelpers,
): ParallelResult | undefined {
  const { frames, pageBytes } = pool
  let bytes = 0
  for (const { key, value } of changes) bytes += key.length + (value?.length ?? 0)
  const writers = helpers.threads + 1
  const pages = Math.min(Math.ceil((2.5 * bytes) / pageBytes) + 4 * writers, Math.floor(frames / reserveShare))
  const section = TreeSection.open(core, { pages, changes: changes.length, writers, shown: false })
  if (section === undefined) return undefined
  const { order, places } = pack(changes, bytes, section.shared)
  helpers.offer(order)
  takePart(pool, order, false)
  const { keys, bytes: added } = section.close()
  const { control, done } = parts(order)
  const rest: Change[] = []
  for (let i = 0; i < changes.length; i++) if (done[places[i]!] === 0) rest.push(changes[i]!)
  return { rest, helped: control[helpedWord]!, keys, bytes: added }
}

/** Runs in a helper, which may sleep. */
export function helpToWrite(pool: SharedPool, order: WriteOrder): void {
  takePart(pool, order, true)
}

/** Takes portions until none is left. */
function takePart(pool: SharedPool, order: WriteOrder, isHelper: boolean): void {
  const { control } = parts(order)
  if (Atomics.load(control, takenWord) >= order.portions) return
  const writer = new SharedTreeWriter(pool, order.section)
  if (!writer.enter()) return
  try {
    const made = takePortions(writer, order)
    if (isHelper) Atomics.add(control, helpedWord, made)
  } finally {
    writer.leave()
  }
}

/** Returns the number of changes it made. */
function takePortions(writer: SharedTreeWriter, order: WriteOrder): number {
  const { control, begins, places, done, bytes } = parts(order)
  const ascending = control[ascendingWord] === 1
  let made = 0
  while (true) {
    const portion = Atomics.add(control, takenWord, 1)
    if (portion >= order.portions) return made
    for (let i = begins[portion]!; i < begins[portion + 1]!; i++) {
      const at = 4 * i
      const key = bytes.subarray(places[at]!, places[at]! + places[at + 1]!)
      const length = places[at + 3]!
      const value = length < 0 ? undefined : bytes.subarray(places[at + 2]!, places[at + 2]! + length)
      const answer = writer.write(key, value)
      if (answer === 'done') {
        done[i] = 1
        made++
      } else if (answer !== 'miss') return made
      else if (!ascending) break
    }
  }
}

function parts({ memory, count, portions }: WriteOrder) {
  const begins = 16
  const places = begins + 4 * (portions + 1)
  const done = places + 16 * count
  const bytes = done + count
  return {
    control: new Int32Array(memory, 0, 4),
    begins: new Int32Array(memory, begins, portions + 1),
    places: new Int32Array(memory, places, 4 * count),
    done: new Uint8Array(memory, done, count),
    bytes: new Uint8Array(memory, bytes),
  }
}

/** Packs the changes into shared memory. `places[i]` is the position of change i there. */
function pack(changes: readonly Change[], total: number, section: SharedSection) {
  const count = changes.length
  const portions = Math.min(portionsMax, Math.ceil(count / perPortion))
  const memory = new SharedArrayBuffer(16 + 4 * (portions + 1) + 17 * count + total)
  const order: WriteOrder = { section, memory, count, portions }
  const { control, begins, places: packed, bytes } = parts(order)
  const ascending = isAscending(changes)
  const places = new Int32Array(count)
  if (ascending) {
    for (let portion = 0; portion <= portions; portion++) begins[portion] = Math.floor((portion * count) / portions)
    for (let i = 0; i < count; i++) places[i] = i
  } else {
    const portionOf = new Int32Array(count)
    for (let i = 0; i < count; i++) {
      portionOf[i] = fnv1a(changes[i]!.key) % portions
      begins[portionOf[i]! + 1]!++
    }
    for (let portion = 0; portion < portions; portion++) begins[portion + 1]! += begins[portion]!
    const next = begins.slice()
    for (let i = 0; i < count; i++) places[i] = next[portionOf[i]!]!++
  }
  control[ascendingWord] = ascending ? 1 : 0
  let to = 0
  for (let i = 0; i < count; i++) {
    const { key, value } = changes[i]!
    const at = 4 * places[i]!
    bytes.set(key, to)
    packed[at] = to
    packed[at + 1] = key.length
    to += key.length
    packed[at + 2] = to
    packed[at + 3] = value === undefined ? -1 : value.length
    if (value === undefined) continue
    bytes.set(value, to)
    to += value.length
  }
  return { order, places }
}

function isAscending(changes: readonly Change[]): boolean {
  for (let i = 1; i < changes.length; i++) {
    if (compareBytes(changes[i - 1]!.key, changes[i]!.key) >= 0) return false
  }
  return true
}
