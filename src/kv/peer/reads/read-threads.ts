/**
 * The interface to reader threads (`rpc/read-threads.ts`). The core decides what they may answer.
 * They read cached pages only and decline everything else, which the core then reads itself.
 */

import type { SharedPool } from '../../../engine/storage/buffer-pool/pool-memory.ts'
import type { PackedEntries } from '../../ports/entries.ts'
import type { PeekedRange } from '../../ports/ports.ts'
import type { Page } from './page-read.ts'

export interface ReadThreads {
  readonly threads: number
  readonly counts: { readonly answered: number; readonly declined: number }
  /** Reads one state, at log index `appliedMin` or later. Undefined: declined. Never rejects. */
  getMany(keys: readonly Uint8Array[], appliedMin: number): Promise<PackedEntries | undefined>
  /**
   * Reads a page from the state at exactly log index `applied`. Undefined: declined. Never rejects.
   */
  page(request: PeekedRange, applied: number): Promise<Page | undefined>
  close(): void
}

export type StartReadThreads = (pool: SharedPool) => ReadThreads

/**
 * After this many refusals in a row the threads are not asked for a while: the data is probably
 * much larger than the cache.
 */
const refusalsMax = 8
const skippedReads = 200

/** Decides whether to ask the reader threads. */
export class ReadThreadsUse {
  private refusals = 0
  private readsToSkip = 0

  /** Called before each read that threads could answer. */
  worthwhile(): boolean {
    if (this.readsToSkip === 0) return true
    this.readsToSkip--
    return false
  }

  record(answered: boolean): void {
    if (answered) this.refusals = 0
    else if (++this.refusals >= refusalsMax) {
      this.refusals = 0
      this.readsToSkip = skippedReads
    }
  }
}
