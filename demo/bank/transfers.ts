/** The whole application. Each bank is a space of its own; the book is in the database itself. */
import type { Database, Transaction } from 'harmonydb'

export type Bank = 'sun' | 'moon'
export type Account = readonly [bank: Bank, customer: string]
export type Transfer = { id: string; from: Account; to: Account; amount: number }
export type Balances = ReadonlyMap<string, number>

export const banks: readonly Bank[] = ['sun', 'moon']
export const customers = ['Ada', 'Bob', 'Cleo', 'Dora']
export const deposit = 100

/** Opens all accounts, unless another tab has done it. */
export function openAccounts(db: Database): Promise<void> {
  return db.transaction(async tx => {
    if ((await tx.get('open')) === true) return
    tx.put('open', true)
    for (const bank of banks)
      for (const customer of customers) {
        tx.in(db.space(bank)).put(customer, deposit)
        tx.put(['book', bank, customer], deposit)
      }
  })
}

/** Moves money to the other bank, and writes it into the book. */
async function move(db: Database, tx: Transaction, { id, from, to, amount }: Transfer): Promise<boolean> {
  const source = tx.in(db.space(from[0]))
  const target = tx.in(db.space(to[0]))
  const had = (await source.get<number>(from[1])) ?? 0
  const has = (await target.get<number>(to[1])) ?? 0
  if (had < amount) return false
  source.put(from[1], had - amount)
  target.put(to[1], has + amount)
  tx.put(['book', ...from], had - amount)
  tx.put(['book', ...to], has + amount)
  tx.put(['receipt', id], { from, to, amount })
  return true
}

/** Everything, or nothing. The commit has two phases: both banks promise, and then both pay. */
export const transfer = (db: Database, what: Transfer) => db.transaction(tx => move(db, tx, what))

/** Only the first phase. Any teller can do the second, with `db.prepared.commit(id)`. */
export async function prepare(db: Database, what: Transfer): Promise<boolean> {
  await using tx = await db.begin()
  if (!(await move(db, tx, what))) return false
  await tx.prepare({ id: what.id, holdMs: 20_000 })
  return true
}

/** Whether the bank and the book have the same balance. */
export const audit = (db: Database, [bank, customer]: Account) =>
  db.transaction(async tx => (await tx.in(db.space(bank)).get(customer)) === (await tx.get(['book', bank, customer])))

/** One snapshot of the book, now or at an earlier version. No transfer can make it start again. */
export async function readBook(db: Database, version?: string): Promise<Balances> {
  const book = { prefix: 'book' }
  const scan =
    version === undefined ? db.scan<number>(book, { consistency: 'local' }) : (await db.at(version)).scan<number>(book)
  return new Map((await scan.toArray()).map(({ key, value }) => [`${key[1]} ${key[2]}`, value]))
}
