/** The work of the suite `ways`, and the calls in which each way does it. Also runs in a page. */
import type { Database, Key, Transaction } from '../../../src/api/types.ts'
import type { collection } from '../../../src/app/collections/define.ts'
import { type Turns, turnsOf } from '../measure.ts'
import type { Figures } from '../paired.ts'
import { picks, randomOf, uniform } from '../records.ts'

export const wayCaseNames: readonly string[] = [
  ...['put-1', 'put-64', 'increment-1', 'increment-64', 'increment-64-hot', 'transfer-64', 'transfer-64-hot'],
  ...['put-64-tuple', 'transfer-64-hot-tuple', 'put-64-10kb', 'increment-64-hot-10kb'],
  ...['put-1-200kb', 'increment-64-hot-200kb'],
]

export interface Counter {
  readonly count: number
  readonly text: string
}

/** Adds to the counter with this key. */
export type Step = readonly [key: Key, amount: number]

export interface Way {
  put(key: Key, counter: Counter): Promise<unknown>
  get(key: Key): Promise<Counter | undefined>
  /** In one transaction. */
  change(steps: readonly Step[]): Promise<unknown>
}

let runs = 0

export async function changeKeys(tx: Pick<Transaction, 'get' | 'put'>, steps: readonly Step[]): Promise<void> {
  runs++
  for (const [key, amount] of steps) {
    const { count, text } = (await tx.get<Counter>(key))!
    tx.put(key, { count: count + amount, text })
  }
}

/** A schema that costs nothing, so that the figures are HarmonyDB's. */
export const unchecked = <T>() => ({
  '~standard': {
    version: 1 as const,
    vendor: 'bench',
    validate: (value: unknown) => ({ value: value as T }),
    types: undefined as { input: T; output: T } | undefined,
  },
})

/** @param define The function `collection` of the build. */
export const collectionsOf = (define: typeof collection) => ({
  counters: define({ key: 'id', schema: unchecked<Counter & { id: string }>() }),
})

export const byKeys = (db: Pick<Database, 'get' | 'put' | 'transaction'>): Way => ({
  put: (key, counter) => db.put(key, counter),
  get: key => db.get<Counter>(key),
  change: steps => db.transaction(tx => changeKeys(tx, steps)),
})

/** @param isDirect An increment is `db.collections.….update` with a function. */
export function byDocuments(db: Database<ReturnType<typeof collectionsOf>>, isDirect: boolean): Way {
  const { counters } = db.collections
  const inTransaction = (steps: readonly Step[]): Promise<void> =>
    db.transaction(async tx => {
      runs++
      for (const [key, amount] of steps) {
        const { count } = (await tx.collections.counters.get(`${key}`))!
        await tx.collections.counters.update(`${key}`, { count: count + amount })
      }
    })
  const update = ([key, amount]: Step): Promise<unknown> =>
    counters.update(`${key}`, old => {
      runs++
      return { ...old, count: old.count + amount }
    })
  return {
    put: (key, counter) => counters.put({ id: `${key}`, ...counter }),
    get: key => counters.get(`${key}`),
    change: steps => (isDirect && steps.length === 1 ? update(steps[0]!) : inTransaction(steps)),
  }
}

export interface WayCase {
  readonly turns: Turns<Figures>
  /** @throws Error if a change was lost, or applied twice. */
  check(): Promise<void>
}

const hotCounters = 16
const caseBytesMax = 10_000_000

/** Stores the counters of a case. */
export async function prepareCase(way: Way, name: string, records: number): Promise<WayCase> {
  const [kind, callers, ...traits] = name.split('-')
  const bytes = 1000 * Number(/(\d+)kb/.exec(name)?.[1] ?? 0.1)
  const count = traits.includes('hot') ? hotCounters : Math.min(records, caseBytesMax / bytes)
  const keys = Array.from(
    { length: count },
    (_, i): Key => (traits.includes('tuple') ? [name, 'eu', i] : `${name} ${i}`),
  )
  const random = randomOf(1)
  // It compresses to about half.
  const text = Array.from({ length: bytes / 4 }, () =>
    (random() % 36 ** 2).toString(36).padStart(2, '0').repeat(2),
  ).join('')
  const forAll = async <T>(call: (key: Key) => Promise<T>): Promise<T[]> => {
    const results: T[] = []
    for (let from = 0; from < count; from += 64)
      results.push(...(await Promise.all(keys.slice(from, from + 64).map(call))))
    return results
  }
  await forAll(key => way.put(key, { count: 0, text }))

  const [first, distance] = [picks(uniform(random, count)), picks(uniform(random, count - 1))]
  let increments = 0
  const operate = (n: number): Promise<unknown> => {
    const key = keys[first(n)]!
    if (kind === 'put') return way.put(key, { count: 0, text })
    if (kind === 'transfer')
      return way.change([
        [key, -1],
        [keys[(first(n) + 1 + distance(n)) % count]!, 1],
      ])
    increments++
    return way.change([[key, 1]])
  }
  const turns = turnsOf({ operate, check() {} }, Number(callers))
  return {
    async turns(span) {
      const before = runs
      const measured = await turns(span)
      return kind === 'put' ? measured : { ...measured, retriesPerOp: (runs - before) / measured.ops - 1 }
    },
    async check() {
      const sum = (await forAll(key => way.get(key))).reduce((total, counter) => total + counter!.count, 0)
      if (sum !== increments) throw new Error(`${increments} increments were made, but the counters add up to ${sum}`)
    },
  }
}
