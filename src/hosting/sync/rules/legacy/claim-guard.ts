/**
 * A query drops an `undefined` condition. So `where: { email: who.claims.email }` would find every
 * user for a visitor without that claim. A claim that is `null` or `''` would find the documents
 * with that value.
 *
 * U17  An `undefined` condition is in doubt if a rule has read a claim that the user lacks, or has
 *      listed the claims. The rule then grants only what it also grants if that condition matches
 *      nothing (`undefined-conditions.ts`). A call has optional arguments, so it fails only if the
 *      condition has the claim's name. Any other `undefined` may be a switch, and gets a warning.
 *      A run fails if it passes an empty claim to a lookup or a scope, except beside the user's id
 *      (`empty-claims.ts`). A call never runs with a claim that its caller does not have.
 *
 * This file has what the guards of rules and calls share.
 */

import type { Definition } from '../../../../app/collections/schema/definitions.ts'
import { isPermanentDamage } from '../../../../base/permanent-damage.ts'
import { ForGuest, isTransient } from '../../protocol/errors.ts'
import type { RulesDeps } from '../rules.ts'
import { warnOnce } from '../warn-once.ts'
import type { Suspicion } from './empty-claims.ts'

export interface GuardDeps extends RulesDeps {
  readonly documents?: { readonly definitions: readonly Definition[] } | undefined
}

/** True if the error says nothing about the app's code, such as a timeout. */
export const isUndecided = (error: unknown): boolean =>
  error instanceof ForGuest || isTransient(error) || isPermanentDamage(error)

/** Runs the app's code, and then `check` unless the code was too slow. Its error comes first. */
export async function checkedAfter<T>(run: () => Promise<T>, check: () => Promise<void> | undefined): Promise<T> {
  let result: T
  try {
    result = await run()
  } catch (error) {
    if (!(error instanceof ForGuest)) await check()
    throw error
  }
  // Most runs need no check, and the writes of one document wait for each other's rules.
  const checking = check()
  if (checking !== undefined) await checking
  return result
}

/** Makes a further run of the app's code. True if that returns in time. */
export type FurtherRun = (code: () => Promise<unknown>) => Promise<boolean>

/** The further runs share twice `ruleMs`, so that the first of them fits if the real one has. */
export async function withFurtherRuns(deps: RulesDeps, work: (run: FurtherRun) => Promise<void>): Promise<void> {
  let isLate = false
  let cancel = (): void => {}
  const late = new Promise<false>(resolve => {
    cancel = deps.clock.after(2 * deps.limits.ruleMs, () => {
      isLate = true
      resolve(false)
    })
  })
  const hasReturned: FurtherRun = code =>
    code().then(
      () => true,
      error => (isUndecided(error) ? Promise.reject(error) : false),
    )
  await work(async code => !isLate && Promise.race([hasReturned(code), late])).finally(cancel)
}

const leaveOut = 'leave out a condition that is not needed, as in { ...(id === undefined ? {} : { id }) }'

/** Only the operator sees this error. */
export const undefinedCondition = (cause: string, options?: ErrorOptions): TypeError =>
  new TypeError(`${cause}, so the lookup would find other users' data; check the claim first, and ${leaveOut}`, options)

/** @param what Names the function. */
export const warnOfUndefined = (deps: RulesDeps, what: string, cause: string): void =>
  warnOfLookup(deps, what, cause, `Check the value first, and ${leaveOut}.`)

/** The condition may be a switch, and then the operator must learn why the rule refuses. */
export function warnOfRefusal(deps: RulesDeps, what: string, cause: string): void {
  const advice = `That condition has matched nothing. Check the claim first, and ${leaveOut}.`
  warnOnce(deps, `${what} has refused a user while ${cause}. ${advice}`, what + advice)
}

/** @throws TypeError if the suspicion is sure, which only the operator sees. */
export function actOn(deps: RulesDeps, what: string, { cause, literal, isSure }: Suspicion): void {
  const ifMeant = `If you mean those documents, write ?? ${literal} behind the claim, and let each schema of the claims accept undefined for it`
  if (isSure)
    throw new TypeError(`${cause}, so the lookup would find other users' data; check the claim first. ${ifMeant}`)
  const advice = `The host cannot tell whether that value is the claim. If it is, check the claim first. ${ifMeant}.`
  warnOfLookup(deps, what, cause, advice)
}

function warnOfLookup(deps: RulesDeps, what: string, cause: string, advice: string): void {
  const text = `${what} looks something up while ${cause}, which may find more than you mean. ${advice}`
  warnOnce(deps, text, what + advice)
}
