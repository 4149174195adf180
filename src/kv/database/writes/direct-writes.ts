/**
 * The way of a *direct write*, which is a `put`, `delete`, `add` or `batch` outside a transaction.
 * Its bytes and its options become one request, and that goes to the gate (`outgoing.ts`).
 */
import type { WriteOptions } from '../../../api/types.ts'
import { giveBackCopy } from '../../../base/spare-memory.ts'
import { lentBytesMin } from '../../encoding/value-encode.ts'
import { idempotencyKeyOf, signalOf, timeoutOf, transferMs } from '../../options/options.ts'
import type { CoreOp, CoreWrite, CoreWritten, Data } from '../../ports/ports.ts'
import { unlessAborted } from '../abort.ts'
import type { KeyedCall, KeyedCalls } from '../keyed-call.ts'
import { onceShown } from '../live/live-query-registry.ts'
import { isPatient, Patience } from '../patience.ts'
import type { Transactions } from '../transaction/transactions.ts'
import { withFirstSum } from './additions.ts'
import { type Outgoing, outgoingOf } from './outgoing.ts'

/** The order is fixed: the row of an idempotency key has a digest of these positions. */
export const opTypes = ['put', 'delete', 'add'] as const

/** The direct writes of one space. */
export class DirectWrites {
  private readonly core: Data
  private readonly outgoing: Outgoing
  private readonly keyedCalls: KeyedCalls
  private readonly transactions: Pick<Transactions, 'chainFor'>
  /** Counts the writes, so that one can tell whether a later one has left. */
  private count = 0
  /**
   * The estimated transfer time of the large writes in flight. Later writes queue behind those, so
   * their default time limit grows by this much.
   */
  private aheadMs = 0

  constructor(keyedCalls: KeyedCalls, transactions: DirectWrites['transactions']) {
    this.core = keyedCalls.deps.core
    this.outgoing = outgoingOf(this.core)
    this.keyedCalls = keyedCalls
    this.transactions = transactions
  }

  /**
   * Resolves once the write is committed, and the live results show it. Invalid options throw.
   * @param summed For `add`: the key whose sum the answer must have.
   */
  write(
    { ops, additions }: Pick<CoreWrite, 'ops' | 'additions'>,
    checks: CoreWrite['checks'],
    given: WriteOptions,
    summed?: Uint8Array,
  ): Promise<CoreWritten> {
    const { core } = this
    const idempotencyKey = idempotencyKeyOf(given)
    // A guest's writes cannot be repeated without losing their order.
    const waits = isPatient(given) && core.isPeer === true
    const ownMs = transferMs(ops)
    const transferredMs = given.timeoutMs === undefined ? this.aheadMs + ownMs : 0
    const timeoutMs = waits ? Infinity : timeoutOf(given) + transferredMs
    const signal = signalOf(given)
    const patience = waits ? new Patience(this.keyedCalls.deps, signal) : undefined
    patience?.weigh(ops)
    const keyed =
      idempotencyKey === undefined
        ? undefined
        : this.keyedCalls.begin(idempotencyKey, '', { timeoutMs, signal, patience })
    this.count++

    const plain = { ops, additions, checks, isOrdered: true, idempotencyKey, timeoutMs }
    // A transaction may read the value after the answer, when a borrowed buffer is in use again.
    const borrows = ops.some(isLent)
    const chain = keyed || borrows ? undefined : this.transactions.chainFor(plain)
    const request = chain?.tagged(plain) ?? plain
    let answer = keyed ? this.sendOnce(request, patience, keyed) : this.outgoing.write(core, request, patience)
    chain?.addDirect(request, core, answer)

    // The rest is the way back. A plain put skips all of it, and returns the promise of the core.
    if (core.context.screen !== undefined) answer = onceShown(core, request, answer)
    if (ownMs > 0 || borrows) this.trackLarge(ops, ownMs, answer)
    if (patience !== undefined) answer = patience.outcomeOf(answer).finally(patience.end)
    else if (signal !== undefined) answer = unlessAborted(answer, signal, true)
    return keyed === undefined && summed === undefined ? answer : this.resultOf(answer, keyed, summed)
  }

  private sendOnce(request: CoreWrite, patience: Patience | undefined, keyed: KeyedCall): Promise<CoreWritten> {
    const { count } = this
    for (const { type, key } of request.ops) keyed.names(key, opTypes.indexOf(type))
    for (const { key } of request.additions ?? []) keyed.names(key, opTypes.indexOf('add'))
    return keyed.write(request, patience, () => this.count !== count)
  }

  /** Until its answer, a large write delays later ones, and may have borrowed buffers. */
  private trackLarge(ops: readonly CoreOp[], ms: number, answer: Promise<unknown>): void {
    const answered = (): void => {
      this.aheadMs -= ms
      if (this.core.find !== undefined) for (const op of ops) if (isLent(op)) giveBackCopy(op.value)
    }
    this.aheadMs += ms
    answer.then(answered, answered)
  }

  /** A repetition gets the version and the sum of the first call. */
  private async resultOf(
    answer: Promise<CoreWritten>,
    keyed: KeyedCall | undefined,
    summed: Uint8Array | undefined,
  ): Promise<CoreWritten> {
    const written = await answer
    const first = keyed?.first
    const result = first === undefined ? written : { version: first.version }
    if (summed === undefined || (keyed === undefined && written.value !== undefined)) return result
    return withFirstSum(this.core, summed, result, keyed?.key, first?.hasMoved)
  }
}

/** Whether the value is large enough to be in a borrowed buffer, if the peer is in this thread. */
const isLent = (op: CoreOp): op is Extract<CoreOp, { type: 'put' }> =>
  op.type === 'put' && op.value.length > lentBytesMin
