/** How a host runs the code of an app's rules. It chooses one policy, at its start. */
import type { Who } from '../../api/types.ts'
import type { CallRun } from './call-run.ts'
import { runGuardedCall } from './legacy/call-runs.ts'
import { warnIfFlat } from './legacy/flat-prefixes.ts'
import { runGuardedRule } from './legacy/rule-runs.ts'
import { tellsOfSystem } from './legacy/system-errors.ts'
import type { RuleReader, RuleRun } from './rule-reader.ts'
import type { Rules, RulesHost } from './rules.ts'

export interface Policy {
  /** @throws What the rule throws, TypeError for a lookup, and ForGuest if the rule is slow. */
  runRule<R extends RuleReader>(host: RulesHost, who: Who, reader: R, rule: RuleRun<R>): Promise<unknown>
  /** @throws What the call throws, and TypeError for a lookup, even if the call has caught that. */
  runCall(host: RulesHost, who: Who, call: CallRun): Promise<unknown>
  /** Sees the list that `read` has returned. True if no later list needs this check. */
  checkPrefixes(host: RulesHost, who: Who, given: readonly unknown[]): boolean
  /** Whether a test fails for this error of the app's code. Others may be meant. */
  isBug(error: unknown, message: string): boolean
  /** Whether the caller may read `reason`, the message of what its call has thrown. */
  isForCaller(error: unknown, reason: string): boolean
}

const legacy: Policy = {
  runRule: runGuardedRule,
  runCall: runGuardedCall,
  checkPrefixes: warnIfFlat,
  isBug: tellsOfSystem,
  isForCaller: (error, reason) => !tellsOfSystem(error, reason),
}

export const policyOf = (_: Rules): Policy => legacy
