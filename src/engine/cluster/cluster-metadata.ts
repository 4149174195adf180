/**
 * Keeps two facts about the cluster in the superblock, where they are readable even if the log or
 * the tree is damaged.
 *
 * The first is which cluster also holds this data, so that a damaged store can be replaced and
 * rejoin it. Nothing is recorded while the other members cannot lead without this one in every
 * space: no leader could admit it again, and only this store may have the last writes.
 *
 * The second is the cluster's format level, so that an older build does not mistake a log that it
 * cannot read for a damaged one.
 */
import type { HarmonyError } from '../../base/errors.ts'
import type { ClusterId, PeerId } from '../../base/ids.ts'
import { levelOf, membersOf } from '../raft/configuration.ts'
import type { Configuration, RaftStatus } from '../raft/types.ts'
import { noMembers } from '../recovery/group-replay.ts'
import { type Store, writeSuperblock } from '../recovery/store.ts'
import type { Group } from './group.ts'
import { membershipOf, othersCanLead } from './peer-types.ts'

/** A space follows a change of the voters a little later than space 0. */
const lookEveryTicks = 20

export interface ClusterMetadataDeps {
  readonly store: Store
  /** The configuration of space 0. Undefined while the peer starts a new history. */
  configuration(): Configuration | undefined
  /** The other spaces that run here. */
  spaces(): Iterable<Group>
  failed(error: HarmonyError): void
}

export class ClusterMetadata {
  private readonly deps: ClusterMetadataDeps
  private readonly self: PeerId
  private seen: { readonly configuration: Configuration; readonly cluster: ClusterId } | undefined
  private ticks = 0

  constructor(deps: ClusterMetadataDeps) {
    this.deps = deps
    this.self = deps.store.identity.id
  }

  /**
   * Whether the cluster can do without this peer: in every space, the other voters have all that
   * was acknowledged, and can lead.
   * @param isThere Which of the other voters count. Default: all.
   */
  isSpare(isThere?: (other: PeerId) => boolean): boolean {
    const { deps, self } = this
    if (!othersCanLead(self, deps.configuration() ?? noMembers, isThere)) return false
    for (const { isOver, replica } of deps.spaces()) {
      const { configuration = noMembers } = replica?.status() ?? {}
      const isNeeded = membersOf(configuration).includes(self) && !othersCanLead(self, configuration, isThere)
      if (isNeeded && !isOver) return false
    }
    return true
  }

  /** Called with every step of the replica, so it must be cheap while nothing changes. */
  update(cluster: ClusterId, status: RaftStatus): void {
    if (status.configuration === this.seen?.configuration && cluster === this.seen.cluster) return
    this.seen = { configuration: status.configuration, cluster }
    this.deps.store.superblock.admitLevel(levelOf(status.configuration), error => {
      if (error !== undefined) this.deps.failed(error)
    })
    this.write(cluster, membershipOf(this.self, status).inConfiguration)
  }

  tick(): void {
    if (this.seen === undefined || ++this.ticks % lookEveryTicks !== 0) return
    const { configuration, cluster } = this.seen
    if (configuration === this.deps.configuration()) this.write(cluster, membersOf(configuration).includes(this.self))
  }

  private write(cluster: ClusterId, isMember: boolean): void {
    const { store, failed } = this.deps
    const running = new Set([...this.deps.spaces()].map(({ id }) => id))
    // Some stored spaces have not started yet, so it is not known whether they need this peer.
    if (store.groups.opened.some(({ restored }) => !running.has(restored.group))) return
    const sharedWith = isMember && this.isSpare() ? cluster : undefined
    if (sharedWith === store.superblock.sharedWith) return
    writeSuperblock(store, sharedWith, error => {
      if (error !== undefined) failed(error)
    })
  }
}
