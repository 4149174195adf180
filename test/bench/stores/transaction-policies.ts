/**
 * The transaction options with which HarmonyDB is measured. The suite `transactions` treats each as
 * an engine.
 */
import type { TransactionOptions } from '../../../src/api/types.ts'

const locking = 'pessimistic'

export const transactionPolicies: Readonly<Record<string, TransactionOptions>> = {
  harmonydb: {},
  'harmonydb-pessimistic': { locking },
  'harmonydb-wound-wait': { locking, deadlocks: 'wound-wait' },
  'harmonydb-wait-die': { locking, deadlocks: 'wait-die' },
}
