/**
 * The status of a store that has no pages, and so no cache and no writer threads. It is apart from
 * the engines, so that a browser page which only connects to a server can report it without loading
 * them.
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
