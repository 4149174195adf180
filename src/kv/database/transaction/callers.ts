/**
 * The user for whom a transaction runs, as `tx.who` shows it. A host sets it for a user's call.
 * Most transactions are a peer's own, and get the default without storing anything.
 */
import type { Transaction, Who } from '../../../api/types.ts'

const member: Who = Object.freeze({ id: 'member', claims: Object.freeze({}) })
const callers = new WeakMap<object, Who>()

export const callerOf = (tx: object): Who => callers.get(tx) ?? member

/** Makes `who` the caller, unless it is undefined. Returns the transaction. */
export function calledBy(tx: Transaction, who: Who | undefined): Transaction {
  if (who !== undefined) callers.set(tx, who)
  return tx
}
