/**
 * Decides which guests are blocked (`Cluster.revoke`). A block is a row with a time, and refuses
 * the guest's tokens that were issued before it. But the two times come from different clocks. So:
 *
 * - A block that is newer than a connection holds for it, whatever the times say. The host then
 *   raises the row's time above that of the connection's token, so that the guest cannot come back
 *   with it.
 * - Before a host admits a token from the future, it records how far the clock of that login is
 *   ahead. `revoke` adds this lead to its own time.
 */

import { type ClockLead, changeRow, leadRow, valuesOfRows } from '../../../kv/database/cluster/guest-access.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { blockedRow } from '../../../kv/rows/blocked-guests.ts'
import type { LinkHolder } from './way-in.ts'

export interface Admitted {
  readonly id: string
  /** When its token was issued, in ms since 1970. 0 for visitors without one. */
  readonly issuedMs: number
  /** The time in its row when it was admitted, or 0. Undefined while that is being read. */
  readonly blockedMs?: number | undefined
  readonly link?: LinkHolder | undefined
}

/** A smaller lead replaces a greater one after this time, because clocks get corrected. */
const leadRenewedMs = 60 * 60_000

/** @param value The time in the guest's block row; undefined if there is none. */
export const isBlockedBy = (value: unknown, { issuedMs, blockedMs = issuedMs }: Admitted): boolean =>
  typeof value === 'number' && value > Math.min(issuedMs, blockedMs)

/** A visitor also depends on the block row of its link. For others, this is their own row. */
export const linkBlockRow = ({ id, link }: Admitted): Uint8Array => blockedRow(link?.id ?? id)

export const hasLinkEnded = (value: unknown, { link }: Admitted): boolean =>
  link !== undefined && typeof value === 'number' && value > link.since

/** Returns the guest as it is admitted now. Undefined if it is blocked. */
export async function admission(core: Data, guest: Admitted): Promise<Admitted | undefined> {
  const atMs = core.clock.wall()
  if (guest.issuedMs > atMs && guest.link === undefined) {
    const own: ClockLead = { leadMs: Math.floor(guest.issuedMs - atMs) + 1, atMs }
    await changeRow(core, leadRow(guest.id), [], ([value]) => {
      const known = value as ClockLead | undefined
      return known === undefined || known.leadMs < own.leadMs || atMs - known.atMs > leadRenewedMs ? own : undefined
    })
  }
  const [value, ofLink] = await valuesOfRows(core, [blockedRow(guest.id), linkBlockRow(guest)])
  if (hasLinkEnded(ofLink, guest)) return undefined
  return isBlockedBy(value, guest) ? undefined : { ...guest, blockedMs: typeof value === 'number' ? value : 0 }
}

/** Returns those of the guests that are blocked now. */
export async function blockedOf<G extends Admitted>(core: Data, guests: readonly G[]): Promise<G[]> {
  if (guests.length === 0) return []
  const rows = guests.flatMap(guest => [blockedRow(guest.id), linkBlockRow(guest)])
  const values = await valuesOfRows(core, rows)
  return guests.filter((guest, i) => isBlockedBy(values[2 * i], guest) || hasLinkEnded(values[2 * i + 1], guest))
}

/** Makes sure that the row of a blocked guest refuses the token with which it is connected. */
export function blockToken(core: Data, { id, issuedMs }: Admitted): Promise<void> {
  return changeRow(core, blockedRow(id), [], ([value]) =>
    typeof value === 'number' && value <= issuedMs ? Math.floor(issuedMs) + 1 : undefined,
  )
}
