/**
 * One group's Raft log on disk. All groups of a peer append to the same write-ahead log, so the
 * entries of a group lie between records of others. This class remembers the position of each entry
 * (`entry-offsets.ts`), and reads entries back when the Raft core no longer has them in memory.
 *
 * It also writes the *hard state*: term, vote and commit index. The commit index changes with
 * almost every entry and needs no sync, so a hard state is kept in memory until a record must be
 * written anyway.
 *
 * COMMITTED1  An entry that the log records as committed is never replaced by another.
 */
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type ClusterId, type GroupId, type Index, index, type Lsn, lsn, term } from '../../base/ids.ts'
import { repeat } from '../../base/repeat.ts'
import type { Done } from '../../platform.ts'
import type {
  Configuration,
  Entry,
  EntryKind,
  FetchRequest,
  HardState,
  LogBase,
  RaftCore,
  RaftStatus,
  RestoredLog,
} from '../raft/types.ts'
import type { Position } from '../storage/wal/record.ts'
import type { Wal } from '../storage/wal/wal.ts'
import { EntryOffsets } from './entry-offsets.ts'
import type { LogBegin } from './state-machine/checkpoint-metadata.ts'

const kinds: readonly EntryKind[] = ['noop', 'command', 'configuration']
/** Decodes the kind as stored in the write-ahead log. */
export const kindOf = (n: number): EntryKind | undefined => kinds[n]

/** Bytes read at once when entries are read back. */
const readBytes = 256 * 1024
/** Other records that may lie between two entries of one read. */
const gapBytesMax = 4096

/** What the log on disk holds of one group. */
export interface RestoredGroup {
  readonly group: GroupId
  readonly cluster: ClusterId
  readonly log: RestoredLog
  readonly positions: EntryOffsets
  /** Start of the part of the write-ahead log that is still needed. */
  readonly from: Lsn
}

/**
 * Checks that no entry is missing between the checkpoint, which covers everything up to `applied`,
 * and the log.
 * @throws HarmonyError CORRUPT
 */
export function assertMeet({ base, lastIndex }: RestoredLog, applied: Index): void {
  if (applied > lastIndex) {
    const message = `the log ends at entry ${lastIndex}, before the checkpoint at ${applied}: the end of the log is lost`
    throw new HarmonyError('CORRUPT', message)
  }
  if (applied < base.index) {
    const message = `the log starts after entry ${base.index}, but the checkpoint ends at ${applied}: the entries between are lost`
    throw new HarmonyError('CORRUPT', message)
  }
}

/** The hard state of a peer that has not heard from its group yet. */
export const initialHardState: HardState = { term: term(0), vote: undefined, commit: index(0) }

/** A new group: an empty log with the configuration `initialConfiguration`. */
export function newGroup(group: GroupId, cluster: ClusterId, initialConfiguration: Configuration): RestoredGroup {
  const base: LogBase = { index: index(0), term: term(0), configuration: initialConfiguration }
  const log: RestoredLog = { hardState: initialHardState, base, lastIndex: index(0), termRuns: [], configurations: [] }
  return { group, cluster, log, positions: new EntryOffsets(), from: lsn(0) }
}

export interface GroupLogDeps {
  readonly wal: Wal
  stopped(): boolean
  failed(error: HarmonyError): void
}

export class GroupLog {
  private readonly deps: GroupLogDeps
  private readonly group: GroupId
  private positions: EntryOffsets
  /** Where the newest checkpoint says that this group's part of the write-ahead log starts. */
  private start: Lsn
  /**
   * A hard state that differs from the written one only in its commit index. It is written with the
   * next record that has to be written anyway, or by `storeCommit`.
   */
  private lazyHardState: HardState | undefined
  /** The commit index that a restart finds at least, and the end of its record. */
  private stored: { readonly commit: Index; readonly end: Lsn }
  /** The log has been written to since a checkpoint last described this group. */
  private changed = true
  private copying = false
  /** Counts the appended entries, and the snapshots that replace the log. */
  private appends = 0

  constructor(deps: GroupLogDeps, { group, positions, from, log }: RestoredGroup) {
    this.deps = deps
    this.group = group
    this.positions = positions
    this.start = from
    this.stored = { commit: log.hardState.commit, end: lsn(0) }
  }

  get from(): Lsn {
    return this.start
  }

  /** For the demo's drawings. */
  get inside(): Pick<EntryOffsets, 'firstIndex' | 'lastIndex' | 'get'> {
    return this.positions
  }

  /** Keeps the hard state to be written later. */
  deferHardState(hardState: HardState): void {
    this.lazyHardState = hardState
  }

  get isChanged(): boolean {
    return this.changed
  }

  get keepsEntries(): boolean {
    return this.positions.lastIndex >= this.positions.firstIndex
  }

  /** Called when a checkpoint describes this group, with all that was written so far. */
  described(): void {
    this.changed = false
  }

  /** A power failure could take the commit index back. */
  get hasUnsyncedCommit(): boolean {
    return this.lazyHardState !== undefined || this.stored.end > this.deps.wal.durableLsn
  }

  /**
   * Completes once a restart after a killed process would find the entries up to `commit`, and know
   * that they are committed (SHOWN1 in `replica.ts`). The deferred hard state must cover them. One
   * call at a time.
   */
  storeCommit(commit: Index, done: Done): void {
    if (commit <= this.stored.commit) return done(undefined)
    assert(commit <= this.positions.lastIndex, 'SHOWN1: an entry is logged before it is applied')
    this.writeHardState()
    this.stored = { commit, end: this.deps.wal.endLsn }
    this.deps.wal.write(done)
  }

  /**
   * Appends the deferred hard state, if there is one.
   * @param isOptional See `Wal.dropOptional`.
   * @param next The entries that are appended next. A crash may keep this record without them, so
   *   it must not commit the entries that they replace.
   */
  writeHardState(isOptional = false, next?: readonly Entry[]): void {
    if (this.lazyHardState === undefined) return
    const { term, vote, commit: known } = this.lazyHardState
    const from = next?.[0]?.index
    const commit = from !== undefined && from <= this.positions.lastIndex ? index(Math.min(known, from - 1)) : known
    this.changed = true
    this.deps.wal.append({ type: 'hardState', group: this.group, term, vote, commit }, isOptional)
    if (commit === known) this.lazyHardState = undefined
  }

  /** Replaces everything at or after the index of the first entry. */
  append(entries: readonly Entry[], isOptional = false): void {
    assert(entries.length === 0 || entries[0]!.index > this.stored.commit, 'COMMITTED1: committed entries stay')
    this.write(entries, isOptional)
  }

  private write(entries: readonly Entry[], isOptional: boolean): void {
    const { group } = this
    this.changed = true
    this.appends += entries.length
    for (const { index: at, term: of, kind, data } of entries) {
      const record = { type: 'entry', group, index: at, term: of, kind: kinds.indexOf(kind), data } as const
      this.positions.set(at, this.deps.wal.append(record, isOptional))
    }
  }

  /**
   * Appends all entries again, in order and in one event-loop turn, so that the next checkpoint
   * needs no earlier part of the log. Does nothing if they are larger than `bytesMax`, or if the
   * log changes while they are being read.
   */
  copy(bytesMax: number): void {
    const { firstIndex, lastIndex } = this.positions
    if (this.copying || !this.keepsEntries || this.positions.bytes > bytesMax) return
    this.copying = true
    const { appends } = this
    const request = { from: firstIndex, through: lastIndex, bytesMax: Number.POSITIVE_INFINITY }
    this.read(request, entries => {
      this.copying = false
      const { positions } = this
      const isSame =
        appends === this.appends && positions.firstIndex === firstIndex && positions.lastIndex === lastIndex
      if (isSame && entries.length === lastIndex + 1 - firstIndex) this.write(entries, false)
    })
  }

  /** The last entry that begins before a position in the write-ahead log. */
  before(at: Lsn): Index {
    return this.positions.before(at)
  }

  /** Bytes of write-ahead log after the entry `at`. */
  bytesBehind(at: Index): number {
    const { positions, deps } = this
    if (at < positions.firstIndex - 1 || at >= positions.lastIndex) return 0
    return deps.wal.endLsn - positions.get(index(at + 1)).lsn
  }

  /** Whether this group's entries in that range take more than `bytesMax`. */
  exceeds(after: Index, through: Index, bytesMax: number): boolean {
    if (this.bytesBehind(after) <= bytesMax) return false
    const last = Math.min(through, this.positions.lastIndex)
    let bytes = 0
    for (let at = after + 1; at <= last && bytes <= bytesMax; at++) bytes += this.positions.get(index(at)).bytes
    return bytes > bytesMax
  }

  /**
   * For a checkpoint: describes this log as if it started after the entry `at`.
   * @param shared Other groups write to the log too. The records between the previous start and the
   *   first entry are then theirs, and may be gone.
   */
  beginBehind(at: Index, raft: RaftCore, shared: boolean): LogBegin {
    const { term: of, vote } = raft.status()
    const { positions, deps } = this
    assert(at >= positions.firstIndex - 1, 'CKPT2: the start of a log never moves back')
    let { start: from } = this
    if (shared || at >= positions.firstIndex) {
      from = at < positions.lastIndex ? positions.get(index(at + 1)).lsn : deps.wal.endLsn
    }
    return { from, base: raft.baseAt(at), term: of, vote }
  }

  /** Describes a log that continues from an installed snapshot. */
  beginAnew(base: LogBase, raft: { status(): Pick<RaftStatus, 'term' | 'vote'> }): LogBegin {
    const { term: known, vote } = raft.status()
    // Cancels a running `copy`, because the old entries must not follow the new start.
    this.appends++
    const { endLsn: from } = this.deps.wal
    // The term and vote that `restore` will set.
    return base.term > known ? { from, base, term: base.term, vote: undefined } : { from, base, term: known, vote }
  }

  /** A checkpoint with this start is durable: the log before it is no longer needed. */
  begin({ from, base }: LogBegin): void {
    const { positions } = this
    positions.compact(base.index)
    assert(!this.keepsEntries || positions.get(positions.firstIndex).lsn >= from, 'CKPT3: kept entries are not dropped')
    this.start = lsn(Math.max(from, this.start))
  }

  /** Like `begin`, for a snapshot whose last entry is not in the log. All entries are forgotten. */
  replace(begin: LogBegin): void {
    this.positions = new EntryOffsets(begin.base.index)
    this.begin(begin)
  }

  /**
   * Reads back entries that are no longer in memory, several at a time, until the requested size is
   * reached. `done` may be called before this returns. It is never called once the replica has
   * stopped.
   */
  read(request: FetchRequest, done: (entries: readonly Entry[]) => void): void {
    const entries: Entry[] = []
    let bytes = 0
    let next = request.from as number
    repeat(again => {
      const { deps, positions } = this
      if (deps.stopped()) return
      // The log may have been cut at either end since the core asked. Missing entries are not
      // delivered, and the core asks again.
      const gone = next > positions.lastIndex || next < positions.firstIndex
      if (gone || next > request.through || bytes >= request.bytesMax) return done(entries)
      this.readEntries(index(next), request.through, request.bytesMax - bytes, found => {
        for (const entry of found) {
          entries.push(entry)
          bytes += entry.data.length
        }
        next += found.length
        if (found.length === 0) done(entries)
        else again()
      })
    })
  }

  /** Returns at least one entry, or none if they were dropped. */
  private readEntries(from: Index, through: Index, bytesMax: number, done: (entries: readonly Entry[]) => void): void {
    const { deps } = this
    deps.wal.readMany(this.positionsFrom(from, through, Math.min(bytesMax, readBytes)), result => {
      if (deps.stopped()) return
      const records = result.ok ? result.value : []
      const entries: Entry[] = []
      for (const record of records) {
        const at = index(from + entries.length)
        const kind = record.type === 'entry' && record.index === at ? kindOf(record.kind) : undefined
        if (record.type !== 'entry' || kind === undefined) break
        entries.push({ index: at, term: record.term, kind, data: record.data })
      }
      // None were found because the front of the log was dropped during the read.
      if (entries.length > 0 || from < this.positions.firstIndex) return done(entries)
      const message = `log entry ${from} cannot be read back: another record is in its place`
      deps.failed(result.ok ? new HarmonyError('CORRUPT', message) : result.error)
    })
  }

  /** Positions of entries that lie close together; at least one. */
  private positionsFrom(from: Index, through: Index, bytesMax: number): readonly Position[] {
    const { positions } = this
    const first = positions.get(from)
    const found = [first]
    let end = first.lsn + first.bytes
    for (let at = from + 1; at <= Math.min(through, positions.lastIndex); at++) {
      const position = positions.get(index(at))
      const near = position.lsn >= end && position.lsn - end <= gapBytesMax
      end = position.lsn + position.bytes
      if (!near || end - first.lsn > bytesMax) break
      found.push(position)
    }
    return found
  }
}
