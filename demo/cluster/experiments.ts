/**
 * Two experiments with two transactions at once: what each isolation level does with withdrawals
 * that depend on each other, and a deadlock of two that lock in opposite orders. They use only the
 * public interface, as an application would.
 */
import { isHarmonyError } from 'harmonydb'
import type { Database, Isolation, Key, TransactionOptions } from '../../src/api/types.ts'
import { pause } from '../page/pace.ts'

const checking: Key = ['bank', 'joint', 'checking']
const savings: Key = ['bank', 'joint', 'savings']
const jointWithdrawal = 150

export interface Withdrawals {
  /** Of the two withdrawals that were granted. */
  readonly granted: number
  readonly together: number
}

/**
 * A joint account in two parts of 100 each. Their sum must not fall below zero. Two concurrent
 * withdrawals take 150 each, one from each part, after reading both parts.
 */
export async function withdrawTwice(db: Database, isolation: Isolation, lookMs: number): Promise<Withdrawals> {
  await db.batch([checking, savings].map(key => ({ type: 'put', key, value: 100 }) as const))
  const withdraw = (from: Key): Promise<boolean> =>
    db.transaction(
      async tx => {
        const [a = 0, b = 0] = await tx.getMany<number>([checking, savings])
        // Long enough for a visitor to watch.
        await pause(lookMs)
        if (a + b < jointWithdrawal) return false
        tx.put(from, (from === checking ? a : b) - jointWithdrawal)
        return true
      },
      { isolation },
    )
  const granted = await Promise.all([withdraw(checking), withdraw(savings)])
  const [a = 0, b = 0] = await db.getMany<number>([checking, savings])
  return { granted: granted.filter(each => each).length, together: a + b }
}

export type Side = 'lamp first' | 'chair first'

const call: Key = ['bank', 'call']

export interface Call {
  readonly side: Side
  readonly tab: string
}

/** The tab that is locking now, and its order: the other tabs offer the opposite one. */
export const readCall = (db: Database): Promise<Call | undefined> => db.get<Call>(call, { consistency: 'local' })

export type DeadlockPolicy = NonNullable<TransactionOptions['deadlocks']>
export type StepKind = 'wait' | 'has' | 'lost' | 'done'

/** A visitor needs time to find another tab, and its button. */
const answerMsMax = 20_000
const lookEveryMs = 100

/** Waits until a transaction locks in the opposite order, or the visitor seems to start none. */
async function untilAnswered(db: Database, side: Side): Promise<void> {
  const untilMs = performance.now() + answerMsMax
  while (performance.now() < untilMs && (await readCall(db))?.side === side) await pause(lookEveryMs)
}

/** Returns whether this call answers another one. Of two at the same moment, one does. */
const putCall = (db: Database, own: Call): Promise<boolean> =>
  db.transaction(async tx => {
    const before = await tx.get<Call>(call)
    tx.put(call, own)
    return before !== undefined && before.side !== own.side
  })

/**
 * Locks both, one after the other. It holds the first until another transaction has begun in the
 * opposite order, and then for `holdMs`. Reports each step.
 */
export async function lockBoth(
  db: Database,
  side: Side,
  deadlocks: DeadlockPolicy,
  holdMs: number,
  told: (kind: StepKind, text: string) => void,
): Promise<void> {
  const order = side === 'lamp first' ? ['lamp', 'chair'] : ['chair', 'lamp']
  const tab = db.cluster.status().self
  const isAnswer = await putCall(db, { side, tab })
  let attempts = 0
  try {
    await db.transaction(
      async tx => {
        attempts++
        for (const [i, what] of order.entries()) {
          told('wait', `asks for the ${what}`)
          try {
            await tx.get(['bank', 'goods', what], { forUpdate: true })
          } catch (error) {
            told('lost', isHarmonyError(error) ? `${error.code}: ${error.message}` : String(error))
            throw error
          }
          told('has', `has the ${what}`)
          if (i > 0) continue
          if (attempts === 1 && !isAnswer) {
            told('wait', 'waits for the other button')
            await untilAnswered(db, side)
          }
          await pause(attempts === 1 ? holdMs : holdMs / 5)
        }
        for (const what of order) tx.put(['bank', 'goods', what], tab)
      },
      { deadlocks, timeoutMs: 60_000 },
    )
    told('done', attempts === 1 ? 'bought both' : `bought both on attempt ${attempts}`)
  } finally {
    const now = await db.getEntry<Call>(call)
    if (now?.value.tab === tab) await db.delete(call, { ifVersion: now.version }).catch(() => {})
  }
}
