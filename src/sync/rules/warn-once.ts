/** Warns the operator once about a function of the rules. All rooms of a host share its rules. */
import type { RulesHost } from './rules.ts'

const warned = new WeakMap<object, Set<string>>()

/** @param topic Of several warnings with the same topic, only the first is reported. */
export function warnOnce({ rules, report }: RulesHost, text: string, topic = text): void {
  const topics = warned.get(rules) ?? new Set()
  if (topics.has(topic)) return
  warned.set(rules, topics.add(topic))
  report(new Error(`WARNING: ${text}`))
}
