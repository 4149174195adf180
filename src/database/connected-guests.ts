/** The guests that this peer serves, for `db.cluster.guests()`. */

import type { ConnectedGuest, Who } from '../api/types.ts'
import type { Data, DatabaseCore } from '../core/ports.ts'

const hosts = new WeakMap<DatabaseCore | Data, () => readonly Who[]>()

/** The host of guests on this peer lists its guests, once for each connection. */
export function rememberHost(core: Data, connected: () => readonly Who[]): void {
  hosts.set(core, connected)
}

export function guestsOf(core: DatabaseCore): ConnectedGuest[] {
  const found = new Map<string, ConnectedGuest>()
  for (const { id, claims } of hosts.get(core)?.() ?? [])
    found.set(id, { id, claims, connections: (found.get(id)?.connections ?? 0) + 1 })
  return [...found.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
}
