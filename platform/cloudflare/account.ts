/**
 * A room's side of the ledger (`ledger.ts`): it reports the room's size, and remembers the answer.
 *
 * A report or its answer can be lost. Say a room grows from one step to two, the ledger counts
 * that, and the answer is lost. If the room now shrinks to one step, it must not conclude that the
 * ledger is up to date. So it stores each report before sending it, and sends it until an answer
 * comes.
 *
 * While the ledger is down, a room goes by the last answer, and only new rooms are refused. No
 * timer waits for the next attempt, because it would keep the object in memory, which is billed.
 * The first event after the pause tries again, or else the object's alarm.
 */
import { Backoff } from '../../src/base/backoff.ts'
import { Budget } from '../../src/base/budget.ts'
import type { Rows } from '../../src/hosting/witness/store.ts'
import type { Env } from './env.ts'
import { type Question, type Reply, type Size, stepBytes } from './ledger.ts'
import type { Storage } from './workerd.ts'

const answerWithinMs = 10_000
const retryPolicy = { minMs: 1000, maxMs: 60_000 }
const alarmMinMs = 30_000
const alarmMaxMs = 6 * 3_600_000
/** What the witness counts for a room without data. */
const tombstoneBytes = 512
const unreachable = 'the witness cannot count its rooms now'

/** An object that has only a tombstone still has a database, of about 16 KiB. */
const chargeOf = (bytes: number): number =>
  bytes <= tombstoneBytes ? stepBytes / 8 : Math.ceil(bytes / stepBytes) * stepBytes

/**
 * The guide promises that rooms take at most this many times `totalBytesMax`. SQLite gives a row of
 * just over 1,000 bytes a page of 4 KiB, so such a room counts by its real size.
 */
const storedBytesPerByte = 3

/** The row `account`. It is stored so that waking costs no request to the ledger. */
interface Balance extends Size {
  readonly isAnswered: boolean
  readonly elsewhere: number
}

export interface AccountDeps {
  /** Of the room's object. */
  readonly id: string
  readonly objects: Env['HARMONYDB']
  readonly rows: Rows & { readonly exists: boolean }
  readonly alarms: Pick<Storage, 'getAlarm' | 'setAlarm'>
  databaseSize(): number
  onError(error: unknown): void
}

/** What an account needs of the room's `WitnessService`. */
export interface Accounted {
  stats(): { readonly bytes: number }
  offerSpace(): void
}

export class Account {
  private readonly deps: AccountDeps
  private balance: Balance = { bytes: 0, serial: 0, isAnswered: true, elsewhere: 0 }
  /** What the room counts beyond the bytes that its witness knows of. */
  private overhead = 0
  private reporting: Promise<void> | undefined
  private readonly backoff = new Backoff(retryPolicy)
  private retryAtMs = 0
  /** A refused device tries again and again. After three refusals, one in ten seconds may ask. */
  private readonly refusals = new Budget(3, 0.1, Date.now())
  private lastRefusal = unreachable

  constructor(deps: AccountDeps) {
    this.deps = deps
  }

  async load(): Promise<void> {
    this.balance = ((await this.deps.rows.get('account')) as Balance | undefined) ?? this.balance
  }

  bytesElsewhere = (): number => this.balance.elsewhere + this.overhead

  /** Stores nothing, so that a refused stranger leaves no database behind. */
  newRoomRefusal = async (address = ''): Promise<string | undefined> => {
    if (this.refusals.waitMs(Date.now()) > 0) return this.lastRefusal
    const reply = await this.ask({ type: 'newRoom', id: this.deps.id, address })
    if (reply === undefined) return unreachable
    this.balance = { ...this.balance, elsewhere: reply.elsewhere }
    if (reply.refusal !== undefined) {
      this.refusals.spend(Date.now(), 1)
      this.lastRefusal = reply.refusal
    }
    return reply.refusal
  }

  /**
   * Brings the ledger up to date, or sets the alarm for another attempt. Never rejects.
   * @param wantsNews Asks even if the size is the same, to learn whether other rooms have shrunk.
   */
  report(witness: Accounted, wantsNews = false): Promise<void> {
    if (this.reporting !== undefined) return this.reporting.then(() => this.report(witness, wantsNews))
    if (!this.deps.rows.exists || !(wantsNews || this.isBehind(witness))) return Promise.resolve()
    this.reporting = this.send(witness)
      .catch(this.deps.onError)
      .finally(() => {
        this.reporting = undefined
      })
    return this.reporting
  }

  private isBehind(witness: Accounted): boolean {
    return this.measure(witness) !== this.balance.bytes || !this.balance.isAnswered
  }

  /** Returns the room's charge. */
  private measure(witness: Accounted): number {
    const { bytes } = witness.stats()
    const stored = Math.floor(this.deps.databaseSize() / storedBytesPerByte)
    this.overhead = bytes <= tombstoneBytes ? 0 : Math.max(0, stored - bytes)
    return chargeOf(bytes + this.overhead)
  }

  private async send(witness: Accounted): Promise<void> {
    do {
      const bytes = this.measure(witness)
      // The time keeps serials rising even if the owner restores the object's storage.
      if (bytes !== this.balance.bytes)
        await this.store({ bytes, serial: Math.max(this.balance.serial + 1, Date.now()), isAnswered: false })
      const { serial, isAnswered, elsewhere } = this.balance
      const reply = await this.ask({ type: 'report', id: this.deps.id, bytes, serial })
      if (reply === undefined) return this.isBehind(witness) ? this.retryByAlarm() : undefined
      if (!isAnswered || reply.elsewhere !== elsewhere)
        await this.store({ isAnswered: true, elsewhere: reply.elsewhere })
      witness.offerSpace()
    } while (this.isBehind(witness))
  }

  private async store(change: Partial<Balance>): Promise<void> {
    const value = { ...this.balance, ...change }
    await this.deps.rows.batch([{ type: 'put', key: 'account', value }])
    this.balance = value
  }

  /** Waits as long as the report has waited so far. Unlike `backoff`, that outlasts eviction. */
  private async retryByAlarm(): Promise<void> {
    const { alarms } = this.deps
    const nowMs = Date.now()
    const atMs = nowMs + Math.min(alarmMaxMs, Math.max(alarmMinMs, nowMs - this.balance.serial))
    if (atMs < ((await alarms.getAlarm()) ?? Number.POSITIVE_INFINITY)) await alarms.setAlarm(atMs)
  }

  /** Undefined if the ledger fails, or during the pause after a failure. */
  private async ask(question: Question): Promise<Reply | undefined> {
    if (Date.now() < this.retryAtMs) return undefined
    const limit = new AbortController()
    // `AbortSignal.timeout` cannot be cancelled, and would keep the object in memory.
    const timer = setTimeout(() => limit.abort(new Error('the ledger does not answer')), answerWithinMs)
    try {
      const request = { method: 'POST', body: JSON.stringify(question), signal: limit.signal }
      const response = await this.deps.objects.getByName('ledger').fetch('https://ledger/', request)
      if (!response.ok) throw new Error(`the ledger answers with status ${response.status}`)
      const reply = (await response.json()) as Reply
      this.backoff.reset()
      return reply
    } catch (error) {
      this.retryAtMs = Date.now() + this.backoff.nextMs()
      this.deps.onError(error)
      return undefined
    } finally {
      clearTimeout(timer)
    }
  }
}
