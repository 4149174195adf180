/**
 * Remembers the defaults that the schema has filled in for the latest calls outside transactions,
 * by their idempotency keys. A repeated `insert` then gets the same generated id as its first
 * attempt (K9). After a reload, or in another database, that id is unknown, and the call is
 * refused.
 */
import { type FilledDefaults, TransactionDefaults } from '../../../kv/database/transaction/defaults.ts'

const callsKept = 256
/** Twice as many documents as one call can have. */
const documentsKept = 20_000

/** Shared by calls with one key that overlap in time, because each inherits from the one before. */
interface Origin {
  /** False if their first write was a repetition, and none remembered the call that it repeats. */
  isKnown?: boolean
}

export class CallDefaults {
  /** The defaults of running calls, which still refer to their documents. */
  private readonly running = new Map<string, TransactionDefaults>()
  /** Ended calls, the oldest first. Only those for which a schema has filled something in. */
  private readonly ended = new Map<string, readonly FilledDefaults[]>()
  /** The sum of the lengths in `ended`. */
  private documents = 0
  /** The running calls whose idempotency keys had been used. */
  private readonly repeated = new WeakSet<TransactionDefaults>()
  private readonly origins = new WeakMap<TransactionDefaults, Origin>()

  begin(key: string): TransactionDefaults {
    const defaults = new TransactionDefaults()
    const before = this.running.get(key)
    defaults.earlier = before?.made() ?? this.ended.get(key) ?? []
    this.origins.set(defaults, before ? this.origins.get(before)! : this.ended.has(key) ? { isKnown: true } : {})
    this.forget(key)
    this.running.set(key, defaults)
    return defaults
  }

  onWritten(key: string, isRepeated: boolean): void {
    const defaults = this.running.get(key)
    if (defaults === undefined) return
    this.origins.get(defaults)!.isKnown ??= !isRepeated
    if (isRepeated) this.repeated.add(defaults)
  }

  /** What a call has generated anew, although an earlier one has taken effect in its place. */
  unstored(defaults: TransactionDefaults): readonly FilledDefaults[] {
    const hasOwn = this.repeated.has(defaults) && defaults.earlier.length === 0
    return hasOwn || this.origins.get(defaults)!.isKnown === false ? defaults.made() : []
  }

  /** Ends a call whose defaults no later one may get. */
  discard(key: string, defaults: TransactionDefaults): void {
    if (this.running.get(key) === defaults) this.running.delete(key)
  }

  /** Releases the documents of the call, and keeps what the schema has filled in. */
  end(key: string, defaults: TransactionDefaults): void {
    if (this.running.get(key) !== defaults) return
    this.running.delete(key)
    const made = defaults.made()
    if (made.length === 0) return
    this.ended.set(key, made)
    this.documents += made.length
    for (const [oldest, { length }] of this.ended) {
      if (this.ended.size > callsKept) this.forget(oldest)
      else if (this.documents <= documentsKept) return
      // A few long lists must not evict the single writes beside them.
      else if (length > 1) this.forget(oldest)
    }
  }

  private forget(key: string): void {
    this.documents -= this.ended.get(key)?.length ?? 0
    this.ended.delete(key)
  }
}
