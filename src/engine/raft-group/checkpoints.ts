/**
 * Log compaction. A log that only grows would fill the disk, and a restart would have to replay all
 * of it. So a peer makes a *checkpoint* from time to time: it makes the changed pages of its B-tree
 * durable, with metadata that says where the log continues
 * (`state-machine/checkpoint-metadata.ts`). Then it drops the front of the log. This file decides
 * when to make one, and how much to drop.
 *
 * The checkpoint is what section 7 of the Raft paper calls a snapshot. Here, *snapshot* means the
 * state that is sent to a follower whose next entry has been dropped (`snapshot/source.ts`). That
 * is expensive, so the log keeps a *tail* of entries that the checkpoint already includes:
 *
 *   entries   1 ........ 700 | 701 ........ 1000 | 1001 ... 1003
 *             dropped        | tail              | not applied yet
 *                           base              checkpoint
 *
 * A restart loads the state after entry 1000, and applies only what follows. A follower that has
 * entry 850 catches up from the log. One that has only entry 600 needs a snapshot. `chooseBase`
 * picks the *base*, the last entry that is dropped.
 *
 * A checkpoint is due after 32 MiB of log. It is made sooner if it is cheap, if writes pause, or
 * when the store closes. A peer runs one Raft group for each shard of the database; group 0 always
 * exists. All groups of a peer share one tree and one log file, so one checkpoint covers them all:
 *
 * 1. Wait until no group is in the middle of an entry (`mayApply`, `step`).
 * 2. Ask the groups for their metadata, and write the checkpoint (`write`). Applying goes on while
 *    the pages are written. The log is synced before the checkpoint becomes valid.
 * 3. Tell the groups, then drop the front of the log file (`tell`).
 *
 * A crash before the checkpoint is valid finds the previous one, and the log that it needs. This
 * file also schedules the compaction of the page file, which works through checkpoints. See
 * docs/internals/raft.md#checkpoints-and-the-log.
 *
 * CKPT1  A group's log is cut only up to an entry that the checkpoint includes.
 * CKPT2  The start of a group's log never moves back.
 * CKPT3  The front of the write-ahead log is dropped only up to the oldest record that any group
 *       still needs.
 */
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type GroupId, groupId, type Index, type Lsn, lsn } from '../../base/ids.ts'
import type { Clock, Completion, Done, Platform } from '../../platform.ts'
import { isWitnessed, membersOf } from '../raft/configuration.ts'
import type { RaftStatus } from '../raft/types.ts'
import type { Change, Compacted } from '../storage/engine.ts'
import type { CompactOptions } from '../storage/page-file/compact.ts'
import type { PagedEngine } from '../storage/paged-engine.ts'
import { logStartRow } from '../storage/parts.ts'
import type { Wal } from '../storage/wal/wal.ts'
import type { RestoredGroup } from './group-log.ts'
import { PageUse } from './page-use.ts'
import type { LogBegin } from './state-machine/checkpoint-metadata.ts'

/** Bytes of log that a restart may have to replay before a checkpoint is made. */
const checkpointBytesDefault = 32 * 1024 * 1024
/**
 * A checkpoint is made after an eighth of `checkpointBytes` if it is cheap: if the pages that it
 * has to write are at most `cheapPages` times as large as the log that it saves.
 */
const soonerShare = 8
const cheapPages = 4
/** If there is less log than this when the store closes, the next start replays it instead. */
const checkpointBytesAtClose = 64 * 1024
/**
 * After `idleMs` without writes, a checkpoint is made if the log has grown by
 * `checkpointBytesIdle`.
 */
const idleMs = 3000
const checkpointBytesIdle = 1024 * 1024
/**
 * A reload ends a browser tab without closing the store. The next page then replays the log in code
 * that is not compiled yet, while its user waits. So in a tab, `bytesMin` of log are worth a
 * checkpoint. It begins when writes have paused for `pauses` times its estimated duration, or at
 * the latest after `ages` times that duration. Writers then lose about 1 / `ages` of their time at
 * most.
 */
const inTabs = { bytesMin: 16 * 1024, waitMsMin: 300, pauses: 6, ages: 25 } as const
/**
 * A tab that is ending skips a last checkpoint that would take longer than this, because the next
 * page waits for the store meanwhile.
 */
const atOnceMsMax = 400
/**
 * A tab that is the only member keeps this share of the usual tail: 256 KiB. When another tab takes
 * over the store, the watches (change feeds) of all tabs continue from that log.
 */
const loneTabShare = 1 / 128
/**
 * A host is a server whose users keep offline copies of its database, without being Raft members.
 * So even as the only member it keeps a tail, from which those copies catch up. But every start
 * reads the tail, and a small database is cheaper to download again. So its size is a multiple of
 * the data, from 1 MiB up to the usual tail.
 */
const memberTail = { shareMin: 1 / 32, timesData: 4 } as const
/**
 * For a follower that is alive but behind, the log keeps up to this many times the usual tail.
 * Beyond that, the follower needs a snapshot.
 */
const patienceTails = 4
/**
 * If a group still needs a record after this many checkpoints, its records are appended again. A
 * group without a majority would otherwise keep the log of all others.
 */
const copiedAfter = 4

/** See `heldLogBytesMax`. */
const heldTails = 8
const heldStates = 4

/**
 * A checkpoint needs space beside the one before, so the page file may end up twice as large as its
 * content. If `wastefulShare` of the file is free, an idle peer compacts it until only `freeShare`
 * is.
 */
const wastefulShare = 1 / 4
const wastedBytesMin = 1024 * 1024
const freeShare = 0.1
/** Pages moved between two checkpoints while the database is closing, and has no other work. */
const pagesPerRoundMax = 8192
/**
 * Limits the compaction at `close`, because the caller waits. The next pause or close continues it.
 */
const roundsAtClose = 4

/**
 * How much log a leader keeps after a snapshot that it is sending. Past the limit, the snapshot is
 * released, its receivers restart with a newer one, and the limit doubles (`snapshot/source.ts`). A
 * large snapshot takes long to send, so four times its size may be written meanwhile.
 */
export const heldLogBytesMax = (checkpointBytes: number, stateBytes: number): number =>
  Math.max(heldTails * checkpointBytes, heldStates * stateBytes)

/** What a checkpoint says of one group. */
export interface Description {
  /** Where the group's log may start after the checkpoint. */
  readonly begin: LogBegin
  /** Encoded by `raft-group/state-machine/checkpoint-metadata.ts`. */
  readonly metadata: Uint8Array
}

/** A replica, as the checkpoints see it. */
export interface CheckpointMember {
  readonly group: GroupId
  /** The offset from which the replica's newest checkpoint needs the write-ahead log. */
  readonly from: Lsn
  readonly stopped: boolean
  /**
   * The replica is between two entries, and its state is complete, so a checkpoint can describe it.
   * That still holds after a clean close.
   */
  readonly isWhole: boolean
  /** The replica is in the middle of an entry, and will soon be whole again. */
  readonly isApplying: boolean
  /**
   * The replica's stored metadata is out of date, or keeps a part of the log from being dropped.
   */
  readonly needsMetadata: boolean
  describe(): Description
  /** The row in which the checkpoint keeps the metadata. */
  metadataRow(metadata: Uint8Array): Change
  /** Called when the checkpoint that has this description is durable. */
  inForce(begin: LogBegin): void
  /** Appends what the group needs of the log again, so that the log before can be dropped. */
  copyLog(): void
  failed(error: unknown): void
}

export interface CheckpointsDeps {
  readonly engine: PagedEngine
  readonly wal: Wal
  readonly clock: Pick<Clock, 'now'>
  /**
   * The groups besides group 0. Those without a running replica keep their metadata and their log.
   */
  readonly groups: { readonly opened: readonly { readonly restored: RestoredGroup }[] }
  /**
   * A checkpoint is made when a restart would have to replay this much log, or sooner. Default: 32
   * MiB.
   */
  readonly checkpointBytes?: number
  /** See `PeerOptions.keepsLog`. */
  readonly keepsLog?: boolean | undefined
  /** See `PeerOptions.feedsReplicas`. */
  readonly feedsReplicas?: boolean | undefined
  readonly platform?: Pick<Platform, 'kind'>
  /** The storage accepts writes. */
  mayWrite(): boolean
  /** Called when background work, which no client waits for, has met a damaged page. */
  damaged(error: HarmonyError): void
}

export class Checkpoints {
  /** Bytes of log between two checkpoints. It is also the size of the usual tail. */
  readonly bytesBetween: number
  readonly keepsLog: boolean
  private readonly deps: CheckpointsDeps
  private readonly isTab: boolean
  private readonly members = new Map<GroupId, CheckpointMember>()
  /** Replicas that wait between two entries until a checkpoint has begun. */
  private readonly held = new Map<CheckpointMember, () => void>()
  /** The log before this position was dropped, or never needed. */
  private front = lsn(0)
  /** Where the log ended when the last checkpoint began; undefined before the first. */
  private writtenAt: Lsn | undefined
  /** Callers of `make` that wait for the next checkpoint. */
  private wanted: Done[] = []
  /** `step` will run again when the running checkpoint ends. */
  private awaiting = false
  /** True during `tell`, while some replicas do not know of the newest checkpoint yet. */
  private telling = false
  /**
   * The log since the last checkpoint: its size, when that last changed, and when it became large
   * enough for a checkpoint in a pause.
   */
  private unsaved = { bytes: 0, sinceMs: 0, worthMs: 0 }
  /** Size of the page file after the last attempt to compact it; undefined during one. */
  private compactedTo: number | undefined = 0
  /** The number of running calls of `shrink`. */
  private shrinking = 0
  private readonly use: PageUse

  constructor(deps: CheckpointsDeps) {
    this.deps = deps
    this.isTab = deps.platform?.kind === 'tab'
    this.use = new PageUse(deps.clock.now())
    this.bytesBetween = deps.checkpointBytes ?? checkpointBytesDefault
    this.keepsLog = deps.keepsLog === true
  }

  /** See `LogView.loneTailBytes`. */
  get loneTailBytes(): number {
    const { bytesBetween, deps } = this
    if (!deps.feedsReplicas) return this.isTab ? Math.floor(loneTabShare * bytesBetween) : 0
    const least = Math.floor(memberTail.shareMin * bytesBetween)
    return Math.min(bytesBetween, Math.max(least, memberTail.timesData * deps.engine.status().bytes))
  }

  /** The log since the last checkpoint, with the records that changed nothing. */
  get loggedBytes(): number {
    return this.deps.wal.endLsn - (this.writtenAt ?? this.front)
  }

  /**
   * How much log the next checkpoints may keep (`chooseBase`). Call it between two of them.
   * @param lagBytes If the last one has kept more than this, a watcher is behind, and may stay so.
   */
  tailBytesMax(hasOtherMembers: boolean, lagBytes: number): number {
    const { bytesBetween, deps } = this
    if (hasOtherMembers) return patienceTails * bytesBetween
    const isKept = (this.writtenAt ?? 0) - this.front > lagBytes
    return isKept || this.keepsLog || deps.feedsReplicas ? bytesBetween : this.loneTailBytes
  }

  /**
   * Each replica adds itself when it starts. That of group 0 is the first. If it starts again, the
   * peer has given up its data to join a cluster, and the earlier replicas are forgotten.
   */
  add(member: CheckpointMember): void {
    if (member.group === 0) this.members.clear()
    const known = this.members.size > 0 ? [this.front] : this.deps.groups.opened.map(({ restored }) => restored.from)
    this.front = lsn(Math.min(member.from, ...known))
    this.members.set(member.group, member)
  }

  /** The group was removed from this peer, and its replica has stopped. */
  remove(group: GroupId): void {
    this.members.delete(group)
    this.step()
  }

  /** Whether the checkpoints also cover groups other than group 0. */
  get areShared(): boolean {
    return this.deps.engine.isShared
  }

  /** A checkpoint may start. */
  private get ready(): boolean {
    const { members, held, deps } = this
    if (members.size === 0 || this.telling || !deps.mayWrite()) return false
    for (const member of members.values()) {
      if (member.stopped || !(member.isWhole || held.has(member))) return false
    }
    return true
  }

  private get isDue(): boolean {
    const { bytesBetween, wanted } = this
    const { uncheckpointedBytes: bytes, dirtyBytes } = this.deps.engine
    if (wanted.length > 0 || bytes >= bytesBetween) return true
    return bytes >= bytesBetween / soonerShare && dirtyBytes <= cheapPages * bytes
  }

  /**
   * A replica asks this between two steps of applying entries. A checkpoint needs all groups
   * between entries at once, which busy groups hardly ever are. So while one is due, each replica
   * waits here until it has begun. Returns false if the replica must wait; `resume` is called later
   * then.
   */
  mayApply(member: CheckpointMember, resume: () => void): boolean {
    if (this.members.size < 2 || !this.isDue || this.deps.engine.checkpointing || !this.deps.mayWrite()) return true
    this.held.set(member, resume)
    this.step()
    return !this.held.has(member)
  }

  /** Lets the held replicas go on. */
  private release(): void {
    const resumes = [...this.held.values()]
    this.held.clear()
    for (const resume of resumes) resume()
  }

  /**
   * Makes the current state durable, so that a restart replays the log only from here. Checkpoints
   * are made one at a time: a request that arrives during one is served by the next.
   */
  make(done: Done): void {
    this.wanted.push(done)
    this.step()
  }

  /**
   * The process will probably be ended in a moment. Makes a checkpoint without pauses if that saves
   * the next start some work.
   */
  makeAtOnce(): void {
    const { engine } = this.deps
    if (engine.refusal !== undefined || engine.checkpointMs > atOnceMsMax) return
    engine.whenIdle(() => {
      if (this.ready && this.isDueWhenIdle) this.make(() => {})
      engine.hurryCheckpoint()
    })
    engine.hurryCheckpoint()
  }

  /** Calls back once no checkpoint is running: at once if there is none. */
  whenIdle(run: () => void): void {
    this.deps.engine.whenIdle(run)
  }

  /**
   * Called at intervals. Starts a checkpoint, or a compaction of the page file, if writes have
   * paused.
   */
  tick(): void {
    const { engine, clock } = this.deps
    this.use.count(engine.pagesUsed, clock.now())
    const { uncheckpointedBytes: bytes, refusal } = engine
    if (refusal !== undefined) this.deps.damaged(refusal)
    if (this.held.size > 0) this.step()
    const nowMs = clock.now()
    if (bytes !== this.unsaved.bytes) {
      const worthMs = this.unsaved.bytes < this.bytesWhenIdle ? nowMs : this.unsaved.worthMs
      this.unsaved = { bytes, sinceMs: nowMs, worthMs }
    }
    // The store is damaged. A checkpoint would fail and stop the replicas, and then the intact data
    // could not be read either.
    if (refusal !== undefined) return
    if (nowMs - this.unsaved.sinceMs < idleMs && !this.isDueInTab(nowMs)) return
    if (!this.ready || engine.checkpointing || this.wanted.length > 0) return
    if (this.isDueWhenIdle) this.make(() => {})
    else if (this.isWasteful && !this.isBusy()) this.compact(() => {}, { freeShare, yields: this.isBusy })
  }

  /** Without further writes, no tick would do anything. */
  get isDone(): boolean {
    const isAtWork = this.deps.engine.checkpointing || this.compactedTo === undefined
    return !isAtWork && !this.isDueWhenIdle && !this.isWasteful
  }

  private get isDueWhenIdle(): boolean {
    return this.isWorthIt(this.bytesWhenIdle)
  }

  /** Deletes of large values are a short log, but only a checkpoint frees their space. */
  private isWorthIt(logBytesMin: number): boolean {
    const { uncheckpointedBytes, removedBytes } = this.deps.engine
    return uncheckpointedBytes >= logBytesMin || removedBytes > wastedBytesMin
  }

  private get bytesWhenIdle(): number {
    return Math.min(this.isTab ? inTabs.bytesMin : checkpointBytesIdle, this.bytesBetween)
  }

  private isDueInTab(nowMs: number): boolean {
    const { deps, unsaved } = this
    if (!this.isTab || unsaved.bytes < inTabs.bytesMin) return false
    const hasWaited = (sinceMs: number, times: number): boolean =>
      nowMs - sinceMs >= Math.max(inTabs.waitMsMin, times * deps.engine.checkpointMs)
    return hasWaited(unsaved.sinceMs, inTabs.pauses) || hasWaited(unsaved.worthMs, inTabs.ages)
  }

  private readonly isBusy = (): boolean => this.deps.clock.now() - this.use.busyMs < idleMs

  private get isWasteful(): boolean {
    if (this.deps.engine.pageSpace.isReserved) return false
    const { fileBytes, usedBytes } = this.deps.engine.fileSize
    const wasted = fileBytes - usedBytes
    if (this.compactedTo === undefined || this.compactedTo === fileBytes) return false
    return wasted > Math.max(wastedBytesMin, wastefulShare * fileBytes)
  }

  /** A caller wants the space of the log back. See `LogView.isShrinking`. */
  get isShrinking(): boolean {
    return this.shrinking > 0
  }

  /** Like `compact`, but also drops the tail of the log. Errors: as `compact`. */
  shrink(done: Completion<Compacted>): void {
    this.shrinking++
    this.compact(compacted => {
      this.shrinking--
      done(compacted)
    })
  }

  /** For a caller that has deleted much, and has made a checkpoint since. It never fails. */
  shrinkIfWasteful(done: () => void): void {
    if (this.isWasteful) this.shrink(() => done())
    else done()
  }

  /**
   * Returns free space of the page file to the file system. Errors: CLOSED, those of the page file.
   */
  compact(done: Completion<Compacted>, options?: Pick<CompactOptions, 'freeShare' | 'yields'>): void {
    const { refusal } = this.deps.engine
    if (refusal !== undefined) return done({ ok: false, error: refusal })
    const member = this.members.get(groupId(0))
    this.compactedTo = undefined
    this.deps.engine.compact(
      next => {
        if (member === undefined || member.stopped)
          next(new HarmonyError('CLOSED', 'the database was closed, or rejoined as a new member, meanwhile'))
        else this.make(next)
      },
      compacted => {
        // A compaction that has yielded to callers continues in their next pause.
        this.compactedTo = compacted.ok && options?.yields?.() ? 0 : this.deps.engine.fileSize.fileBytes
        if (!compacted.ok && compacted.error.code === 'CORRUPT') this.deps.damaged(compacted.error)
        done(compacted)
      },
      options,
    )
  }

  /** Starts a checkpoint if one is due. */
  step(): void {
    const { engine } = this.deps
    if (!this.ready) {
      // Held replicas wait for a group that is applying an entry, but not for one that is
      // installing a snapshot, which may take long.
      const isNear = [...this.members.values()].every(one => one.isWhole || one.isApplying)
      if (this.held.size > 0 && !isNear) this.release()
      return
    }
    if (!this.isDue) return this.release()
    if (engine.checkpointing) {
      // The running checkpoint may be from before this peer rejoined as a new member.
      if (!this.awaiting) {
        engine.whenIdle(() => {
          this.awaiting = false
          this.step()
        })
      }
      this.awaiting = true
      return
    }
    const dones = this.wanted
    this.wanted = []
    this.write(error => {
      for (const done of dones) done(error)
    })
    this.release()
  }

  /** Makes one checkpoint of all groups. Each of them must be between two entries. */
  private write(done: Done): void {
    const { engine, wal, groups } = this.deps
    const described = [...this.members.values()]
      .filter(member => member.needsMetadata || member.group === 0)
      .map(member => ({ member, ...member.describe() }))
    const [own, ...others] = described
    if (own === undefined) return done(undefined)
    // A replica that is not described keeps no entries, so it needs no log.
    const needed = described.map(({ begin }) => begin.from)
    for (const { restored } of groups.opened) if (!this.members.has(restored.group)) needed.push(restored.from)
    // The front never moves back. For a group whose replica is gone, `restored.from` is only where
    // its log began when it was opened.
    const front = lsn(Math.max(this.front, Math.min(...needed)))
    for (const { begin } of described) assert(begin.from >= front, 'CKPT3: no group needs the log that is dropped')
    this.unsaved = { ...this.unsaved, bytes: 0 }
    this.writtenAt = wal.endLsn
    // Deletes have freed space, so another compaction is worth a try, even if the file keeps its
    // size.
    if (engine.removedBytes > wastedBytesMin && this.compactedTo !== undefined) this.compactedTo = 0
    const rows = others.map(({ member, metadata }) => member.metadataRow(metadata))
    engine.checkpoint(
      own.metadata,
      // Entries may be applied before they are durable in the log. The checkpoint must not become
      // valid before they are.
      durable => wal.flush(durable),
      error => {
        if (error === undefined) this.tell(described, front)
        else for (const { member } of described) if (!member.stopped) member.failed(error)
        done(error)
        if (error === undefined) this.step()
      },
      engine.isShared ? [logStartRow(front), ...rows] : [],
    )
    if (this.members.size === 1) return
    // A group that still needs old records copies them to the end, so that the next checkpoint can
    // drop them.
    const tooOld = wal.endLsn - copiedAfter * this.bytesBetween
    for (const { member, begin } of described) if (begin.from < tooOld) member.copyLog()
  }

  /**
   * Tells the replicas that the checkpoint is durable, then drops the log before `front`. A replica
   * that is told may ask for the next checkpoint at once. That has to wait (`telling`), because the
   * replicas not yet told would describe a log that starts before `front`.
   */
  private tell(described: readonly (Description & { readonly member: CheckpointMember })[], front: Lsn): void {
    this.telling = true
    for (const { member, begin } of described) member.inForce(begin)
    this.telling = false
    if (front <= this.front) return
    this.front = front
    this.deps.wal.dropFront(front)
  }

  /** A replica has stopped. Once all have, fails the waiting requests. */
  stopped(): void {
    if ([...this.members.values()].some(({ stopped }) => !stopped)) return
    const { wanted } = this
    this.wanted = []
    for (const done of wanted) done(new HarmonyError('CLOSED', 'no checkpoint was made: the replica was stopped'))
  }

  /**
   * Makes a last checkpoint if that saves the next start some work. A failure costs nothing,
   * because everything is in the log. Close the replicas first.
   */
  close(done: () => void): void {
    const { engine } = this.deps
    const areWhole = [...this.members.values()].every(({ isWhole }) => isWhole)
    engine.whenIdle(() => {
      const compact = (): void => {
        if (!areWhole || !this.isWasteful) return done()
        engine.compact(
          next => this.write(next),
          () => done(),
          { pagesPerRoundMax, freeShare, roundsMax: roundsAtClose },
        )
      }
      if (areWhole && this.isWorthIt(this.isTab ? inTabs.bytesMin : checkpointBytesAtClose)) this.write(compact)
      else compact()
    })
  }
}

/** Inputs of `chooseBase`. */
export interface LogView {
  readonly status: Pick<RaftStatus, 'firstIndex' | 'applied' | 'role' | 'progress' | 'configuration'>
  readonly endLsn: Lsn
  /** The last entry that begins before this position. */
  before(at: Lsn): Index
  /** Bytes of log kept for followers that were away for a moment. */
  readonly tailBytes: number
  /** Bytes of log kept without other members, for watches that are not open yet. Default: 0. */
  readonly loneTailBytes?: number
  /** No tail is kept for followers that are away. They get a snapshot when they return. */
  readonly isShrinking?: boolean
  /** A snapshot of this entry is being sent, so its receiver will need the entries after it. */
  readonly held: Index | undefined
  /** Watchers on this peer will read the entries after these. */
  readonly watched: Iterable<Index>
  /** A backup may lack the entries after this one. */
  readonly kept?: Index | undefined
}

/**
 * The last entry that the log may drop. The log keeps what is not applied, a tail if there are
 * other members, what watchers and a backup still need of that tail, what active followers still
 * need (up to a limit), and what follows a retained snapshot.
 */
export function chooseBase(view: LogView): Index {
  const { status, endLsn, before, tailBytes, loneTailBytes = 0, held, watched, kept } = view
  const { firstIndex, applied, role, progress, configuration } = status
  const alone = membersOf(configuration).length <= 1
  const behind = (bytes: number): Index => before(lsn(Math.max(0, endLsn - bytes)))
  const tail = behind(tailBytes)
  // A witness (a server that stores the log) may lack commits until it is the only voter. Only the
  // leader knows which, so the tail stays until then.
  const mayShrink = view.isShrinking && (configuration.witness === undefined || isWitnessed(configuration))
  let base: number = alone || mayShrink ? applied : Math.min(applied, tail)
  if (loneTailBytes > 0) base = Math.min(base, behind(loneTailBytes))
  for (const place of watched) if (place >= tail) base = Math.min(base, place)
  if (kept !== undefined) base = Math.min(base, Math.max(kept, tail))
  if (role === 'leader') {
    const patience = behind(tailBytes * patienceTails)
    for (const { match, active } of progress) if (active && match >= patience) base = Math.min(base, match)
  }
  if (held !== undefined) base = Math.min(base, held)
  return Math.max(base, firstIndex - 1) as Index
}
