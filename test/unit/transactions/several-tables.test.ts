/** LOCK6: transactions that lock in several tables, none of which sees the others. */
import { expect, test } from 'vitest'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { type DeadlockPolicy, deadlockPolicies } from '../../../src/engine/locks/lock-kinds.ts'
import { LockTable } from '../../../src/engine/locks/lock-table.ts'
import { seedsOf } from '../../support/seeds.ts'

interface Transaction {
  readonly name: string
  readonly startOrder: number
  readonly policy: DeadlockPolicy
  /** The tables in which it has asked for a lock. */
  readonly tables: Set<number>
  /** Requests without an answer: table and number. */
  readonly waiting: Map<number, number>
}

class Tables {
  private readonly transactions = new Map<string, Transaction>()
  private readonly tables: readonly LockTable[]
  private readonly refused = new Set<string>()
  private readonly tells: boolean
  private next = 1

  /** @param tells Whether a transaction tells the tables that it locks in several. */
  constructor(count: number, tells: boolean) {
    this.tells = tells
    this.tables = Array.from(
      { length: count },
      (_, at) =>
        new LockTable({
          granted: (name, id) => void this.transactions.get(name)?.waiting.delete(id),
          aborted: name => {
            // A client hears of it only if a request of it waits there.
            const { waiting } = this.transactions.get(name)!
            if ([...waiting.values()].includes(at)) this.refused.add(name)
          },
        }),
    )
  }

  begin(name: string, startOrder: number, policy: DeadlockPolicy): Transaction {
    const transaction = { name, startOrder, policy, tables: new Set<number>(), waiting: new Map<number, number>() }
    this.transactions.set(name, transaction)
    return transaction
  }

  isOpen(transaction: Transaction | undefined): transaction is Transaction {
    return transaction !== undefined && this.transactions.has(transaction.name)
  }

  lock(transaction: Transaction, at: number, key: string, mode: 'shared' | 'exclusive'): void {
    const { name, startOrder, policy, tables, waiting } = transaction
    const isFirst = tables.size === 0 || (tables.size === 1 && tables.has(at))
    const owner = { name, startOrder, policy, isAcross: this.tells && !isFirst }
    if (!isFirst && tables.size === 1) {
      const [first] = tables as Set<number>
      this.tables[first!]!.request(owner, { id: this.next++, mode: 'shared', spans: [] })
    }
    tables.add(at)
    const id = this.next++
    waiting.set(id, at)
    this.tables[at]!.request(owner, { id, mode, spans: [{ from: key, to: `${key}\0` }] })
    this.endRefused()
  }

  end({ name, tables }: Transaction): void {
    this.transactions.delete(name)
    for (const at of tables) this.tables[at]!.release(name)
    this.endRefused()
  }

  /** Ends all transactions in random order. @throws Error if each of them waits for another. */
  drain(random: SeededRandom): void {
    while (this.transactions.size > 0) {
      const free = [...this.transactions.values()].filter(({ waiting }) => waiting.size === 0)
      if (free.length === 0) throw new Error(`deadlock of ${[...this.transactions.keys()].join(', ')}`)
      this.end(random.pick(free))
    }
    for (const table of this.tables) expect(table.size + table.waiting).toBe(0)
  }

  private endRefused(): void {
    for (const name of this.refused) {
      this.refused.delete(name)
      const refused = this.transactions.get(name)
      if (refused !== undefined) this.end(refused)
    }
  }
}

function runSchedule(seed: number, tells: boolean): void {
  const random = seededRandom(seed)
  const tables = new Tables(random.between(2, 3), tells)
  const orders = random.shuffle([1, 2, 3, 4, 5])
  const open: (Transaction | undefined)[] = []
  for (let step = random.between(6, 30); step > 0; step--) {
    const at = random.below(orders.length)
    const known = open[at]
    const isOpen = tables.isOpen(known)
    if (isOpen && random.chance(0.1)) tables.end(known)
    else {
      const name = `${String.fromCharCode(97 + at)}${step}`
      const transaction = isOpen ? known : tables.begin(name, orders[at]!, random.pick(deadlockPolicies))
      open[at] = transaction
      tables.lock(transaction, random.below(2), random.pick(['k', 'l']), random.pick(['shared', 'exclusive']))
    }
  }
  tables.drain(random)
}

test('no cycle of waiting runs through several tables', () => {
  for (const seed of seedsOf(2000, 1_000_000)) runSchedule(seed, true)
})

test('without telling the tables, some schedules end in a deadlock', () => {
  const run = (): void => {
    for (let seed = 1; seed < 500; seed++) runSchedule(seed, false)
  }
  expect(run).toThrow('deadlock')
})
