/**
 * Group commit: lets the waiting writes of one guest share a commit, which is faster than one each.
 * The first write of a group runs in the transaction that is committed. Each later one runs in a
 * nested transaction, so its refusal leaves the others intact.
 *
 * ORDER3  A write shares a commit only if it would have the same outcome in a commit of its own.
 *        Two direct writes (not queued drafts) of one key never share a version.
 *
 * A room with the limit `writesPerSecond` has no groups, because that limit counts commits.
 */

import { assert } from '../../../base/assert.ts'
import { isInRange } from '../../../base/bytes.ts'
import { roughOps } from '../../../engine/raft-group/additions/addition.ts'
import { bytesOf } from '../../../kv/database/transaction/own-writes.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { type CallRequest, idempotencyKeyIn, isDraft, type WriteRequest } from '../protocol/requests.ts'
import { isCatalog, isRow } from '../protocol/rows.ts'
import { isLight } from './decoded-load.ts'
import type { RightsWatch } from './rights-watch.ts'

const bytesMax = 512 * 1024
const keysMax = 4_000

export class CommitGroup {
  private readonly tx: CoreTransaction
  private readonly affectsRights: (key: Uint8Array) => boolean
  private readonly idempotencyKeys = new Set<string>()
  private isOpen: boolean
  private bytes = 0

  /** @param tx The first write has run in it. */
  constructor(tx: CoreTransaction, first: WriteRequest | CallRequest, rights: Pick<RightsWatch, 'inputsAt'>) {
    this.tx = tx
    this.affectsRights = rights.inputsAt(tx.reads.version!)
    this.isOpen = !needsOwnCommit(tx)
    this.count(tx, first)
  }

  /** Whether this write may run in a nested transaction. */
  admits(request: WriteRequest | CallRequest): boolean {
    const key = idempotencyKeyIn(request)
    if (!this.isOpen || !isLight(request) || (key !== undefined && this.idempotencyKeys.has(key))) return false
    if (request.type === 'call') return true
    const { writes } = this.tx
    // Its conditions compare versions, which the writes of the group do not have yet.
    return (
      request.additions === undefined &&
      [...request.ops, ...request.checks].every(({ key }) => !writes.get(key) && !writes.addedTo(key)) &&
      request.ranges.every(range => !roughOps(writes).some(({ key }) => isInRange(key, range)))
    )
  }

  /** Whether the outcome of a nested run counts. Otherwise its write begins the next group. */
  accepts(nested: CoreTransaction, request: WriteRequest | CallRequest): boolean {
    const { writes } = this.tx
    if (needsOwnCommit(nested) || nested.reads.hasOuterFailed) return false
    if (nested.hasReadVersions && writes.ops.some(({ key }) => !isRow(key))) return false
    if (this.bytes + sizeOf(nested) > bytesMax || writes.size + nested.writes.size > keysMax) return false
    return isDraft(request) || nested.writes.ops.every(({ key }) => writes.get(key) === undefined)
  }

  add(nested: CoreTransaction, request: WriteRequest | CallRequest): void {
    assert(this.isOpen, 'ORDER3: no write joins a closed group')
    const changes = nested.writes.ops.map(op => ({ op, isChange: true }))
    this.tx.writes.setAll(changes, nested.writes.additions)
    this.count(nested, request)
  }

  private count(part: CoreTransaction, request: WriteRequest | CallRequest): void {
    const key = idempotencyKeyIn(request)
    if (key !== undefined) this.idempotencyKeys.add(key)
    this.bytes += sizeOf(part)
    // The host tracks rights and collections by commit, so a write that changes them ends the
    // group.
    const isBarrier = roughOps(part.writes).some(({ key }) => isCatalog(key) || this.affectsRights(key))
    if (isBarrier || this.bytes > bytesMax / 2 || this.tx.writes.size > keysMax / 2) this.isOpen = false
  }
}

export const sizeOf = ({ writes }: CoreTransaction): number =>
  roughOps(writes).reduce((sum, op) => sum + bytesOf(op), 0)

/** Only the commit decides about an addition, unless it is to a total without bounds. */
const needsOwnCommit = ({ isAcross, hasLocks, writes }: CoreTransaction): boolean =>
  isAcross ||
  hasLocks ||
  (writes.additions ?? []).some(({ total, min, max }) => total === undefined || (min ?? max) !== undefined)
