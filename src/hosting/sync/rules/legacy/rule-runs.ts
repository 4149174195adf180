/** The runs of a rule for one verdict, each with its reader (U17). */
import type { Who } from '../../../../api/types.ts'
import { isArray } from '../../../../kv/options/options.ts'
import type { RuleKind, RuleReader, RuleRun } from '../rule-reader.ts'
import { startOfCallSite } from './call-site.ts'
import type { GuardDeps } from './claim-guard.ts'
import { guardedRule, type RuleCode } from './rule-guard.ts'
import { type Grants, inEachReading } from './undefined-conditions.ts'

const grantsOf: Readonly<Record<RuleKind, Grants>> = {
  access: result => (result === 'member' ? ['guest', 'member'] : result === 'guest' ? ['guest'] : []),
  read: result => (isArray(result) ? result : [result]),
  presence: result => (result === false ? [] : [result]),
  write: result => (result === true ? [true] : []),
}

/** @throws What the rule throws, TypeError for U17, and ForGuest if it is slow. */
export function runGuardedRule<R extends RuleReader>(
  deps: GuardDeps,
  who: Who,
  first: R,
  { kind, name, source, code }: RuleRun<R>,
): Promise<unknown> {
  const what = `the rule "${name}"`
  const codeWith =
    (readerOf: () => RuleReader): RuleCode =>
    (user, lookups, clonesChange) => {
      const reader = readerOf()
      reader.guard = lookups
      const result = startOfCallSite(() => code(user, reader as R, clonesChange))
      if (kind !== 'read') return result
      return result.then(given => {
        lookups.checkScopes(given)
        return given
      })
    }
  const again = codeWith(() => first.another())
  return inEachReading(deps, what, grantsOf[kind], reading => {
    const reader = reading.dropped.length === 0 ? first : first.another()
    const result = guardedRule(deps, who, { what, source, reading, code: codeWith(() => reader), again })
    return reader === first ? result : result.finally(() => first.adopt(reader))
  })
}
