/**
 * Opens the engine of a store (`paged-engine.ts`): makes its cache, and reads what the newest
 * checkpoint has besides the tree. The log since then is not applied yet.
 */
import type { HarmonyError } from '../../base/errors.ts'
import { damagedStorage } from '../../base/storage-errors.ts'
import type { Clock, Completion } from '../../platform.ts'
import { BTree } from './btree.ts'
import { BufferPool, framesMin } from './buffer-pool/buffer-pool.ts'
import type { CacheBudget } from './buffer-pool/cache-budget.ts'
import type { SharedPool } from './buffer-pool/pool-memory.ts'
import { metadataKey } from './engine.ts'
import { decodeMeta, type Meta } from './meta.ts'
import { freeRun, type HistoryDeps, readRuns, VersionHistory } from './mvcc/mvcc.ts'
import type { Run } from './mvcc/run.ts'
import { Superseded } from './mvcc/superseded.ts'
import type { OpenedPageStore } from './page-file/page-store.ts'
import { PageWaits } from './page-waits.ts'
import { PagedEngine } from './paged-engine.ts'
import type { ParallelWriter } from './threads/parallel-batch.ts'

export interface PagedEngineOptions {
  readonly opened: OpenedPageStore
  /** The most memory for pages, in bytes; never less than 16 pages. */
  readonly cacheBytes: number
  readonly cacheBudget?: CacheBudget | undefined
  readonly clock: Pick<Clock, 'now' | 'after'>
  /** Keep pages in memory that other threads can map; only on platforms that have it. */
  readonly shared?: boolean
  /** Starts threads that map `shared` memory and help with large updates. */
  readonly writeHelpers?: ((pool: SharedPool) => ParallelWriter) | undefined
  /** Space for superseded versions. 0, the default, keeps none, and deletes the stored ones. */
  readonly historyBytes?: number | undefined
}

/** Errors: CORRUPT, VERSION_MISMATCH, and those of the page file. */
export function openPagedEngine(options: PagedEngineOptions, done: Completion<PagedEngine>): void {
  const {
    opened,
    clock,
    cacheBytes,
    cacheBudget: budget,
    shared = false,
    writeHelpers,
    historyBytes: bytesMax = 0,
  } = options
  const { store, checkpoint } = opened
  const meta = checkpoint && decodeMeta(checkpoint.meta)
  if (meta?.ok === false) return done(meta)
  const frames = Math.max(framesMin, Math.floor(Math.min(cacheBytes, budget?.bytesMax ?? cacheBytes) / store.pageBytes))
  const pool = new BufferPool({ source: store, frames, shared, budget })
  const fail = (error: HarmonyError): void => {
    pool.close()
    done({ ok: false, error })
  }
  const stored = meta?.value.history
  const superseded = bytesMax === 0 ? undefined : new Superseded()
  const finish = (
    tree: BTree,
    runs: readonly Run[],
    found?: { readonly meta: Meta; readonly metadata: Uint8Array },
  ) => {
    const makeHistory =
      superseded && ((deps: HistoryDeps) => new VersionHistory(tree.core, superseded, runs, bytesMax, deps))
    // Helper threads cannot record superseded versions, so a history rules them out.
    const mayHelp = pool.shared !== undefined && writeHelpers !== undefined && superseded === undefined
    const parallel = mayHelp ? writeHelpers(pool.shared) : undefined
    done({ ok: true, value: new PagedEngine({ store, clock, pool, tree, ...found, makeHistory, parallel }) })
  }
  if (meta === undefined) return finish(new BTree({ pool, source: store, root: undefined, superseded }), [])
  const { root, applied } = meta.value
  const tree = new BTree({ pool, source: store, root, applied, superseded })
  new PageWaits(pool, tree, () => false).read(
    () => ({ metadata: tree.get(metadataKey), runs: stored === undefined ? [] : readRuns(tree.core, stored) }),
    read => {
      if (!read.ok) return fail(read.error)
      const { metadata, runs } = read.value
      if (metadata === undefined) return fail(damagedStorage('the checkpoint has no note of its state machine'))
      if (superseded === undefined) for (const run of runs) freeRun(tree.core, run)
      finish(tree, runs, { meta: meta.value, metadata })
    },
  )
}
