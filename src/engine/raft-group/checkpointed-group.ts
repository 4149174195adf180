/**
 * One replica's part in the checkpoints of its peer (`raft-group/checkpoints.ts`): it describes its
 * state and where its log may start, and drops what a checkpoint has made unnecessary.
 */
import { type ClusterId, type GroupId, type Index, index, type Lsn } from '../../base/ids.ts'
import type { Raft } from '../raft/raft.ts'
import type { Change } from '../storage/engine.ts'
import { type CheckpointMember, chooseBase, type Description } from './checkpoints.ts'
import type { GroupLog } from './group-log.ts'
import type { ReplicaHost } from './replica-host.ts'
import type { SnapshotExchange } from './snapshot/exchange.ts'
import type { ApplyMachine } from './state-machine/apply.ts'
import { encodeCheckpointNote, type LogBegin } from './state-machine/checkpoint-note.ts'

export interface CheckpointedGroupHost {
  readonly group: GroupId
  readonly cluster: ClusterId
  readonly raft: Raft
  readonly log: GroupLog
  readonly machine: ApplyMachine
  readonly storage: Pick<ReplicaHost, 'engine' | 'wal' | 'checkpoints' | 'watched'>
  /** Undefined if this replica has never given or needed a snapshot. */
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
  private readonly host: CheckpointedGroupHost
  private closedWhole = false

  constructor(host: CheckpointedGroupHost) {
    this.host = host
    this.group = host.group
  }

  get from(): Lsn {
    return this.host.log.from
  }

  get stopped(): boolean {
    return this.host.stopped()
  }

  get isWhole(): boolean {
    const { applying, storage } = this.host
    const installer = this.host.exchange()?.installer
    if (this.stopped) return this.closedWhole
    if (applying()) return false
    if (installer?.active !== true || installer.freezesCore) return true
    return installer.isLoading && storage.engine.loadsBeside
  }

  get isApplying(): boolean {
    return this.host.applying()
  }

  get needsNote(): boolean {
    const { log } = this.host
    return log.isChanged || log.keepsEntries || this.isReplaced
  }

  noteRow(note: Uint8Array): Change {
    return this.host.storage.engine.noteRow(note)
  }

  copyLog(): void {
    const { log, storage } = this.host
    log.copy(storage.checkpoints.bytesBetween)
  }

  /** Called on a clean stop, after which the last checkpoint may still describe the replica. */
  closing(): void {
    this.closedWhole = this.isWhole && !this.isReplaced
  }

  describe(): Description {
    const replacement = this.host.exchange()?.installer.describe()
    if (replacement !== undefined) return replacement
    const { log, machine, raft, storage } = this.host
    log.described()
    const begin = log.beginBehind(this.chooseBase(), raft, storage.checkpoints.areShared)
    return { begin, note: encodeCheckpointNote(begin, machine.note(this.host.cluster)) }
  }

  inForce(begin: LogBegin): void {
    const { log, machine, raft } = this.host
    const installer = this.host.exchange()?.installer
    // A checkpoint that began before the snapshot was loaded has the old state.
    if (installer?.describes(begin)) return installer.inForce()
    log.begin(begin)
    if (this.stopped) return
    raft.compact(begin.base.index)
    machine.idle.forget(begin.base.index)
    this.host.shortened()
  }

  failed(error: unknown): void {
    this.host.failed(error)
  }

  /** A snapshot has replaced the state, and its checkpoint is not in force yet. */
  private get isReplaced(): boolean {
    return this.host.exchange()?.installer.freezesCore === true
  }

  private chooseBase(): Index {
    const { raft, log, machine, storage } = this.host
    const status = raft.status()
    // A cluster without data may still be given up for another one, which every member has to see
    // in the log of group 0.
    if (!machine.hasData && this.group === 0) return index(status.firstIndex - 1)
    return chooseBase({
      status,
      endLsn: storage.wal.endLsn,
      before: at => log.before(at),
      tailBytes: storage.checkpoints.bytesBetween,
      loneTailBytes: storage.checkpoints.loneTailBytes,
      isShrinking: storage.checkpoints.isShrinking,
      held: this.host.exchange()?.source.holds?.index,
      watched: storage.watched(),
      kept: this.host.keptAfter(),
    })
  }
}
