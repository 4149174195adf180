/**
 * The host's side of `draft-ids.ts`. A guest can compute derived ids, and an app may rely on an id
 * being secret, as in a link that resets a password. So a document gets one only if its caller may
 * read it, and if it replaces no other: a guest can send the number of a draft again once the host
 * has forgotten it. Both are known after the call has run, which is repeated if they do not hold.
 */
import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { encodeId, prefixBytes } from '../../collections/format/layout.ts'
import { EntryReader } from '../../core/entries.ts'
import { readDefaults } from '../../core/options.ts'
import type { Data } from '../../core/ports.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { draftIds } from '../protocol/draft-ids.ts'
import type { CallRequest } from '../protocol/requests.ts'
import { isRow } from '../protocol/rows.ts'
import type { DocumentRights } from '../rules/document-rights.ts'

interface Caller {
  readonly user: string
  readonly rights: DocumentRights | undefined
  readonly core: Pick<Data, 'getMany'>
}

/** The ids that earlier attempts of a call have ruled out. */
const closedIds = new WeakMap<CallRequest, Set<unknown>>()

/**
 * Call it before the function runs, and the result after it.
 * @returns Throws CONFLICT if the call has to run again.
 */
export function deriveIds(
  tx: CoreTransaction,
  request: CallRequest,
  { user, rights, core }: Caller,
): () => Promise<void> {
  const closed = closedIds.get(request) ?? new Set()
  const derive = draftIds(user, request.run, request.serial)
  /** By their encoded form. */
  const unchecked = new Map<string, unknown>()
  tx.defaults.newId = (collection, drawn) => {
    const id = rights?.opens(collection) ? derive(collection, drawn) : drawn
    if (id === drawn || closed.has(id)) return drawn
    unchecked.set(keyText(encodeId(id, 'id')), id)
    return id
  }
  return async () => {
    await tx.documentsWritten()
    if (unchecked.size === 0) return
    const idOf = (key: Uint8Array): string => keyText(key.subarray(prefixBytes))
    const readable = tx.writes.ops.flatMap(op => {
      if (op.type !== 'put' || !isRow(op.key) || !unchecked.has(idOf(op.key))) return []
      return rights?.mayRead(op.key, { bytes: op.value, valueFrom: 0, valueTo: op.value.length }) ? [op.key] : []
    })
    // The commit fails if one of them is written meanwhile, so this read need not be the newest.
    const former = new EntryReader(await core.getMany(readable, { ...readDefaults, consistency: 'local' }))
    for (const key of readable) if (former.next() && !former.present) unchecked.delete(idOf(key))
    if (unchecked.size === 0) return
    closedIds.set(request, new Set([...closed, ...unchecked.values()]))
    throw new HarmonyError('CONFLICT', 'the call runs again with other ids', { retryable: true })
  }
}
