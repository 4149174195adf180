/**
 * Compares a device's history with its room's, after a fork or a recovery has made them diverge.
 *
 * Versions alone cannot tell, because both sides have used the same numbers since. But a version
 * together with its epoch (one leader's stretch of the history) names one commit. So a merge stores
 * that pair, the provenance, with each row, and the device's list of epochs, its branch, with each
 * space.
 *
 * FORK6  A merge leaves out the rows whose commits are in the history of the room. The room may
 *       have changed or deleted them since. The file has them all the same, because the peer may
 *       end up in another cluster (STAGE6).
 */
import { ByteReader } from '../../../base/byte-codec.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Peer } from '../../../engine/cluster/peer.ts'
import type { Replica } from '../../../engine/raft-group/replica.ts'
import { epochAt } from '../../../engine/raft-group/state-machine/epochs.ts'
import { parseVersion } from '../../../engine/raft-group/versioned.ts'
import { areRelated } from '../../../engine/recovery/lineage.ts'
import type { Item } from '../../merge/batch.ts'
import {
  type Branch,
  type Divergence,
  forkPoint,
  historyUpTo,
  lacksEndOf,
  type Provenance,
  readBranches,
} from '../../merge/branch.ts'
import { branchesRow, refusalRows } from '../../merge/notes.ts'
import type { CoreReadOptions } from '../../ports/ports.ts'
import type { SavedState } from '../../ports/space-snapshots.ts'
import { importRow } from '../../rows/backup-rows.ts'
import { rawRows } from '../../rows/own-row.ts'

function replicaOf({ replica, spaces }: Peer, space: Uint8Array): Replica | undefined {
  if (space.length === 0) return replica
  const row = spaces.directory.spaces.byName.get(keyText(space))
  return row && spaces.get(row.group)?.replica
}

/** The id of the epoch at this version. Empty if it is unknown. */
function epochIdAt(replica: Replica | undefined, at: number): string {
  return epochAt(replica?.epochs ?? [], at)?.id ?? ''
}

/** Whether another cluster in the room may have the beginning of this peer's history. */
const sharesHistory = ({ isForked, links, room, cluster: own }: Peer): boolean =>
  isForked ||
  room!.witness.finding.type === 'other' ||
  [...links.adverts.values()].some(({ cluster }) => cluster !== own && areRelated(cluster, own))

export interface SpaceBranch extends Branch {
  readonly space: Uint8Array
  /** The peer knew of a fork when it staged its data. */
  readonly isForked: boolean
  /**
   * The version of space 0 that created this space. Undefined for space 0, and in a file of 0.5.
   */
  readonly createdAt?: number | undefined
}

const historiesMax = 8

/** The history of one space in this snapshot, with the histories that were merged into it. */
export async function branchOf(
  peer: Peer,
  id: string,
  state: SavedState,
  options: CoreReadOptions,
): Promise<SpaceBranch> {
  const { name: space, core, snapshot } = state
  const read = { ...options, snapshot: snapshot.name }
  const own = historyUpTo(replicaOf(peer, space)?.epochs ?? [], parseVersion(snapshot.version) ?? 0)
  const [importing, noted] = rawRows(await core.getMany([importRow, branchesRow], read))
  const first = { reverse: false, keysOnly: true, limit: 1, continuation: undefined }
  // A row that an earlier merge has refused here is missing, although it was not deleted.
  const hasAll = noted !== undefined && (await core.scan({ ...read, ...refusalRows, ...first })).entries.count === 0
  const merged = hasAll ? readBranches(new ByteReader(noted.value)).filter(({ isWhole }) => isWhole) : []
  const histories = [own, ...merged.flatMap(one => one.histories)].slice(0, historiesMax)
  const createdAt = peer.spaces.directory.spaces.byName.get(keyText(space))?.at
  return { id, space, histories, isWhole: importing === undefined, isForked: sharesHistory(peer), createdAt }
}

/**
 * Finds where the branch and the room's history of its space diverge.
 * @param latest The newest version of that space in the room, which the peer has applied.
 */
export function divergenceOf(
  peer: Peer,
  { isForked, createdAt: _, ...branch }: SpaceBranch,
  latest: number,
): Divergence {
  const replica = replicaOf(peer, branch.space)
  const epochs = replica?.epochs ?? []
  const present = epochs.at(-1)
  const room = historyUpTo(epochs, latest)
  const own = branch.histories[0]!.at(-1)
  // A machine that was resumed from an old memory image writes the versions of one epoch twice.
  const isReused =
    isForked && present !== undefined && present.id === own?.id && present.term === replica!.status().term
  const shared = branch.histories.map(history => forkPoint(history, isReused ? room.slice(0, -1) : room))
  return { ...branch, shared, hasNotes: true }
}

/** Whether the room lacks the branch's last commit (SEAL7). @param latest As for `divergenceOf`. */
export const lacksCommitsOf = (peer: Peer, { space, histories }: SpaceBranch, latest: number): boolean =>
  lacksEndOf(histories[0]!, replicaOf(peer, space)?.epochs ?? [], latest)

/** The last version of the device's own history; 0 if it knows no epoch. */
export const endOf = ({ histories }: Branch): number => histories[0]!.at(-1)?.last ?? 0

/** The room's epochs begin after the device's last commit, so they prove nothing about it. */
export const isForgotten = (peer: Peer, branch: SpaceBranch): boolean =>
  endOf(branch) < (replicaOf(peer, branch.space)?.epochs[0]?.first ?? 0)

/**
 * The items whose commits are not in the room's history (FORK6). A row whose last edit is there
 * counts as known, even if a migration or a merge has rewritten it since.
 * @param sureUpTo The present epoch proves nothing beyond this version.
 */
export function unknownTo(peer: Peer, space: Uint8Array, items: readonly Item[], sureUpTo: number): readonly Item[] {
  const replica = replicaOf(peer, space)
  const endedBefore = replica?.epochs.at(-1)?.first ?? 0
  const isKnown = ({ at, epoch }: Provenance): boolean =>
    epoch !== '' && (at < endedBefore || at <= sureUpTo) && epoch === epochIdAt(replica, at)
  return items.filter(({ written, edited }) => ![written, edited].some(commit => commit && isKnown(commit)))
}
