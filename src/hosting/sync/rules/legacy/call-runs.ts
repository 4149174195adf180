/** The real run of a call, and the further one that its guard may ask for (U17). */
import type { Who } from '../../../../api/types.ts'
import { pause } from '../../../../kv/clocks/pause.ts'
import type { CoreTransaction } from '../../../../kv/database/transaction/transaction.ts'
import type { CallRun } from '../call-run.ts'
import { printOnce } from '../warn-once.ts'
import { guardedCall } from './call-guard.ts'
import { startOfCallSite } from './call-site.ts'
import type { GuardDeps } from './claim-guard.ts'
import type { Lookups } from './lookups.ts'

const furtherRunOf = (what: string): string =>
  `${what} runs once more when it has read a claim that is null or '', and looks that value up. That run throws at the lookup, so its catch and finally blocks run even if the call succeeds. Put outside effects into an action, or switch to strict: true; see docs/reference/older-apps.md#further-runs-of-a-call`

/** @throws As `guardedCall`. */
export function runGuardedCall(deps: GuardDeps, who: Who, call: CallRun): Promise<unknown> {
  const { what, source, tx, dryRun, code, timed } = call
  const runIn = (one: CoreTransaction, caller: Who, lookups: Lookups) => {
    one.defaults.onLookup = ({ name }, lookup) =>
      lookups.check(lookup, name) === undefined ? endOfRun(deps, one) : undefined
    return code(one, caller, startOfCallSite)
  }
  const again = async (caller: Who, lookups: Lookups): Promise<void> => {
    tx.assertOpen()
    // The warning comes first, because an unhandled rejection in the run can end the process.
    printOnce(deps, furtherRunOf(what))
    await dryRun(async other => {
      other.reads.startBeside(tx.reads)
      // It would wait for the locks of the first run.
      other.lockOf = () => undefined
      await runIn(other, caller, lookups).finally(() => other.documentsWritten())
    })
  }
  const first = (caller: Who, lookups: Lookups) => timed(() => runIn(tx, caller, lookups))
  return guardedCall(deps, who, { what, source, code: first, again }).finally(() => {
    // The rule `read` may run next, in the same transaction.
    tx.defaults.onLookup = undefined
  })
}

/**
 * Fails the lookup at which a further run ends. The function may first await its other reads. A
 * rejection before that would be unhandled, which can end the process.
 */
async function endOfRun({ clock }: GuardDeps, { reads }: CoreTransaction): Promise<never> {
  do await pause(clock, 0)
  while (reads.isReading)
  throw new Error('this run only shows the host how the call uses its claims; it ends here, and is discarded')
}
