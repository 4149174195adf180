/**
 * Replays a peer's write-ahead log at a start. All groups of the peer share that log, so each
 * record is passed to the replay of its group (`group-replay.ts`). A group begins with a
 * `bootstrap` record, or with its metadata in the checkpoint, and ends with a `removal` record.
 */
import { type GroupId, type Lsn, lsn } from '../../base/ids.ts'
import type { RestoredGroup } from '../raft-group/group-log.ts'
import type { CheckpointMetadata } from '../raft-group/state-machine/checkpoint-metadata.ts'
import type { Position, WalRecord } from '../storage/wal/record.ts'
import { GroupReplay, group0, type RecordProblem } from './group-replay.ts'

/** What the newest checkpoint says of the log. */
export interface StoredMetadata {
  /** The metadata of group 0. */
  readonly own: CheckpointMetadata | undefined
  readonly others: ReadonlyMap<GroupId, CheckpointMetadata>
  /** Where the log starts. Undefined: where the metadata of group 0 says. */
  readonly logStart: Lsn | undefined
}

export const noMetadata: StoredMetadata = { own: undefined, others: new Map(), logStart: undefined }

export class StoreReplay {
  /** The offset from which the log must be read. */
  readonly from: Lsn
  private readonly own: GroupReplay
  private readonly others = new Map<GroupId, GroupReplay>()
  private readonly removed = new Set<GroupId>()
  /**
   * Groups that have records, but neither metadata nor a bootstrap record. That is damage, unless a
   * removal record follows.
   */
  private readonly unknown = new Set<GroupId>()

  constructor({ own, others, logStart }: StoredMetadata) {
    this.own = new GroupReplay(own)
    this.from = logStart ?? this.own.from
    for (const [group, metadata] of others) this.others.set(group, new GroupReplay(metadata, group))
  }

  /** Returns the problem with the record, if any. */
  visit(record: WalRecord, position: Position): RecordProblem | undefined {
    const { group } = record
    if (record.type === 'removal') {
      this.others.delete(group)
      this.unknown.delete(group)
      this.removed.add(group)
      return undefined
    }
    if (group === group0) {
      if (record.type === 'bootstrap') this.beginAnew(position)
      return this.own.visit(record, position)
    }
    if (this.removed.has(group)) return undefined
    if (record.type === 'bootstrap' && !this.others.has(group)) {
      this.others.set(group, new GroupReplay(undefined, group))
      this.unknown.delete(group)
    }
    const replay = this.others.get(group)
    if (replay === undefined) this.unknown.add(group)
    return replay?.visit(record, position)
  }

  /**
   * A bootstrap record of group 0 means that the peer joined another cluster, and gave up all its
   * groups.
   */
  private beginAnew({ lsn: at }: Position): void {
    if (at < this.own.from) return
    for (const [group, { from }] of this.others) if (from < at) this.others.delete(group)
    this.unknown.clear()
    this.removed.clear()
  }

  /** Call it after the last record. Returns what is wrong with the log as a whole. */
  get problem(): string | undefined {
    const [group] = this.unknown
    return group === undefined ? undefined : `the beginning of space ${group} is missing`
  }

  /** Group 0; undefined if the log is empty. */
  result(): RestoredGroup | undefined {
    return this.own.result()
  }

  otherResults(): readonly RestoredGroup[] {
    return [...this.others.values()].flatMap(replay => {
      const restored = replay.result()
      // Checkpoints do not rewrite the metadata of an idle group, so its offset may lie before the
      // front of the log.
      return restored === undefined ? [] : { ...restored, from: lsn(Math.max(restored.from, this.from)) }
    })
  }
}
