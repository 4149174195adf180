/** One case of `storage` or `transactions` on one engine, in a new process that takes turns. */
import { answerRequests } from './clusters/node-process.ts'
import { type Span, type Turns, turnsOf } from './measure.ts'
import { type Figures, withProcessorTime } from './paired.ts'
import { buffers, Records } from './records.ts'
import { callersOf, Inserted, type MeasuredCase, workOf } from './storage-cases.ts'
import { openEngine } from './stores/engines.ts'
import type { OpenedFrom, Store } from './stores/store.ts'
import {
  checkSum,
  isTransaction,
  type TransactionCase,
  transactionCases,
  transactionTurns,
} from './transaction-cases.ts'

export type TurnCase = MeasuredCase | TransactionCase | 'get-8x'

interface Opening extends OpenedFrom {
  readonly engine: string
  readonly name: TurnCase
  readonly records: number
  /** The same for all engines. */
  readonly seed: number
  /** It uses `putTogether`. */
  readonly isTogether: boolean
}

export interface CaseRequests {
  open(opening: Opening): Promise<void>
  turn(span: Span): Promise<Figures>
  /** @throws Error if a transaction was lost, or applied twice. */
  close(nothing: null): Promise<void>
}

/** Size of a key and its value. */
const recordBytes = 116
/** The minimum that HarmonyDB accepts. */
const cacheBytesMin = 1024 * 1024

let store: Store
let turns: Turns<Figures>
let check: (() => Promise<void>) | undefined

function turnsFor({ engine, name, seed, isTogether }: Opening, records: Records): Turns<Figures> {
  const stage = { store, records, inserted: new Inserted(records), seed }
  const put = isTogether ? store.putTogether! : store.put
  if (!isTransaction(name)) {
    const plain = name === 'get-8x' ? 'get' : name
    return turnsOf(workOf(plain, stage, put), callersOf(plain))
  }
  if (engine === 'raw') return turnsOf(workOf('put-1', stage, put), transactionCases[name].callers)
  const counting = transactionTurns(name, store, records, seed)
  let increments = 0
  check = () => checkSum(records, store.get, increments)
  return async span => {
    const measured = await counting(span)
    increments += measured.increments
    return measured
  }
}

answerRequests<CaseRequests>({
  async open(opening) {
    const records = new Records(opening.records, buffers)
    // The operating system's page cache is not limited, for any engine.
    const cacheBytes = Math.max(cacheBytesMin, Math.floor((records.count * recordBytes) / 8))
    store = await openEngine(opening.engine, opening.name === 'get-8x' ? { ...opening, cacheBytes } : opening)
    turns = withProcessorTime(turnsFor(opening, records))
  },
  turn: span => turns(span),
  async close() {
    await check?.()
    await store.close()
  },
})
