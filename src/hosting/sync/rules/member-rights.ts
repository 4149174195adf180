/**
 * Decides what a member may read. A *member* is a user whose device keeps a replica of the whole
 * room. Unlike the rights of a guest, these do not depend on the rule `read`.
 *
 * USER2  A member may read all data of its room, and none of the rows that hosts keep for
 *        themselves. It reads from the host only until it has a replica, but the conditions of its
 *        writes always need these rights.
 */

import { type ByteRange, compareBytes, isInRange } from '../../../base/bytes.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import { isNote } from '../../../kv/merge/notes.ts'
import { dataRanges } from '../../../kv/rows/backup-rows.ts'
import { isRow } from '../protocol/rows.ts'
import { DocumentRights, forbidden, restoring } from './document-rights.ts'
import type { HostDocuments } from './host-documents.ts'
import { ReadRights } from './read-rights.ts'

/** Opens all documents, even of collections that the rules lack: the replica has those too. */
class AllDocuments extends DocumentRights {
  override mayRead = (): boolean => true
  /** Migrates no document, so that a member reads the same rows as in its replica. */
  protected override dueIn = (): undefined => undefined
  override conceals = (): boolean => false
  /** A member gets the whole catalog (the list of collections and indexes), as in its replica. */
  protected override readonly openIn = () => ({})
}

export class MemberRights extends ReadRights {
  override readonly access = 'member'
  override readonly text = 'member'
  override readonly documents: DocumentRights | undefined
  private readonly known: HostDocuments | undefined

  constructor(documents: HostDocuments | undefined) {
    super([])
    this.known = documents
    const all = Object.fromEntries((documents?.definitions ?? []).map(({ name }) => [name, true as const]))
    this.documents = documents && new AllDocuments(documents, [all])
  }

  override refusesKey(key: Uint8Array): HarmonyError | undefined {
    if (isNote(key)) return undefined
    return dataRanges.some(range => isInRange(key, range)) ? this.refusesRows(key) : forbidden('this key')
  }

  override refusesRange({ from, to }: ByteRange): HarmonyError | undefined {
    if (from === undefined || to === undefined) return forbidden('these rows')
    const isData = dataRanges.some(range => isInRange(from, range) && compareBytes(to, range.to!) <= 0)
    return isData ? this.refusesRows(from) : forbidden('these rows')
  }

  private refusesRows(first: Uint8Array): HarmonyError | undefined {
    return isRow(first) && this.known?.isKnown === false ? restoring() : undefined
  }
}
