/** The functions for rules in pages, which may share a file of rules with their host. */
import { HarmonyError } from '../../../src/base/errors.ts'
import type { RulesResult, RulesTest } from '../../../src/hosting/sync/rules/explain.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { DefineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'

/**
 * Defines the permissions and server functions of your app, with types. {@link Rules} lists what
 * you can pass. In Node they are checked immediately; in a page, the host that loads them checks
 * them.
 * @example
 * ```ts
 * import { defineRules } from 'harmonydb'
 *
 * export default defineRules({
 *   version: 1,
 *   strict: true,
 *   access: 'guest',
 *   read: who => [['note', who.id]],
 *   write: {
 *     ownNotes: { prefix: ['note'], allow: (who, { key }) => key[1] === who.id },
 *   },
 * })
 * ```
 */
export const defineRules: DefineRules = rules => rules as never

// With `moduleResolution: "Bundler"`, the compiler takes these declarations for tests in Node, too.
/**
 * Tells whether your rules would allow a write of keys, on a database in memory. It works only in
 * Node: a page gets `VALIDATION`. For documents and calls, use `testHost`.
 */
export const testRules: (rules: Rules, test: RulesTest) => Promise<RulesResult> = () =>
  Promise.reject(new HarmonyError('VALIDATION', 'testRules runs only in Node.js; move this test out of the browser'))
