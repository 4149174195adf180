/**
 * Rules read the state before a write, so each of ten inserts would pass a limit of three. A replay
 * applies the operations one by one, in a transaction that is never committed. Rules that count
 * run again there.
 *
 * U16  A replay allows nothing. It refuses only what single writes in the same order could not do
 *      either, and only if a count has grown: a write may remove the role that allows it.
 */
import { isInRange } from '../../base/bytes.ts'
import { encodeRange } from '../../core-ports/encoding/range.ts'
import { readDefaults } from '../../core-ports/options.ts'
import { onlyOf } from '../../core-ports/own-row.ts'
import type { CoreOp } from '../../core-ports/ports.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import type { DocumentWrites } from './document-writes.ts'
import type { Count } from './rule-reader.ts'

/** Positions are those in `change.all`: first the keys, then the documents. */
export class Replay {
  private readonly ops: readonly CoreOp[]
  private readonly documents: DocumentWrites | undefined
  /** Keys that were absent before. */
  private readonly created: Uint8Array[] = []
  private applied = 0

  constructor(ops: readonly CoreOp[], documents: DocumentWrites | undefined) {
    this.ops = ops
    this.documents = documents
  }

  /** Whether an operation before this position can change the count. */
  affects(count: Count, position: number): boolean {
    const { ops, documents } = this
    if (count.type !== 'scan') return documents?.changesBefore(position - ops.length, count.collection) === true
    const range = encodeRange(count.range)
    return ops.some(({ key }, i) => i < position && isInRange(key, range))
  }

  /** Applies the operations before this position. @throws As `DocumentWrites.write`. */
  async advance(tx: CoreTransaction, position: number): Promise<void> {
    for (; this.applied < position; this.applied++) {
      const op = this.ops[this.applied]
      if (op === undefined) {
        await this.documents?.writeOne(tx, this.applied - this.ops.length)
        continue
      }
      if (op.type === 'put' && onlyOf(await tx.entriesOf([op.key], readDefaults, undefined)) === undefined)
        this.created.push(op.key)
      tx.change(op)
    }
  }

  /** Compares two runs of a rule. A total may be a balance, so it counts in both directions. */
  hasGrown(before: readonly Count[], now: readonly Count[]): boolean {
    return before.some((count, i) => {
      if (count.type === 'scan') {
        const range = encodeRange(count.range)
        return this.created.some(key => isInRange(key, range))
      }
      const later = now[i]
      if (later?.type !== count.type || later.collection !== count.collection) return false
      return count.type === 'total' ? later.amount !== count.amount : later.amount > count.amount
    })
  }
}
