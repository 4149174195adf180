/**
 * Judges what a merge has left out of a full room. It has to wait for space, unless a draft that
 * would free some waits behind it. What becomes of that draft later does not matter.
 */
import type { Allowance } from './allowance.ts'
import type { History } from './history.ts'

/** Whether a merge of the device has held up a deletion in that time. */
export const mayGiveWay = ({ heldDeletions }: History, device: string, fromMs: number, untilMs: number): boolean =>
  heldDeletions.some(one => one.device === device && fromMs <= one.atMs && one.atMs <= untilMs)

/** Whether the newcomer's merge may have left out its own entry with this id by then. */
export function isLeftOut(history: History, allowance: Allowance, id: string, atMs: number): boolean {
  const { device, fromMs, conflicts } = history.newcomer!
  const conflict = conflicts.find(({ entry }) => entry.id === id && entry.author === 'newcomer')
  if (conflict === undefined || !mayGiveWay(history, device, fromMs, atMs)) return false
  return allowance.allows('full room', conflict.code)
}
