/**
 * What `openDatabase` injects into a database and all its spaces: the features of higher tiers,
 * such as collections, live results and drafts, and a few services of the platform. `kv/` must not
 * import those tiers, so it knows them only through this interface.
 */

import type { DatabaseEvent } from '../../../api/types.ts'
import type { Random } from '../../../platform.ts'
import type { OpenSpool } from '../backup/spool.ts'
import type { StartLive } from '../live/live-query-registry.ts'
import type { ReadFallback } from '../reads/reader.ts'
import type {
  AmongDrafts,
  CollectionLayer,
  DeclaredCollection,
  DirectWrite,
  DirectWritePlace,
} from './collection-layer.ts'
import type { BehindDrafts, TransferLayer } from './transfers.ts'

export interface LayersAbove<C = unknown> {
  readonly transfers: TransferLayer
  /** If the database was opened with collections. */
  readonly collections?: CollectionLayer<C> | undefined
  /** For a tool: the collections of the app that uses the data. An import is checked with them. */
  readonly declared?: readonly DeclaredCollection[]
  /** Keeps live results up to date. Without it, there are none. */
  readonly live?: StartLive
  /** Whether live results include drafts that are not committed. */
  readonly hasDrafts?: () => boolean
  /** Orders a write by query among the drafts that may touch its collection. */
  readonly amongDrafts?: (space: string, collection: string) => AmongDrafts
  /** Orders any other write of documents among the `db.draft` drafts of the same documents. */
  readonly placeAmongDrafts?: (write: DirectWrite) => DirectWritePlace
  /** Orders an export among the drafts that may touch its space. Undefined if none is pending. */
  readonly exportAmongDrafts?: (space: string) => BehindDrafts | undefined
  /** If the database was opened with `offline`. */
  readonly fallback?: ReadFallback | undefined
  /** If set, the database continues an unfinished merge by itself, and reports errors here. */
  readonly merges?: { readonly onEvent: ((event: DatabaseEvent) => void) | undefined }
  /** Turns a path into the WebSocket address on the page's origin. Only in browsers. */
  readonly addressOf?: (path: string) => string
  /** Tells the developer of a likely mistake in the app. */
  readonly warn?: (message: string) => void
  /** For the keys of timers. */
  readonly random?: Random
  /** True if transactions only preview what drafts would write, and so schedule nothing. */
  readonly isPreview?: boolean
  /** Where an import keeps its file. Default: in memory. */
  readonly spool?: OpenSpool
  /** What an import reads in place of its argument. Only simulations need that. */
  readonly importSource?: ((file: unknown) => unknown) | undefined
}
