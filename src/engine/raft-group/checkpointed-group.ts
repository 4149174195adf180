/**
 * One replica's part in the checkpoints of its peer (`checkpoints.ts`). Before a checkpoint,
 * `describe` encodes the group's metadata, and chooses where its log will start. When the
 * checkpoint is durable, `inForce` makes the log and the Raft core forget the entries before that
 * start. If a snapshot is being installed, its installer does both instead.
 */
import { assert } from '../../base/assert.ts'
import { type ClusterId, type GroupId, type Index, index, type Lsn } from '../../base/ids.ts'
import type { Raft } from '../raft/raft.ts'
import type { Change } from '../storage/engine.ts'
import { type CheckpointMember, chooseBase, type Description } from './checkpoints.ts'
import type { GroupLog } from './group-log.ts'
import type { ReplicaDeps } from './replica-deps.ts'
import type { SnapshotExchange } from './snapshot/exchange.ts'
import type { ApplyMachine } from './state-machine/apply.ts'
import { encodeCheckpointMetadata, type LogBegin } from './state-machine/checkpoint-metadata.ts'

export interface CheckpointedGroupDeps {
  readonly group: GroupId
  readonly cluster: ClusterId
  readonly raft: Raft
  readonly log: GroupLog
  readonly machine: ApplyMachine
  readonly storage: Pick<ReplicaDeps, 'engine' | 'wal' | 'checkpoints' | 'watched'>
  /** Undefined if this replica has never sent or needed a snapshot. */
  exchange(): SnapshotExchange | undefined
  /** See `History.keptAfter`. */
  keptAfter(): Index | undefined
  stopped(): boolean
  /** Committed entries are being applied. */
  applying(): boolean
  /** Called when the start of the log has moved forward. */
  shortened(): void
  failed(error: unknown): void
}

export class CheckpointedGroup implements CheckpointMember {
  readonly group: GroupId
  private readonly deps: CheckpointedGroupDeps
  private closedWhole = false

  constructor(deps: CheckpointedGroupDeps) {
    this.deps = deps
    this.group = deps.group
  }

  get from(): Lsn {
    return this.deps.log.from
  }

  get stopped(): boolean {
    return this.deps.stopped()
  }

  get isWhole(): boolean {
    const { applying, storage } = this.deps
    const installer = this.deps.exchange()?.installer
    if (this.stopped) return this.closedWhole
    if (applying()) return false
    // During an installation, the state is complete once all rows are loaded. Before that, it is
    // complete only if the engine keeps the old rows while it loads the new ones.
    if (installer?.active !== true || installer.freezesCore) return true
    return installer.isLoading && storage.engine.loadsBeside
  }

  get isApplying(): boolean {
    return this.deps.applying()
  }

  get needsMetadata(): boolean {
    const { log } = this.deps
    return log.isChanged || log.keepsEntries || this.isReplaced
  }

  metadataRow(metadata: Uint8Array): Change {
    return this.deps.storage.engine.metadataRow(metadata)
  }

  copyLog(): void {
    const { log, storage } = this.deps
    log.copy(storage.checkpoints.bytesBetween)
  }

  /** Called on a clean stop, after which the last checkpoint may still describe the replica. */
  closing(): void {
    this.closedWhole = this.isWhole && !this.isReplaced
  }

  describe(): Description {
    const replacement = this.deps.exchange()?.installer.describe()
    if (replacement !== undefined) return replacement
    const { log, machine, raft, storage } = this.deps
    log.described()
    const begin = log.beginBehind(this.chooseBase(), raft, storage.checkpoints.areShared)
    return { begin, metadata: encodeCheckpointMetadata(begin, machine.metadata(this.deps.cluster)) }
  }

  inForce(begin: LogBegin): void {
    const { log, machine, raft } = this.deps
    const installer = this.deps.exchange()?.installer
    // Only the checkpoint that the installer described has the new state. One that began earlier
    // has the old state, and is handled as usual.
    if (installer?.describes(begin)) return installer.inForce()
    log.begin(begin)
    if (this.stopped) return
    raft.compact(begin.base.index)
    machine.idle.forget(begin.base.index)
    this.deps.shortened()
  }

  failed(error: unknown): void {
    this.deps.failed(error)
  }

  /** A snapshot has replaced the state, and its checkpoint is not durable yet. */
  private get isReplaced(): boolean {
    return this.deps.exchange()?.installer.freezesCore === true
  }

  private chooseBase(): Index {
    const { raft, log, machine, storage } = this.deps
    const status = raft.status()
    // A cluster without data may still dissolve into another one. Every member has to see that
    // entry in the log of group 0, so nothing is dropped.
    if (!machine.hasData && this.group === 0) return index(status.firstIndex - 1)
    const base = chooseBase({
      status,
      endLsn: storage.wal.endLsn,
      before: at => log.before(at),
      tailBytes: storage.checkpoints.bytesBetween,
      loneTailBytes: storage.checkpoints.loneTailBytes,
      isShrinking: storage.checkpoints.isShrinking,
      held: this.deps.exchange()?.source.holds?.index,
      watched: storage.watched(),
      kept: this.deps.keptAfter(),
    })
    assert(base <= status.applied, 'CKPT1: only applied entries leave the log')
    return base
  }
}
