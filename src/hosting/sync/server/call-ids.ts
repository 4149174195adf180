/**
 * A *draft* is a queued write, which a page previews before the host runs it. This file gives the
 * documents that a draft inserts on the host the same ids that they had in the page's preview, so
 * that later drafts can name them. Both ends derive the ids from seeds (`draft-ids.ts`).
 *
 * A guest can compute derived ids, and an app may rely on an id being secret, as in a link that
 * resets a password. So a document gets one only if its caller may read it, with the rights before
 * or after the call, and if it replaces no other: a guest can send the number of a draft again once
 * the host has forgotten it. Both are known after the call has run, which is repeated if they do
 * not hold.
 *
 * One gap remains: with such a forgotten number, a guest can create a document under the id of one
 * that it has created before, and that was deleted since.
 */

import { encodeId, prefixBytes } from '../../../app/collections/format/layout.ts'
import { Inheritance } from '../../../app/drafts/format/inheritance.ts'
import type { DraftRecord } from '../../../app/drafts/send/channel.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyText } from '../../../base/key-map.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { decodeRecord, draftIds } from '../protocol/draft-ids.ts'
import type { CallRequest } from '../protocol/requests.ts'
import { isRow } from '../protocol/rows.ts'
import type { DocumentRights } from '../rules/document-rights.ts'

export interface Caller {
  readonly user: string
  readonly rights: DocumentRights | undefined
  /** The rights after the call's writes. Undefined if those cannot change the rights. */
  rightsAfter(): Promise<DocumentRights | undefined>
  readonly core: Pick<Data, 'getMany'>
}

/** What earlier attempts of a call have found. */
interface Attempts {
  readonly inheritance: Inheritance
  readonly record: DraftRecord | undefined
  /**
   * The positions of the ids that stay random. A derived id may depend on a random one, so the ids
   * themselves can differ between attempts.
   */
  readonly closed: Set<number>
  /** The collections that the call itself opens to its caller. */
  readonly opened: Set<string>
}

const attempted = new WeakMap<CallRequest, Attempts>()

function attemptsOf(request: CallRequest): Attempts {
  if (!attempted.has(request)) {
    const record = request.record && decodeRecord(request.record)
    attempted.set(request, { inheritance: new Inheritance(), record, closed: new Set(), opened: new Set() })
  }
  return attempted.get(request)!
}

export const recordOf = (request: CallRequest): DraftRecord | undefined => request.record && attemptsOf(request).record

const uuids = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g

const again = (): HarmonyError =>
  new HarmonyError('CONFLICT', 'the call runs again with other ids', { retryable: true })

/**
 * Call it before the draft's function (its *mutator*) runs, and call the returned function
 * afterwards.
 * @returns A function that throws CONFLICT if the call has to run again.
 */
export function deriveIds(
  tx: CoreTransaction,
  request: CallRequest,
  { user, rights, rightsAfter, core }: Caller,
): () => Promise<void> {
  const { inheritance, record, closed, opened } = attemptsOf(request)
  /** The positions of the unchecked ids: of documents by their encoded form, and of the others. */
  const [keys, others] = [new Map<string, number>(), new Map<string, number>()]
  const unopened = new Set<string>()
  let position = 0
  const admits = (collection: string, id: string, isKey: boolean): boolean => {
    if (!rights?.opens(collection) && !opened.has(collection)) unopened.add(collection)
    if (closed.has(++position) || unopened.has(collection)) return false
    if (isKey) keys.set(keyText(encodeId(id, 'id')), position)
    else others.set(id, position)
    return true
  }
  const seeds = record?.hasMutator ? 'content' : 'input'
  tx.defaults.earlier = record?.writes ?? []
  const holds = inheritance.begin(tx.defaults, { ...draftIds(user, request.run, request.serial, seeds), admits })
  return async () => {
    await tx.documentsWritten()
    for (const collection of unopened) if ((await rightsAfter())?.opens(collection)) opened.add(collection)
    if (!holds() || [...unopened].some(collection => opened.has(collection))) throw again()
    const idOf = (key: Uint8Array): string => keyText(key.subarray(prefixBytes))
    const created: Uint8Array[] = []
    for (const op of keys.size + others.size === 0 ? [] : tx.writes.ops) {
      if (op.type !== 'put' || !isRow(op.key) || (others.size === 0 && !keys.has(idOf(op.key)))) continue
      const stored = { bytes: op.value, valueFrom: 0, valueTo: op.value.length }
      if (!rights?.mayRead(op.key, stored) && !(await rightsAfter())?.mayRead(op.key, stored)) continue
      if (keys.has(idOf(op.key))) created.push(op.key)
      if (others.size > 0) for (const [id] of keyText(op.value).matchAll(uuids)) others.delete(id)
    }
    if (created.length > 0) {
      // The commit fails if one of them is written meanwhile, so this read need not be the newest.
      const former = new EntryReader(await core.getMany(created, { ...readDefaults, consistency: 'local' }))
      for (const key of created) if (former.next() && !former.present) keys.delete(idOf(key))
    }
    if (keys.size + others.size === 0) return
    for (const one of [...keys.values(), ...others.values()]) closed.add(one)
    throw again()
  }
}
