/**
 * What a guest is told when a total refuses its write.
 *
 * SUM8  Unless the guest may read the sum, the refusal has no amount, and names the group only if
 *       the guest has sent a document of it. Both may come from documents that are closed to it.
 */
import { equalBytes } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { storedFields } from '../../collections/stored-document.ts'
import { shareOf } from '../../collections/totals/shares.ts'
import type { CoreOp } from '../../core/ports.ts'
import type { Addition } from '../../shard/additions/addition.ts'
import { isRow } from '../protocol/rows.ts'
import type { HostDocuments } from './host-documents.ts'
import type { ReadRights } from './read-rights.ts'

/** By its message, because the error may have crossed a port. See `titleOfSum`. */
const ofTotal = /^(the total ".*?" of ".*?")( for \[.*\])?( would .*?)(?: (?:by|after) adding -?\d+)?(;[^;]*)$/s

export interface RefusedWrite {
  /** Of the host's transaction. */
  readonly additions: readonly Addition[]
  /** The rows that the guest has sent. */
  readonly sent: readonly CoreOp[]
  readonly rights: ReadRights
  readonly documents: HostDocuments | undefined
}

/** Returns the error of a commit, without what the guest may not know. */
export function concealed(error: unknown, { additions, sent, rights, documents }: RefusedWrite): unknown {
  if (!isHarmonyError(error) || rights.access === 'member') return error
  const [, title, group = '', cause, remedy] = ofTotal.exec(error.message) ?? []
  if (title === undefined) return error
  const keys = additions.filter(({ total }) => total === title + group).map(({ key }) => key)
  const holdsForAll = (test: (key: Uint8Array) => boolean): boolean => keys.length > 0 && keys.every(test)
  if (holdsForAll(key => rights.documents?.mayReadSum(key) === true)) return error
  const isSent = holdsForAll(key => sent.some(op => documents !== undefined && isInGroup(op, key, documents)))
  return new HarmonyError(error.code, `${title}${isSent ? group : ''}${cause}${remedy}`)
}

function isInGroup(op: CoreOp, sum: Uint8Array, documents: HostDocuments): boolean {
  const owner = isRow(op.key) ? documents.ownerOf(op.key) : undefined
  const { collection, total } = documents.totalOf(sum) ?? {}
  if (op.type !== 'put' || total === undefined || owner === undefined) return false
  if (owner.index !== undefined || owner.definition.name !== collection) return false
  const document = storedFields({ bytes: op.value, valueFrom: 0, valueTo: op.value.length }, collection)
  return shareOf(total, document).sums.some(key => equalBytes(key, sum))
}
