/** The functions for rules in pages, which may share a file of rules with their host. */
import { HarmonyError } from '../../../src/base/errors.ts'
import type { RulesResult, RulesTest } from '../../../src/sync/rules/explain.ts'
import type { Rules } from '../../../src/sync/rules/rules.ts'
import type { DefineRules } from '../../../src/sync/rules/typed-rules.ts'

/** Types the rules of an app for its guests. The host that loads them checks them. */
export const defineRules: DefineRules = rules => rules as never

// With `moduleResolution: "Bundler"`, the compiler takes these declarations for tests in Node, too.
/** Tries out the rules on a database in memory. Only in Node.js: a page gets `VALIDATION`. */
export const testRules: (rules: Rules, test: RulesTest) => Promise<RulesResult> = () =>
  Promise.reject(new HarmonyError('VALIDATION', 'testRules runs only in Node.js; move this test out of the browser'))
