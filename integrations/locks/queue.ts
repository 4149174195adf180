/**
 * The stored form of a lock: a wait queue of ordinary keys. Peers of any release replicate them,
 * and tabs with different releases share them, so this format must stay readable.
 *
 *   key                                     value
 *   ['harmonydb/locks', name, id]           the request's `takeoverMs`
 *   ['harmonydb/locks', name, id, 'sign']   'asked', from a waiter, or 'here', from the owner
 *
 * The first key is a request's *ticket*. Its version is its place in the
 * queue. The second is the ticket's *sign* of life: a probe, or the answer to one. It is a key of
 * its own, so that a probe neither moves the ticket nor conflicts with the holder's transactions.
 */
import type { AbortSignalLike, Database, Entry, Key, Transaction } from '../../src/api/types.ts'
import type { HarmonyError } from '../../src/base/errors.ts'
import type { Inside } from '../../src/kv/database/inside.ts'
import { invalid, shown } from '../../src/kv/options/options.ts'

const root = 'harmonydb/locks'

export const isTakeoverMs = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 1000 && value <= 86_400_000

/** A ticket and its sign, as one read has found them. */
export interface StoredTicket {
  readonly id: string
  readonly version: string
  readonly takeoverMs: number
  /** Whether a probe is still unanswered. */
  readonly isAsked: boolean
  readonly signVersion: string | null
}

/** The reads and writes of one request in its queue. */
export class Queue {
  private readonly db: Pick<Database, 'scan' | 'watch' | 'put' | 'batch' | 'transaction'>
  private readonly urgent: Inside['urgent']
  private readonly name: string
  private readonly signal: AbortSignalLike

  /** @param signal Ends every call but `remove`. */
  constructor(db: Database, { outside, urgent }: Inside, name: string, signal: AbortSignalLike) {
    // A lock may be released or lost inside the function of a transaction, which must not write.
    this.db = {
      scan: db.scan.bind(db),
      watch: db.watch.bind(db),
      put: (...given) => outside(() => db.put(...given)),
      batch: (...given) => outside(() => db.batch(...given)),
      transaction: (fn, options) => outside(() => db.transaction(fn, options)),
    }
    this.urgent = urgent
    this.name = name
    this.signal = signal
  }

  key(...parts: string[]): Key {
    return [root, this.name, ...parts]
  }

  /**
   * Returns all tickets in the order of their turns.
   * @throws VALIDATION if a key or a value has another format.
   */
  async read(consistency: 'linearizable' | 'local'): Promise<StoredTicket[]> {
    const entries = await this.db.scan({ prefix: this.key() }, { consistency, signal: this.signal }).toArray()
    return this.ticketsOf(entries)
  }

  /** As a linearizable `read` that finds only this ticket, and waits for no download (TICKET8). */
  async readOne(id: string): Promise<StoredTicket[]> {
    return this.ticketsOf(await this.urgent.entries([this.key(id), this.key(id, 'sign')], this.signal))
  }

  /** The holder's ticket, as this transaction sees it. @throws As `read`. */
  async firstIn(tx: Transaction): Promise<StoredTicket | undefined> {
    return this.ticketsOf(await tx.scan({ prefix: this.key() }).toArray())[0]
  }

  private ticketsOf(entries: readonly Entry[]): StoredTicket[] {
    const tickets = new Map<string, StoredTicket>()
    for (const { key, value, version } of entries) {
      const [, , id, part] = key
      if (typeof id !== 'string') throw this.overwritten(value)
      if (key.length === 3 && isTakeoverMs(value)) {
        tickets.set(id, { id, version, takeoverMs: value, isAsked: false, signVersion: null })
      } else if (key.length === 4 && part === 'sign' && (value === 'asked' || value === 'here')) {
        const ticket = tickets.get(id)
        if (ticket !== undefined) tickets.set(id, { ...ticket, isAsked: value === 'asked', signVersion: version })
      } else throw this.overwritten(value)
    }
    return [...tickets.values()].sort((a, b) => (a.version < b.version ? -1 : a.version > b.version ? 1 : 0))
  }

  overwritten(value: unknown): HarmonyError {
    const prefix = JSON.stringify(this.key())
    return invalid(`another program has written ${shown(value)} into a lock; delete its keys under ${prefix}`)
  }

  /** Yields whenever the queue has changed: true if the owner of this ticket may have to act. */
  async *changes(id: string): AsyncGenerator<boolean> {
    for await (const { events, resync } of this.db.watch({ prefix: this.key() }, { signal: this.signal })) {
      yield resync || events.some(({ key, value }) => key[2] === id && value !== 'here')
    }
  }

  /** @throws CONFLICT if an earlier try has stored the ticket, which then keeps its place. */
  async append(id: string, takeoverMs: number): Promise<void> {
    await this.db.put(this.key(id), takeoverMs, { ifVersion: null, signal: this.signal })
  }

  /**
   * Moves these tickets to the end of the queue, in this order. @throws CONFLICT if one has gone.
   */
  async moveBack(tickets: readonly StoredTicket[]): Promise<void> {
    // Each needs a version of its own, and a host would put concurrent writes into one commit.
    for (const { id, takeoverMs, version } of tickets)
      await this.db.put(this.key(id), takeoverMs, { ifVersion: version, signal: this.signal })
  }

  /**
   * Waits for no upload (TICKET8).
   * @throws CONFLICT if one of the tickets or signs has changed since it was read.
   */
  async sign(tickets: readonly StoredTicket[], value: 'asked' | 'here'): Promise<void> {
    const keys = tickets.map(({ id }) => this.key(id, 'sign'))
    await this.urgent.put(keys, value, this.unchanged(tickets), this.signal)
  }

  /** Deletes the tickets of others. @throws CONFLICT as `sign`, unless they are stolen. */
  async evict(tickets: readonly StoredTicket[], why: 'dead' | 'stolen'): Promise<void> {
    const ops = tickets.flatMap(({ id }) => this.deletions(id))
    await this.db.batch(ops, { check: why === 'stolen' ? [] : this.unchanged(tickets), signal: this.signal })
  }

  /**
   * Deletes the caller's own ticket. Resolves after one try, and never rejects. If that try has
   * failed, a transaction waits for the end of the outage. If that fails too, a waiter evicts it.
   */
  async remove(id: string, timeoutMs: number): Promise<void> {
    const ops = this.deletions(id)
    try {
      // Unlike a transaction, a batch stays in order with an `append` that is still under way.
      await this.db.batch(ops, { timeoutMs })
    } catch {
      this.removeAfterOutage(id).catch(() => {})
    }
  }

  /** A transaction, because that is the only call of a guest that takes `Infinity`. */
  private async removeAfterOutage(id: string): Promise<void> {
    await this.db.transaction(
      tx => {
        for (const { key } of this.deletions(id)) tx.delete(key)
      },
      { timeoutMs: Infinity },
    )
  }

  private unchanged(tickets: readonly StoredTicket[]): { key: Key; version: string | null }[] {
    return tickets.flatMap(({ id, version, signVersion }) => [
      { key: this.key(id), version },
      { key: this.key(id, 'sign'), version: signVersion },
    ])
  }

  private deletions(id: string): { type: 'delete'; key: Key }[] {
    return [this.key(id), this.key(id, 'sign')].map(key => ({ type: 'delete', key }))
  }
}
