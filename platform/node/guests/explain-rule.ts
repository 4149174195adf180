/** Explains how the rules decide about one operation in the present state of a database. */

import { explainWrite, type Verdict } from '../../../src/hosting/sync/server/guest-host.ts'
import type { Database, Op, Rules, Who } from '../../../src/index.ts'
import { nodeClock } from '../host.ts'

/** @param report Receives what the rule throws. */
export async function explainRule(
  rules: Rules,
  who: Who,
  op: Op,
  state: Database,
  report: (error: unknown) => void,
): Promise<Verdict> {
  const verdicts = await explainWrite({ rules, who, write: [op], state, clock: nodeClock, report })
  return verdicts[0]!
}
