/** Options and results of the page store (`storage/page-file/page-store.ts`). */
import type { PageCodec } from './page-codec.ts'

export interface PageStoreOptions {
  /** Default: true. */
  readonly compress?: boolean
  /** Default: the one in JavaScript. */
  readonly codec?: PageCodec
}

export interface PageStoreStats {
  /** Pages with content in the newest state. */
  readonly pages: number
  readonly fileBytes: number
  /** The part of the file that the newest state, the durable one and the superblocks take. */
  readonly usedBytes: number
  /** The newest durable one; 0 if there is none. */
  readonly checkpoint: number
  readonly extentsWritten: number
  readonly bytesWritten: number
}
