/**
 * The documents that a page has read or written last, as bases for its drafts. A guest has them
 * nowhere else, and other devices lose them when newer code migrates the room.
 */
import { keyText } from '../../base/key-map.ts'

const bytesMax = 4 * 1024 * 1024
/** What the smallest document costs in memory. */
const entryBytes = 256

export class RecentDocuments {
  /** Two generations of encoded documents. The older one is dropped when the newer one is full. */
  private newer: Map<string, Uint8Array> | undefined
  private older: Map<string, Uint8Array> | undefined
  private bytes = 0
  private readonly forgotten = new WeakSet<Uint8Array>()

  /** Until then nothing is kept, so that a database without drafts pays nothing. */
  start(): void {
    this.newer ??= new Map()
  }

  get isStarted(): boolean {
    return this.newer !== undefined
  }

  /** @param encode Returns bytes that nothing changes later. */
  remember(collection: string, id: unknown, encode: () => Uint8Array): void {
    if (this.newer === undefined) return
    const [name, document] = [documentName(collection, id), encode()]
    this.bytes += document.length - (this.newer.get(name)?.length ?? -entryBytes)
    this.newer.set(name, document)
    this.forgotten.delete(document)
    if (this.bytes < bytesMax) return
    this.older = this.newer
    this.newer = new Map()
    this.bytes = 0
  }

  /** False also if it may have been dropped. */
  isUnseen(collection: string, id: unknown): boolean {
    return this.older === undefined && this.recall(collection, id) === undefined
  }

  /** @param name As `documentName`. */
  forget(name: string): void {
    const document = this.sample(name)
    if (document !== undefined) this.forgotten.add(document)
  }

  recall(collection: string, id: unknown): Uint8Array | undefined {
    const document = this.sample(documentName(collection, id))
    return document === undefined || this.forgotten.has(document) ? undefined : document
  }

  /** Also a forgotten document: it is no base, but it completes a change for the schema. */
  sample(name: string): Uint8Array | undefined {
    return this.newer?.get(name) ?? this.older?.get(name)
  }
}

export const documentName = (collection: string, id: unknown): string =>
  `${collection.length} ${collection} ${typeof id} ${id instanceof Uint8Array ? keyText(id) : id}`
