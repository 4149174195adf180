/**
 * The `Sharing` of a store: a database that has never been in a room, and enters none.
 *
 * LOCAL2  A store opens only a database with no trace of a room, and no copy of a hosted room. It
 *       refuses any other before it has written anything. So it can never commit alone on a room's
 *       copy, and never runs a peer that others wait for.
 */
import type { HarmonyError } from '../../base/errors.ts'
import { Adoption } from '../../engine/cluster/adoption/adoption.ts'
import { isSole, type PeerSummary } from '../../engine/cluster/peer-types.ts'
import type { FoundStore, Store } from '../../engine/recovery/store.ts'
import type { Result } from '../../platform.ts'
import { needsRooms, wasInRoom } from '../options/needs-rooms.ts'
import { replicaRow } from '../rows/backup-rows.ts'
import { refuseReplica } from './replica-guard.ts'
import type { RoomFacts, Sharing, SharingDeps, StagedData } from './sharing.ts'

const hasCopy = (): HarmonyError => needsRooms('a database with the copy of a hosted room')

/**
 * Only rooms leave a link or a merge, replace the first pair of files, or note a home or a fork.
 */
export function refusalOfTraces({ permanentFiles, generation, superblock }: FoundStore): HarmonyError | undefined {
  const { home, sharedWith, current } = superblock
  const hasBeenAlone =
    permanentFiles.length === 0 && generation === 1 && home === 0 && !sharedWith && !current?.isForked
  return hasBeenAlone ? undefined : wasInRoom()
}

/**
 * What only the opened store shows, before its peer starts. Release 0.1 noted no home.
 * @throws HarmonyError VALIDATION
 */
export async function assertAlone({ restored, identity, engine }: Store): Promise<void> {
  if (!isSole(restored, identity.id)) throw wasInRoom()
  // A damaged page is left to the read that needs it, as in any database.
  const found = await new Promise<Result<boolean>>(done => engine.readRows(view => !!view.find(replicaRow), done))
  if (found.ok && found.value) throw hasCopy()
}

const noRoom: RoomFacts = {
  holding: 'own',
  currentJoin: undefined,
  hasMoved: false,
  draftRooms: { current: undefined, left: [] },
  draftData: shown => ({ shown, merges: [], isDiscarding: false, dropped: [] }),
}

export function alone({ core, store, peerOptions, slots, statusFeed }: SharingDeps): Sharing {
  const adoption = new Adoption({ ...peerOptions, network: undefined }, store, slots)
  const staging: StagedData = {
    state: undefined,
    hasItems: false,
    isRestoring: false,
    shownCluster: adoption.lifecycle.peer.cluster,
    former: () => undefined,
    emptied: () => undefined,
  }
  return {
    adoption,
    room: noRoom,
    staging,
    calls: undefined,
    movedRooms: [],
    // A copy that is younger than the last checkpoint shows only once the log is applied.
    load: () => refuseReplica(core, hasCopy),
    shown: <S extends PeerSummary>(summary: S) => summary,
    onChange: () => statusFeed().onChange(),
  }
}
