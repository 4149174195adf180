/**
 * Prints each warning about the collections of an app's rules only once. Every room of a host makes
 * its own definitions of them, but all rooms share the rules object.
 */
import type { Rules } from './rules.ts'

type Print = (warning: string) => void

const printed = new WeakMap<Rules, Set<string>>()

export const printOnceFor =
  (rules: Rules, print: Print | undefined): Print =>
  warning => {
    const warnings = printed.get(rules) ?? new Set()
    if (!warnings.has(warning)) print?.(warning)
    printed.set(rules, warnings.add(warning))
  }
