/** The cases of the suite `replication`. */
import type { Work } from './measure.ts'
import type { Records } from './records.ts'
import { Inserted, workOf } from './storage-cases.ts'
import type { Store, Transact } from './stores/store.ts'

/** Number of callers for each case, in the order in which they run. */
export const loads = {
  'get-local-1': 1,
  'get-local-64': 64,
  'get-1': 1,
  'get-64': 64,
  'put-1': 1,
  'put-16': 16,
  'put-64': 64,
  'add-64': 64,
  'put-256': 256,
} as const
export type LoadName = keyof typeof loads

export const failovers = ['failover-kill', 'failover-close', 'failover-leave'] as const
export type FailoverName = (typeof failovers)[number]

export const replicationCaseNames: readonly string[] = [...Object.keys(loads), ...failovers]

/** A replicated store as one of its clients sees it. */
export interface ReplicatedStore extends Pick<Store, 'put' | 'get' | 'batch' | 'close' | 'lockWaits'> {
  /** May return stale data. */
  getLocal: Store['get']
  /** Adds to one key, within a bound, and returns the sum. Only for HarmonyDB. */
  add?(): Promise<{ readonly value?: number }>
  /** Transactions with the options of this engine (`transactionPolicies`). */
  transactAs(engine: string): Transact<Buffer>
}

export function loadWork(name: LoadName, store: ReplicatedStore, records: Records, seed: number): Work {
  if (name === 'add-64') return additions(store)
  const whole: Store = {
    ...store,
    get: name.startsWith('get-local') ? store.getLocal : store.get,
    scan: notMeasured,
    row: notMeasured,
  }
  const stage = { store: whole, records, inserted: new Inserted(records), seed }
  return workOf(name.startsWith('get') ? 'get' : 'put-64', stage, whole.put)
}

function additions(store: ReplicatedStore): Work {
  const lately = new Float64Array(4096)
  return {
    operate: () => store.add!(),
    check(_, result) {
      const { value: sum } = result as { readonly value?: number }
      if (sum === undefined || lately[sum % lately.length] === sum)
        throw new Error(`the sum ${sum} is missing or not new`)
      lately[sum % lately.length] = sum
    },
  }
}

function notMeasured(): never {
  throw new Error('this suite has no scans')
}
