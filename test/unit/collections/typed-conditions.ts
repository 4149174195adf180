/**
 * The undefined conditions that the compiler finds only with `exactOptionalPropertyTypes`. Never
 * runs.
 */
import type { App } from './typed-queries.ts'

export function undefinedConditions(db: App, from: Date | undefined, text: string | undefined): void {
  const list = db.collections.cards
  // @ts-expect-error a bound needs a value
  list.live({ index: 'byDue', eq: ['b'], gt: from })
  // @ts-expect-error so does one on the ids
  list.live({ startsWith: text })
  // @ts-expect-error so does a condition
  list.live({ where: { title: text } })
  // @ts-expect-error also on an optional field
  list.live({ where: { due: from } })
  // @ts-expect-error also on a field of any type
  list.live({ where: { extra: text } })
  // @ts-expect-error so does an operator
  list.live({ where: { due: { lt: from } } })
  // @ts-expect-error so does where
  list.live({ where: undefined })
}
