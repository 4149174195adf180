/**
 * Compaction shrinks the page file. Pages at its end move into holes further down, a checkpoint
 * makes that durable and frees their old extents, and the free end is truncated. It works in rounds
 * of bounded size, each a few milliseconds long and ended by one of the owner's checkpoints; the
 * store stays in use meanwhile. It stops when rounds no longer shorten the file.
 *
 * When callers keep the store busy again, compaction ends with its round, and continues in their
 * next pause. Each round's checkpoint would write every page that they have changed.
 */
import { repeat } from '../../../base/repeat.ts'
import type { Completion, Done } from '../../../platform.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { Compacted } from '../engine.ts'
import { forEachBelow } from './load.ts'
import type { PageStore } from './page-store.ts'

/** Rounds besides those that the pages need: for the tables, and for pages written meanwhile. */
const roundsMore = 16

export interface CompactOptions {
  /** Makes a checkpoint as the owner does (pool, log and all); called once a round. */
  checkpoint(done: Done): void
  /** Default: 256. */
  readonly pagesPerRoundMax?: number
  /**
   * Ends as soon as this share of the file, or less, is free. The last holes cost the most rounds.
   * Default: 0.
   */
  readonly freeShare?: number
  /** Ends after this many rounds, with what they have moved. Default: as many as it takes. */
  readonly roundsMax?: number
  /** Called after each round. If it returns true, the compaction ends with what it has moved. */
  yields?(): boolean
}

export interface CompactSummary extends Compacted {
  readonly pagesMoved: number
}

/**
 * Errors: those of the checkpoint and of the page file; CORRUPT if a page that has to move is
 * damaged.
 */
export function compact(store: PageStore, options: CompactOptions, done: Completion<CompactSummary>): void {
  const { pagesPerRoundMax = 256, freeShare = 0 } = options
  const bytesBefore = store.stats.fileBytes
  /**
   * The pages to move, the last of the file first. Finding them walks the whole page table, so the
   * rounds share one list until it ends or a page stays where it is.
   */
  let listed: PageId[] = []
  let rounds = 0
  let { roundsMax = Number.POSITIVE_INFINITY } = options
  let pagesMoved = 0
  /**
   * Rounds in a row that cut nothing. One is usual, because the root and the tables stay behind
   * until the next checkpoint.
   */
  let idleRounds = 0
  const round = (next: Completion<'more' | 'enough'>): void => {
    const end = store.packedEnd
    if (listed.length === 0) listed = store.pagesBeyond(end)
    const tail = listed.splice(0, pagesPerRoundMax)
    store.rewriteTablesBeyond(end)
    let movedNow = 0
    const move = (i: number, one: Done): void =>
      store.moveDown(tail[i] as (typeof tail)[number], moved => {
        if (!moved.ok) return one(moved.error)
        if (moved.value) movedNow++
        one(undefined)
      })
    forEachBelow(tail.length, move, moveError => {
      if (moveError !== undefined) return next({ ok: false, error: moveError })
      options.checkpoint(error => {
        if (error !== undefined) return next({ ok: false, error })
        pagesMoved += movedNow
        if (rounds === 0) {
          // Only now is the work known: this checkpoint wrote all that the pool had changed.
          listed = store.pagesBeyond(store.packedEnd)
          roundsMax = Math.min(roundsMax, Math.ceil(listed.length / pagesPerRoundMax) + roundsMore)
        } else if (movedNow < tail.length) listed = []
        idleRounds = store.trim() > 0 || movedNow > 0 ? 0 : idleRounds + 1
        const { fileBytes, usedBytes } = store.stats
        const isDone = idleRounds === 2 || (freeShare > 0 && fileBytes - usedBytes <= freeShare * fileBytes)
        next({ ok: true, value: isDone ? 'enough' : 'more' })
      })
    })
  }
  repeat(again =>
    round(result => {
      if (!result.ok) return done(result)
      if (result.value === 'more' && ++rounds !== roundsMax && !options.yields?.()) return again()
      done({ ok: true, value: { bytesBefore, bytesAfter: store.stats.fileBytes, pagesMoved } })
    }),
  )
}
