/**
 * The cases of the suite `transactions`, in which writes depend on reads. Each record is a counter,
 * stored as its version. An increment adds one to a counter; a transfer takes one from a counter
 * and adds it to another. In the end the sum of all counters must equal the number of increments.
 * Single counters may wrap at 32 bits, which does not change the sum modulo 2^32.
 */
import type { More } from './lines.ts'
import { type Measured, type Turns, turnsOf, type Work } from './measure.ts'
import { picks, type Records, randomOf, uniform, versionOf } from './records.ts'
import type { Store, Transact } from './stores/store.ts'

/** Few enough for constant conflicts. */
const hotRecords = 16

interface Shape {
  readonly callers: number
  readonly kind: 'increment' | 'transfer'
  readonly isHot: boolean
}

export const transactionCases = {
  'increment-1': { callers: 1, kind: 'increment', isHot: false },
  'increment-64': { callers: 64, kind: 'increment', isHot: false },
  'increment-64-hot': { callers: 64, kind: 'increment', isHot: true },
  'transfer-1': { callers: 1, kind: 'transfer', isHot: false },
  'transfer-64': { callers: 64, kind: 'transfer', isHot: false },
  'transfer-64-hot': { callers: 64, kind: 'transfer', isHot: true },
} as const satisfies Readonly<Record<string, Shape>>
export type TransactionCase = keyof typeof transactionCases
export const transactionCaseNames = Object.keys(transactionCases) as readonly TransactionCase[]
/** The same case on three nodes. */
export const threeOf = (name: TransactionCase): ThreeCase => `three-${name}`
export type ThreeCase = `three-${TransactionCase}`
export const threeCaseNames: readonly ThreeCase[] = transactionCaseNames.map(threeOf)
export const isTransaction = (name: string): name is TransactionCase => Object.hasOwn(transactionCases, name)

export interface Counting {
  readonly work: Work
  /** Completed transactions. */
  done(): number
  increments(): number
  /** How often the engine retried a transaction. */
  retries(): number
}

/** @param transact `Store.transact` of the engine. */
export function countingWork(
  name: TransactionCase,
  records: Records,
  transact: Transact<Buffer>,
  seed: number,
): Counting {
  const { kind, isHot } = transactionCases[name]
  const count = isHot ? Math.min(hotRecords, records.count) : records.count
  const random = randomOf(seed)
  const first = picks(uniform(random, count))
  const distance = picks(uniform(random, count - 1))
  let [done, computed] = [0, 0]
  const recordsOf = (n: number): number[] =>
    kind === 'increment' ? [first(n)] : [first(n), (first(n) + 1 + distance(n)) % count]
  const steps = kind === 'increment' ? [1] : [-1, 1]
  return {
    work: {
      operate(n) {
        const touched = recordsOf(n)
        return transact(
          touched.map(record => records.key(record)),
          values => {
            computed++
            return touched.map((record, i) => {
              records.check(record, values[i], false)
              return records.value(record, versionOf(values[i]!) + steps[i]!)
            })
          },
        )
      },
      check: () => void done++,
    },
    done: () => done,
    increments: () => (kind === 'increment' ? done : 0),
    retries: () => computed - done,
  }
}

export interface TransactionsMeasured extends Measured, More {
  /** Acknowledged increments. */
  readonly increments: number
}

/** @throws Error if the engine has no transactions. */
export function transactionTurns(
  name: TransactionCase,
  { transact, lockWaits }: Pick<Store, 'transact' | 'lockWaits'>,
  records: Records,
  seed: number,
): Turns<TransactionsMeasured> {
  if (transact === undefined) throw new Error('this engine has no transactions')
  const counting = countingWork(name, records, transact, seed)
  const turns = turnsOf(counting.work, transactionCases[name].callers)
  return async span => {
    const [increments, retries, waitedBefore] = [counting.increments(), counting.retries(), lockWaits?.()]
    const measured = await turns(span)
    const waited = lockWaits?.()
    return {
      ...measured,
      increments: counting.increments() - increments,
      retriesPerOp: (counting.retries() - retries) / measured.ops,
      ...(waitedBefore !== undefined && waited !== undefined && { waitsPerOp: (waited - waitedBefore) / measured.ops }),
    }
  }
}

const readsAtOnce = 64

/**
 * @throws Error if an increment was lost or applied twice, or only one half of a transfer was
 *   applied.
 */
export async function checkSum(records: Records, get: (key: Buffer) => unknown, increments: number): Promise<void> {
  let sum = 0
  let next = 0
  const reader = async (): Promise<void> => {
    while (next < records.count) {
      const record = next++
      const value = (await get(records.key(record))) as Uint8Array | undefined
      records.check(record, value, true)
      sum = (sum + versionOf(value!)) >>> 0
    }
  }
  await Promise.all(Array.from({ length: readsAtOnce }, reader))
  if (sum !== increments >>> 0)
    throw new Error(`${increments} increments were acknowledged, but the counters add up to ${sum}`)
}
