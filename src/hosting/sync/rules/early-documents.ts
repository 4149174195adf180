/**
 * Remembers which documents guests have got while an index that the rules use was still being
 * built, so that their watches can report when one is no longer readable.
 *
 * A watch learns that a document has left a guest's scopes from the deletion of its index entry.
 * These documents may have no entry yet. To report every deletion instead would tell of the
 * documents of others (U12).
 *
 * Another host does not know these documents, and a commit can overtake the read. So each change of
 * the catalog is also a `resync` for a guest who reads only a part of a collection.
 */
import { keyText } from '../../../base/key-map.ts'

/**
 * For documents beyond this number, a guest learns of a deletion only when the index is complete.
 */
const documentsMax = 100_000

interface Sent {
  /** The newest version of the document that was sent. */
  readonly at: number
  /** The first later commit after which it was not readable. */
  leftAt: number
}

export class EarlyDocuments {
  /** By `DocumentRights.text`, which outlasts a connection, and then by key. */
  private readonly sent = new Map<string, Map<string, Sent>>()
  private count = 0

  note(rights: string, key: Uint8Array, at: number): void {
    const own = this.sent.get(rights) ?? new Map<string, Sent>()
    const known = own.get(keyText(key))
    if (known === undefined ? this.count === documentsMax : known.at >= at) return
    if (known === undefined) this.count++
    this.sent.set(rights, own.set(keyText(key), { at, leftAt: Number.POSITIVE_INFINITY }))
  }

  /**
   * Whether a guest may still hold the document. Later commits of it are none of its business.
   * @param version Of a commit after which these rights do not open the document.
   */
  leaves(rights: string, key: Uint8Array, version: number): boolean {
    const known = this.sent.get(rights)?.get(keyText(key))
    if (known === undefined || version > known.leftAt) return false
    if (version > known.at) known.leftAt = version
    return true
  }

  clear(): void {
    this.sent.clear()
    this.count = 0
  }
}
