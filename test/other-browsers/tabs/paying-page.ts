/** Runs in the page: a tab of this build, or of the release that the site serves, with a pot. */
import * as current from '../../../platform/browser/page/entry.ts'
import type { Database, JoinOptions, Transaction } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'

export type Build = 'released' | 'current'

let losesAnswer = false

const isCommit = (message: unknown): boolean =>
  /"(writeNamed|commitAcross)"/.test(JSON.stringify(message, (_, value) => (typeof value === 'bigint' ? 0 : value)))

globalThis.BroadcastChannel = class extends BroadcastChannel {
  private isDeaf = false
  constructor(name: string) {
    super(name)
    this.addEventListener('message', event => this.isDeaf && event.stopImmediatePropagation())
  }
  override postMessage(message: unknown): void {
    if (losesAnswer && isCommit(message)) [this.isDeaf, losesAnswer] = [true, false]
    super.postMessage(message)
  }
}

let db: Database

export async function start(build: Build, name: string, cluster?: JoinOptions): Promise<void> {
  const { openDatabase }: typeof current =
    build === 'current' ? current : await import(`${location.origin}/released/index.js`)
  db = await openDatabase({ name, cluster })
}

export const role = () => db.cluster.status().role

export const tryWrite = () => codeOf(db.put('other', 1))

export async function fill(): Promise<void> {
  await db.add('pot', 100)
  await db.space('shop').put('till', 0)
}

export const sums = () => Promise.all([db.get('pot'), db.space('shop').get('till')])

const forever = { timeoutMs: Infinity } as const
let runs = 0

async function pay(tx: Transaction): Promise<number> {
  const left = (await tx.get<number>('pot'))! - 7
  tx.put('pot', left)
  runs++
  return left
}

const payments = {
  async addition() {
    runs++
    return (await db.add('pot', -7, forever)).value
  },
  transaction: () => db.transaction(pay, forever),
  'transaction across spaces': () =>
    db.transaction(async tx => {
      const shop = tx.in(db.space('shop'))
      shop.put('till', (await shop.get<number>('till'))! + 7)
      return pay(tx)
    }, forever),
}

export type Payment = keyof typeof payments

let outcome: unknown = 'waiting'

/** @param answer `lost`: the tab hears nothing more from the holder that gets its commit. */
export function startPaying(payment: Payment, answer: 'lost' | 'heard'): void {
  losesAnswer = answer === 'lost'
  payments[payment]().then(
    left => {
      outcome = left
    },
    error => {
      outcome = `${error}`
    },
  )
}

export const progress = () => ({ outcome, runs })
