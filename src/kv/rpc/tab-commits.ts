/**
 * Helps a tab to repeat the committing calls that have no session and serial number, such as a
 * commit across spaces, after the tab that ran the peer has ended. Those with an idempotency key or
 * a transaction id can be repeated, and their first result can be looked up.
 */

import { HarmonyError } from '../../base/errors.ts'
import { hasChanges } from '../../engine/raft-group/additions/addition.ts'
import { commitLookup } from '../ports/commit-lookup.ts'
import type { Args } from '../ports/methods.ts'
import type { Connection, SpaceName } from './client.ts'
import type { TabCall } from './tab-call.ts'

/** Whether an idempotency key or an id keeps the call from taking effect twice. */
export function hasKey({ method, args }: TabCall): boolean {
  if (method === 'commitAcross') {
    const [{ idempotencyKey, awaitsDecision }] = args as Args<'commitAcross'>
    // That caller repeats the commit itself, because it may be too old for its key (STAY6).
    return idempotencyKey !== undefined && awaitsDecision !== true
  }
  return method === 'prepare' && (args as Args<'prepare'>)[1].id !== undefined
}

/** The spaces whose data the call changes, as far as the tab knows. */
export function changedBy({ method, args, space }: TabCall): readonly SpaceName[] {
  if (method === 'dropSpace') return [args[0] as Uint8Array]
  if (method !== 'commitAcross') return method === 'decide' ? [space] : []
  const [{ home, others }] = args as Args<'commitAcross'>
  return [home, ...others].filter(hasChanges).map(part => part.space)
}

/** Finds the result of a call by its key or id. Rejects if the call has not taken effect so far. */
export async function findCommit({ method, args, space, leftMs }: TabCall, connection: Connection): Promise<unknown> {
  if (method === 'prepare') {
    const [, { id, holdMs }] = args as Args<'prepare'>
    const prepared = await connection.ask(space, 'prepared', leftMs)
    if (prepared.some(one => one.id === id && one.holdMs === holdMs)) return { id }
    throw new HarmonyError('ABSENT', 'the transaction is not prepared')
  }
  const [{ home, others, idempotencyKey }] = args as Args<'commitAcross'>
  return connection.ask(home.space, 'write', commitLookup([home, ...others], idempotencyKey, leftMs))
}
