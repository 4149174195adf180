/** How a host runs the code of an app's rules. It chooses one policy, at its start. */
import type { Who } from '../../api/types.ts'
import type { CallRun } from './call-run.ts'
import { runGuardedCall } from './legacy/call-runs.ts'
import { warnIfFlat } from './legacy/flat-prefixes.ts'
import { runGuardedRule } from './legacy/rule-runs.ts'
import { tellsOfSystem } from './legacy/system-errors.ts'
import { GuessingJudge } from './legacy/write-judge.ts'
import type { RuleReader, RuleRun } from './rule-reader.ts'
import type { RuledWrite, WriteJudge } from './ruled-write.ts'
import type { Rules, RulesHost } from './rules.ts'
import { StrictJudge } from './strict/write-judge.ts'

export interface Policy {
  /** @throws What the rule throws, TypeError for a lookup, and ForGuest if the rule is slow. */
  runRule<R extends RuleReader>(host: RulesHost, who: Who, reader: R, rule: RuleRun<R>): Promise<unknown>
  /** Says what the write rules of one attempt get, and when they run again. */
  judgeWrite(write: RuledWrite): WriteJudge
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
  judgeWrite: write => new GuessingJudge(write),
  runCall: runGuardedCall,
  checkPrefixes: warnIfFlat,
  isBug: tellsOfSystem,
  isForCaller: (error, reason) => !tellsOfSystem(error, reason),
}

const strict: Policy = { ...legacy, judgeWrite: write => new StrictJudge(write, strict.runRule) }

export const policyOf = (rules: Rules): Policy => (rules.strict === true ? strict : legacy)
