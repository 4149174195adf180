/** `defineRules` for pages, which may share a file of rules with their host. */
import type { CollectionDefinitions, NoNames } from '../../../src/api/types.ts'
import type { DefinedRules, TypedRules } from '../../../src/sync/rules/rules.ts'

/** Types the rules of an app for its guests. The host that loads them checks them. */
export const defineRules = <const C extends CollectionDefinitions = NoNames, M = NoNames, F extends object = NoNames>(
  rules: TypedRules<C, M, F>,
): DefinedRules<C, F> => rules as unknown as DefinedRules<C, F>
