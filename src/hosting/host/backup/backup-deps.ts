/** What the backup asks of its host, and what the platform gives it. */
import type { Hold, RoomPlace } from '../ports.ts'
import type { RoomChanges } from '../room-changes.ts'
import type { RoomsDeps } from '../rooms.ts'
import type { Bucket } from './bucket.ts'
import type { WholeRestore } from './options.ts'

export interface BackupDeps extends RoomsDeps {
  /** Unlike the host's own calls, these do not wait for the end of a whole restore. */
  readonly changes: RoomChanges
  attend(room: Pick<RoomPlace, 'id' | 'name'>): Promise<Hold>
}

export const intervalMsDefault = 1000

export interface BackupSettings {
  readonly bucket: Bucket
  /** Every moment within this time can be restored. */
  readonly keepMs: number
  /** The time between two uploads of a room's changes. */
  readonly intervalMs?: number
  readonly restore?: WholeRestore | undefined
}
