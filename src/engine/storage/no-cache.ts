/**
 * What a store reports that has no pages, and so no cache and no threads that write. Kept apart
 * from the engines, because pages that only visit a host report it too.
 */
import type { EngineStatus } from './engine.ts'

export const noCache: EngineStatus['cache'] = {
  bytesMax: 0,
  bytes: 0,
  dirtyBytes: 0,
  hits: 0,
  misses: 0,
  evictions: 0,
  writeBacks: 0,
  filterBytes: 0,
  readsSpared: 0,
  falsePositives: 0,
}
export const noWriters: EngineStatus['writers'] = { threads: 0, changes: 0 }
