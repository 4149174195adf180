/** The guests that this peer serves, for `db.cluster.guests()`. */

import type { ConnectedGuest } from '../../../api/types.ts'
import type { Backend } from '../../ports/ports.ts'

export function guestsOf(core: Backend): ConnectedGuest[] {
  const found = new Map<string, ConnectedGuest>()
  for (const { id, claims } of core.context.guests?.() ?? [])
    found.set(id, { id, claims, connections: (found.get(id)?.connections ?? 0) + 1 })
  return [...found.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}
