/**
 * Puts an owner's rules in force before its first write. Until then, other owners serve guests by
 * the former rules, or by the built-in ones, which let a reader see everything. So the first secret
 * that a new release of an app writes would reach the readers from whom its rules hide it.
 *
 * GRANT11 The writes of an owner with newer rules than its room wait until those are in force. Each
 *         keeps its own time limit (BLOB3). So does an import.
 */
import { isHarmonyError } from '../../base/errors.ts'
import { pause } from '../../kv/clocks/pause.ts'
import { changeRow } from '../../kv/database/cluster/guest-access.ts'
import { outgoingOf } from '../../kv/database/writes/outgoing.ts'
import { readOptions } from '../../kv/options/options.ts'
import { EntryReader } from '../../kv/ports/entries.ts'
import type { Data } from '../../kv/ports/ports.ts'
import { nextRow } from '../../kv/rows/own-row.ts'
import { type RulesInForce, rulesRow } from '../sync/server/guest-rows.ts'

const retryMs = 250

/**
 * Resolves when the writes may go on. Never rejects.
 * @param database The core through which the app writes.
 */
export function putRulesFirst(core: Data, database: Data, own: RulesInForce): Promise<void> {
  const done = putInForce(core, own).catch(() => {})
  outgoingOf(database).hold('rules', done)
  return done
}

/** Rejects with an error that would also fail the app's writes, such as NOT_MEMBER or CLOSED. */
async function putInForce(core: Data, own: RulesInForce): Promise<void> {
  const isOlder = (row: unknown): boolean => ((row as RulesInForce | undefined)?.version ?? 0) < own.version
  for (;;) {
    try {
      // Versions only rise, so the copy on this device can prove that there is nothing to do.
      const stored = await core.getMany([rulesRow], readOptions({ consistency: 'local' }))
      if (!isOlder(nextRow(new EntryReader(stored)).value)) return
      return await changeRow(core, rulesRow, [], ([row]) => (isOlder(row) ? { ...(row as object), ...own } : undefined))
    } catch (error) {
      if (!isHarmonyError(error) || !(error.retryable || error.maybeCommitted)) throw error
      await pause(core.clock, retryMs)
    }
  }
}
