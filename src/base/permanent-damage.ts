/**
 * Tells damage that stays from damage that other peers repair. Both are CORRUPT on the peer that
 * finds them, but its guests should retry after the second.
 */
import type { HarmonyError } from './errors.ts'

const permanent = /* @__PURE__ */ new WeakSet<Error>()
const causesMax = 8

export const markPermanent = (error: HarmonyError): void => void permanent.add(error)

export function isPermanentDamage(error: unknown, depth = 0): boolean {
  if (!(error instanceof Error) || depth > causesMax) return false
  return permanent.has(error) || isPermanentDamage(error.cause, depth + 1)
}
