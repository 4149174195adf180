/**
 * Decides when a peer makes a checkpoint, and how much of the log each checkpoint lets go. A
 * checkpoint records where the log continues after it
 * (`raft-group/state-machine/checkpoint-metadata.ts`). Once it is durable, the log before that
 * point is dropped.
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
 * A checkpoint is made after an eighth of that if it is cheap: if the pages that it has to write
 * are at most this many times as large as the log that it saves.
 */
const soonerShare = 8
const cheapPages = 4
/** If there is less log than this when the store closes, the next start replays it instead. */
const checkpointBytesAtClose = 64 * 1024
/** A peer that has had no writes for `idleMs` checkpoints this much log. */
const idleMs = 3000
const checkpointBytesIdle = 1024 * 1024
/**
 * A tab is ended without closing at every reload, and then replays its log in code that is not
 * compiled yet, while its user waits. So it checkpoints as little as `bytesMin`: once it has had no
 * writes for `pauses` times as long as the checkpoint would take, or else once that log is `ages`
 * times as old. Writers then lose about 1 / `ages` of their time at most.
 */
const inTabs = { bytesMin: 16 * 1024, waitMsMin: 300, pauses: 6, ages: 25 } as const
/** The next page waits for the store while a tab makes its last checkpoint. */
const atOnceMsMax = 400
/**
 * A lone tab keeps this share of a tail, 256 KiB. When another tab takes over, the watches of all
 * tabs continue from there.
 */
const loneTabShare = 1 / 128
/**
 * A lone host keeps a tail for members that return. Opening the store reads it, and a small room is
 * cheaper to download again. So it is a multiple of the data, from 1 MiB up to a whole tail.
 */
const memberTail = { shareMin: 1 / 32, timesData: 4 } as const
/**
 * The log keeps this many tails for a follower that is alive, before that follower has to get a
 * snapshot.
 */
const patienceTails = 4
/**
 * If a group still needs a record after this many checkpoints, its records are appended again. A
 * group without a majority would otherwise keep the log of all others.
 */
const copiedAfter = 4

const heldTails = 8
const heldStates = 4

/**
 * Each checkpoint of a growing database needs room beside the one before, so the page file may end
 * up twice as large as its content. If a quarter of it is free, a peer without other work compacts
 * it, until a tenth is.
 */
const wastefulShare = 1 / 4
const wastedBytesMin = 1024 * 1024
const freeShare = 0.1
/** Pages moved between two checkpoints while the database is closing, and has no other work. */
const pagesPerRoundMax = 8192
/** Callers wait for `close`. The next pause, or the next close, continues. */
const roundsAtClose = 4

/**
 * Bytes of log kept for the receivers of a retained snapshot, and a multiple of that after one was
 * released (`raft-group/snapshot/source.ts`). Past the limit the snapshot is released, and its
 * receivers restart with a newer one. A large snapshot takes long to send, so four times its size
 * may be written meanwhile.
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
  /** The start of the log that the replica's newest note needs. */
  readonly from: Lsn
  readonly stopped: boolean
  /**
   * The replica's state is the one after some entry, so it can be described. That still holds after
   * a clean close.
   */
  readonly isWhole: boolean
  /** The replica is in the middle of an entry, and will soon be whole again. */
  readonly isApplying: boolean
  /** The replica's newest note is out of date, or retains a part of the log. */
  readonly needsMetadata: boolean
  describe(): Description
  /** The row in which the checkpoint keeps the note. */
  metadataRow(metadata: Uint8Array): Change
  /** The checkpoint that has this description is durable. */
  inForce(begin: LogBegin): void
  /** Appends what the group needs of the log again, so that the log before can be dropped. */
  copyLog(): void
  failed(error: unknown): void
}

export interface CheckpointsDeps {
  readonly engine: PagedEngine
  readonly wal: Wal
  readonly clock: Pick<Clock, 'now'>
  /** The other groups of the store. Those without a replica keep their notes, and their log. */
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
  /** Work in the background, which no client waits for, has met a damaged page. */
  damaged(error: HarmonyError): void
}

export class Checkpoints {
  /** Log between two checkpoints. About as much is kept for followers. */
  readonly bytesBetween: number
  readonly keepsLog: boolean
  private readonly deps: CheckpointsDeps
  private readonly isTab: boolean
  private readonly members = new Map<GroupId, CheckpointMember>()
  /** Replicas that wait between two entries until a checkpoint has begun. */
  private readonly held = new Map<CheckpointMember, () => void>()
  /** The log before this position was dropped, or never needed. */
  private front = lsn(0)
  private wanted: Done[] = []
  private awaiting = false
  /** Some replicas do not know of the newest checkpoint yet. */
  private telling = false
  /** The log since the last checkpoint: its size, its last change, and when it became worth one. */
  private unsaved = { bytes: 0, sinceMs: 0, worthMs: 0 }
  /** Size of the page file after the last attempt to compact it; undefined during one. */
  private compactedTo: number | undefined = 0
  /** The calls of `shrink` that are running. */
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

  /**
   * Each replica adds itself when it starts. That of group 0 is the first, and begins a new history
   * if there was one before.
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
   * A replica asks this between two steps of applying entries. If several groups are busy, one of
   * them is always in the middle of an entry. So those that are not wait until a checkpoint that is
   * due has begun; `resume` is called then.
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

  /** Called at intervals. */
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
    // A checkpoint would fail, and stop the replicas: what is undamaged could not be read any more.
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
    const { fileBytes, usedBytes } = this.deps.engine.fileSize
    const wasted = fileBytes - usedBytes
    if (this.compactedTo === undefined || this.compactedTo === fileBytes) return false
    return wasted > Math.max(wastedBytesMin, wastefulShare * fileBytes)
  }

  /** A caller wants the space of the log back. See `LogView.isShrinking`. */
  get isShrinking(): boolean {
    return this.shrinking > 0
  }

  /** Returns the tail of the log to the file system, too. Errors: as `compact`. */
  shrink(done: Completion<Compacted>): void {
    this.shrinking++
    this.compact(compacted => {
      this.shrinking--
      done(compacted)
    })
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
      // Nothing is gained by waiting for a group whose state is being replaced.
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

  private write(done: Done): void {
    const { engine, wal, groups } = this.deps
    const described = [...this.members.values()]
      .filter(member => member.needsMetadata || member.group === 0)
      .map(member => ({ member, ...member.describe() }))
    const [own, ...others] = described
    if (own === undefined) return done(undefined)
    // A replica that is not described needs no log.
    const needed = described.map(({ begin }) => begin.from)
    for (const { restored } of groups.opened) if (!this.members.has(restored.group)) needed.push(restored.from)
    // Of a group whose replica is gone, the store only knows where its log began at first.
    const front = lsn(Math.max(this.front, Math.min(...needed)))
    for (const { begin } of described) assert(begin.from >= front, 'CKPT3: no group needs the log that is dropped')
    this.unsaved = { ...this.unsaved, bytes: 0 }
    // Another compaction is worth a try, even if the file keeps its size.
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
    const tooOld = wal.endLsn - copiedAfter * this.bytesBetween
    for (const { member, begin } of described) if (begin.from < tooOld) member.copyLog()
  }

  /**
   * A replica that is told of a checkpoint may ask for the next at once. Replicas not yet told
   * still rely on the log before `front`, so they must neither be described nor lose that log.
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
  // A witness that is not the only voter yet may lack commits, and only the leader knows which.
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
