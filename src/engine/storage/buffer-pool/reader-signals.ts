/**
 * What a buffer pool tells readers in other threads: whether they may read, what the newest state
 * is, and that something is about to change which they may be reading. `pool-memory.ts` describes
 * the words that it writes.
 */
import type { PageId } from './page-source.ts'
import {
  appliedHighWord,
  appliedLowWord,
  rootWord,
  sequenceWord,
  slotsInUseWord,
  slotWords,
  stateClosed,
  stateReady,
  stateUnready,
  stateWord,
} from './pool-memory.ts'

export class ReaderSignals {
  private readonly control: Int32Array
  private readonly slots: Int32Array
  /** Readers have been told that a batch is half done. */
  private changing = false

  constructor(control: Int32Array, slots: Int32Array) {
    this.control = control
    this.slots = slots
  }

  /**
   * Starts a batch of changes (`BufferPool.beginWrite` calls it): until `endChange`, readers trust
   * nothing that they read.
   */
  beginChange(): void {
    if (this.changing) return
    this.changing = true
    Atomics.add(this.control, sequenceWord, 1)
    this.notifyReaders()
  }

  /**
   * Ends a batch: the tree is the state after `applied` (undefined: as before). Without an earlier
   * `beginChange`, only the root and `applied` have changed.
   */
  endChange(root: PageId, applied: number | undefined): void {
    this.beginChange()
    this.control[rootWord] = root
    if (applied !== undefined) {
      this.control[appliedLowWord] = applied
      this.control[appliedHighWord] = applied / 2 ** 32
    }
    this.changing = false
    Atomics.add(this.control, sequenceWord, 1)
  }

  /**
   * Call it after the sequence number or a version has become odd, and before changing anything
   * that a reader may be reading.
   */
  notifyReaders(): void {
    const count = Atomics.load(this.control, slotsInUseWord)
    for (let slot = 0; slot < count; slot++) Atomics.add(this.slots, slot * slotWords, 1)
  }

  /** Sets whether readers may read the newest state. */
  show(ready: boolean): void {
    const state = ready ? stateReady : stateUnready
    if (this.control[stateWord] === stateClosed) return
    if (this.control[stateWord] !== state) Atomics.store(this.control, stateWord, state)
  }

  /** Tells readers that the pool is closed. */
  close(): void {
    Atomics.store(this.control, stateWord, stateClosed)
  }
}
