/**
 * The second half of a checkpoint. `PagedEngine.checkpoint` has fixed its state; this writes its
 * dirty pages, waits until the log is durable that far, and switches the superblock to it. The
 * pages are written in slices of a few milliseconds, with a return to the event loop between them,
 * so updates continue meanwhile.
 */
import type { Clock, Done } from '../../platform.ts'
import type { BufferPool } from './buffer-pool/buffer-pool.ts'
import type { PageStore } from './page-file/page-store.ts'

const sliceMs = 2
const slicePagesMax = 256
/** The tables and the syncs of a checkpoint take about as long as this many pages. */
const overheadPages = 64
/** Also the estimate before the first checkpoint. */
const pageMsMin = 0.05

/** Estimates how long a checkpoint takes from the last one, because devices differ tenfold. */
export class CheckpointPace {
  /** Set while a checkpoint pauses between two slices: writes all its other pages at once. */
  hurry: (() => void) | undefined
  private pageMs = pageMsMin

  msFor(pages: number): number {
    return (pages + overheadPages) * this.pageMs
  }

  took(pages: number, ms: number): void {
    this.pageMs = Math.max(pageMsMin, ms / (pages + overheadPages))
  }
}

export interface BegunCheckpoint {
  readonly pool: BufferPool
  readonly store: PageStore
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly pace: CheckpointPace
  /** How many pages it has to write. */
  readonly pages: number
  /** What the checkpoint has besides its pages, encoded. */
  readonly meta: Uint8Array
  /** Calls back once the log is durable up to the state of the checkpoint. */
  logDurable(done: Done): void
}

/** @param spentMs The time that earlier slices have taken. */
export function writeCheckpoint(begun: BegunCheckpoint, done: Done, spentMs = 0, pagesMin = 8): void {
  const { pool, store, clock, meta, pace } = begun
  pace.hurry = undefined
  const beganMs = clock.now()
  const spent = (): number => spentMs + clock.now() - beganMs
  let pages = 0
  let left = pool.writeSome(pagesMin)
  while (left > 0 && clock.now() < beganMs + sliceMs && pages < slicePagesMax) {
    left = pool.writeSome(8)
    pages += 8
  }
  if (left > 0) {
    const soFarMs = spent()
    const cancel = clock.after(0, () => writeCheckpoint(begun, done, soFarMs))
    pace.hurry = () => {
      cancel()
      writeCheckpoint(begun, done, soFarMs, left)
    }
    return
  }
  begun.logDurable(unflushed => {
    if (unflushed !== undefined) return done(unflushed)
    store.finishCheckpoint(meta, error => {
      pace.took(begun.pages, spent())
      done(error)
    })
  })
}
