/**
 * Tells a room that was deleted or restored from one that the host has lost, because its directory
 * was put back or emptied. A member keeps the position in the registry at which its room had its
 * row.
 *
 *   registration   8 digits of the registry's cluster id, the epoch and the version, with spaces
 */

import { latestVersion } from '../core/latest-version.ts'
import { epochAt } from '../shard/state-machine/epochs.ts'
import { parseVersion } from '../shard/versioned.ts'
import type { Registration } from '../sync/server/way-in.ts'
import { restoredKey } from './backup/registry-rows.ts'
import type { RoomRow } from './ports.ts'
import type { Registry } from './registry.ts'

export function registrationOf(registry: Registry, room: Pick<RoomRow, 'id' | 'name'>): Registration {
  const { core } = registry
  const cluster = (): string => core.timeline().slice(0, 8)
  const epochIdAt = (version: number): string => epochAt(core.epochs(), version)?.id ?? ''
  return {
    async text() {
      const row = await registry.find(room, { consistency: 'local' })
      const version = row && parseVersion(row.version)
      return version === undefined ? undefined : `${cluster()} ${epochIdAt(version)} ${version}`
    },
    async isLost(text) {
      const [of, epoch, version] = text.split(' ')
      // A new registry comes from a whole restore, or from a start on an empty directory.
      if (of !== cluster()) return (await registry.db.get(restoredKey)) === undefined
      if (Number(version) > (await latestVersion(core))) return true
      const own = epochIdAt(Number(version))
      return own !== '' && epoch !== '' && own !== epoch
    },
  }
}
