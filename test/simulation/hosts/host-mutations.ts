/** Guards of a host that are taken out: deliberate bugs that `host-run.ts` has to find. */
import type { Mutation } from '../../support/mutated-bundle.ts'

export interface HostMutation extends Mutation {
  readonly name: string
  /** A part of the violation that reveals it. */
  readonly shows: string
}

export const hostMutations: readonly HostMutation[] = [
  {
    name: 'HOST3: a directory is opened without a look at its marker',
    file: 'src/hosting/host/marker.ts',
    edits: [['.value === id', '.value !== null']],
    shows: 'a lost room was opened',
  },
  {
    name: 'SLEEP4: a room is not marked before a write',
    file: 'src/hosting/host/local-list.ts',
    edits: [["await this.db.put(['room', room.id], [room.name, 0])", '']],
    shows: 'has not rung',
  },
  {
    name: 'SLEEP4: a room sleeps without the time of its timer',
    file: 'src/hosting/host/awake-room.ts',
    edits: [['note?.wakeAtMs ?? []', 'note && []']],
    shows: 'has not rung',
  },
  {
    name: 'HOST5: a start does not finish what a crash has interrupted',
    file: 'src/hosting/host/room-changes.ts',
    edits: [['of await registry.busyRows()', 'of [] as RoomRow[]']],
    shows: 'neither ready nor gone',
  },
]
