/**
 * A *total* is a stored count or sum for each group of documents, such as the tickets of each
 * event, and may have a `min` and a `max`. This file decides which bounds a write has to keep, if
 * the app and the catalog have different ones.
 */

import { bigintBitsMax, type Integer } from '../../../engine/raft-group/additions/addition.ts'

/** A total as an app declares it. `by` and `sum` identify it. */
export interface DeclaredTotal {
  /** For errors. */
  readonly name: string
  readonly by: readonly string[]
  /** The field to sum. Undefined: the total counts documents. */
  readonly sum: string | undefined
  readonly min: Integer | undefined
  readonly max: Integer | undefined
}

export const isSameTotal = (a: DeclaredTotal, b: DeclaredTotal): boolean =>
  a.sum === b.sum && a.by.length === b.by.length && a.by.every((column, i) => column === b.by[i])

/** Whether a value can be a bound, or the amount of a document. */
export const isInteger = (value: unknown): value is Integer =>
  typeof value === 'bigint' ? BigInt.asIntN(bigintBitsMax, value) === value : Number.isSafeInteger(value)

export const isBounded = ({ min, max }: DeclaredTotal): boolean => min !== undefined || max !== undefined

/** Joins two declarations: the tighter bounds, under the name of the first one that has any. */
const narrowed = (a: DeclaredTotal, b: DeclaredTotal): DeclaredTotal => ({
  name: isBounded(a) || !isBounded(b) ? a.name : b.name,
  by: a.by,
  sum: a.sum,
  min: a.min === undefined || (b.min !== undefined && b.min > a.min) ? b.min : a.min,
  max: a.max === undefined || (b.max !== undefined && b.max < a.max) ? b.max : a.max,
})

/** Joins all declarations of one total. Undefined: there is none. */
export function combined(
  declared: readonly DeclaredTotal[] | undefined,
  total: DeclaredTotal,
): DeclaredTotal | undefined {
  const same = declared?.filter(one => isSameTotal(one, total)) ?? []
  return same.length === 0 ? undefined : same.reduce(narrowed)
}

/** Each total once, as the catalog is to have it. */
export const distinctTotals = (declared: readonly DeclaredTotal[] = []): readonly DeclaredTotal[] =>
  declared
    .filter((one, i) => declared.findIndex(other => isSameTotal(one, other)) === i)
    .map(one => combined(declared, one)!)

/**
 * SUM5  A writer keeps the bounds that it declares, and those in the catalog. Each app stores its
 *       own there once. Until it has, they replace those that it finds.
 */
export function inForce(
  declared: readonly DeclaredTotal[] | undefined,
  stored: DeclaredTotal,
  hasAnnounced: boolean,
): DeclaredTotal {
  const own = combined(declared, stored)
  return own === undefined ? stored : hasAnnounced ? narrowed(own, stored) : own
}
