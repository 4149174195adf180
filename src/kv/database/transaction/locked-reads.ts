/**
 * The reads of a transaction that take a lock first, in one space. The previous holder of the lock
 * may have changed the key, so reading it from the old snapshot would only lead to a conflict.
 * After it gets a lock, the transaction therefore moves to the newest snapshot, provided that
 * everything it has read so far is unchanged there.
 */

import type { Isolation } from '../../../api/types.ts'
import type { LockMode } from '../../../engine/locks/lock-kinds.ts'
import { keySpan, rangeSpan, type Span } from '../../../engine/locks/spans.ts'
import type { PackedEntries } from '../../ports/entries.ts'
import type { CoreOp, CorePage, CoreReadOptions, CoreScan } from '../../ports/ports.ts'
import type { SpaceLocks } from './own-locks.ts'
import type { FrozenWrites } from './own-writes.ts'
import type { TransactionReads } from './transaction-reads.ts'

export class LockedReads {
  private readonly locks: SpaceLocks
  private readonly reads: TransactionReads
  private readonly isolation: Isolation
  private readonly leftMs: () => number

  constructor(locks: SpaceLocks, reads: TransactionReads, isolation: Isolation, leftMs: () => number) {
    this.locks = locks
    this.reads = reads
    this.isolation = isolation
    this.leftMs = leftMs
  }

  entriesOf(
    keys: readonly Uint8Array[],
    options: CoreReadOptions,
    mode: LockMode,
  ): PackedEntries | Promise<PackedEntries> {
    const locking = this.lock(keys.map(keySpan), mode, options)
    if (locking === undefined) return this.reads.entriesOf(keys, options, true)
    return locking.then(() => this.reads.entriesOf(keys, options, true))
  }

  pageOf(request: CoreScan, mode: LockMode, own: FrozenWrites | undefined): CorePage | Promise<CorePage> {
    const locking = this.lock([rangeSpan(request.from, request.to)], mode, request)
    const read = (): CorePage | Promise<CorePage> => this.reads.pageOf(request, own)
    return locking === undefined ? read() : locking.then(read)
  }

  /**
   * Locks what the transaction is going to write. All transactions lock the keys that they only
   * write in the same order, so that these locks cause no deadlocks.
   */
  async lockWrites(ops: readonly Pick<CoreOp, 'key'>[], renew: CoreReadOptions | undefined): Promise<void> {
    const spans = ops.map(({ key }) => keySpan(key)).sort((a, b) => (a.from < b.from ? -1 : 1))
    await this.lock(spans, 'exclusive', renew)
  }

  /**
   * Returns undefined if the transaction has the locks already. With `renew`, it afterwards
   * continues with a state that includes the writes of earlier lock holders.
   */
  private lock(spans: readonly Span[], mode: LockMode, renew: CoreReadOptions | undefined): Promise<void> | undefined {
    const missing = this.locks.missing(spans, mode)
    return missing.length === 0 ? undefined : this.lockMissing(missing, mode, renew)
  }

  private async lockMissing(spans: readonly Span[], mode: LockMode, renew: CoreReadOptions | undefined): Promise<void> {
    await this.locks.lock(spans, mode, this.leftMs())
    if (renew === undefined || this.isolation === 'read-committed') return
    // Renewed only now that the locks are granted: a request may fail, and then the old state is
    // still needed.
    await this.reads.renew(renew)
  }
}
