/**
 * The documents that a page has read or written last, as bases for its drafts. A guest has them
 * nowhere else, and other devices lose them when newer code migrates the room.
 *
 * One id can have two documents: the one that a draft creates, and another user's. They are kept
 * apart, so that a refusal takes away only the first.
 */
import { keyText } from '../../base/key-map.ts'
import { decodeKey } from '../../core-ports/encoding/key.ts'
import type { DocumentOutcome, Previews } from '../../database/collection-layer.ts'

const bytesMax = 4 * 1024 * 1024
/** What the smallest document costs in memory. */
const entryBytes = 256

interface Entry {
  readonly bytes: number
  /** The last document seen. Even if it is no base, it completes a change for the schema. */
  readonly last: Uint8Array
  /** The last committed document, and the last one since then that a preview may have written. */
  readonly commit: Uint8Array | undefined
  readonly screen: Uint8Array | undefined
  base: Uint8Array | undefined
  /** The last document that does not owe its existence to an uncommitted draft. */
  existing: Uint8Array | undefined
}

export class RecentDocuments {
  /** Two generations. The older one is dropped when the newer one is full. */
  private newer = new Map<string, Entry>()
  private older: Map<string, Entry> | undefined
  private bytes = 0
  private previews: Previews | undefined

  /** Nothing is kept before this call, so that a database without drafts pays nothing. */
  start(previews: Previews): void {
    this.previews = previews
  }

  get isStarted(): boolean {
    return this.previews !== undefined
  }

  /**
   * @param encode Returns bytes that nothing changes later. It gets the last committed ones.
   * @param from `screen`: it has no version, so a preview may have written it. `draft`: it was not
   *   read, but computed from a draft.
   */
  remember(
    collection: string,
    id: unknown,
    encode: (known: Uint8Array | undefined) => Uint8Array,
    from: 'commit' | 'screen' | 'draft',
  ): void {
    if (this.previews === undefined) return
    // Writes and live changes read committed documents without their version, too.
    const source = from === 'screen' && !this.previews.mayWrite() ? 'commit' : from
    const name = documentName(collection, id)
    const replaced = this.newer.get(name)
    const last = encode(replaced?.commit)
    const isDrafted = source === 'draft' || (source === 'screen' && this.previews.mayCreate(name))
    const former = source === 'commit' ? undefined : this.entryOf(name)
    const [commit, screen] = [source === 'commit' ? last : former?.commit, source === 'screen' ? last : former?.screen]
    // A user who sees the created document no longer means an earlier one.
    const covered = source === 'draft' ? former?.existing : undefined
    let bytes = entryBytes
    for (const one of former ? new Set([last, covered, commit, screen]) : [last]) bytes += one?.length ?? 0
    this.bytes += bytes - (replaced?.bytes ?? 0)
    this.newer.set(name, { bytes, last, commit, screen, base: last, existing: isDrafted ? covered : last })
    if (this.bytes < bytesMax) return
    this.older = this.newer
    this.newer = new Map()
    this.bytes = 0
  }

  /** @param name As `documentName`. */
  settle(name: string, outcome: DocumentOutcome): void {
    const entry = this.entryOf(name)
    if (entry === undefined) return
    if (outcome !== 'not created') entry.existing = outcome === 'written' ? entry.base : undefined
    entry.base = entry.existing
  }

  /** The page has deleted the document, or found it absent. It stays a base, for an undo. */
  noteAbsent(collection: string, encodedId: Uint8Array): void {
    if (!this.isStarted) return
    const parts = decodeKey(encodedId)
    const entry = parts.ok ? this.entryOf(documentName(collection, parts.value[0])) : undefined
    if (entry !== undefined) entry.existing = undefined
  }

  /** As `DraftDocuments.wasSeen`. */
  wasSeen(name: string): boolean {
    return this.entryOf(name)?.existing !== undefined
  }

  /** Whether the page has never seen the document. False if its entry may have been evicted. */
  isUnseen(collection: string, id: unknown): boolean {
    return this.older === undefined && this.recall(collection, id) === undefined
  }

  recall(collection: string, id: unknown): Uint8Array | undefined {
    return this.entryOf(documentName(collection, id))?.base
  }

  sample(name: string, source: 'last' | 'screen' | 'commit' = 'last'): Uint8Array | undefined {
    return this.entryOf(name)?.[source]
  }

  private entryOf(name: string): Entry | undefined {
    return this.newer.get(name) ?? this.older?.get(name)
  }
}

export const documentName = (collection: string, id: unknown): string =>
  `${collection.length} ${collection} ${typeof id} ${id instanceof Uint8Array ? keyText(id) : id}`

export const documentNames = (collection: string, encodedIds: readonly Uint8Array[]): Set<string> =>
  new Set(encodedIds.map(id => decodeKey(id)).flatMap(key => (key.ok ? documentName(collection, key.value[0]) : [])))
