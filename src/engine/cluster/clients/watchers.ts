/**
 * Watches on key ranges. A watcher receives each commit that changes its ranges once and in order,
 * and asks for more when it has processed the last ones. A slow watcher therefore holds no memory,
 * only a position in the log. If the log no longer goes back that far, or the peer took over
 * another history, the watcher receives `resync` and continues from there.
 *
 * WATCH1  Commits arrive whole, in log order, and at most once. None is missing between two of
 *       them, unless a `resync` stands between them.
 * WATCH2  A commit is reported after it was applied here, so a local read can see it.
 * WATCH3  A watcher's position is an index of the log. Only the log is retained for it.
 * WATCH4  A checkpoint keeps the entries that an open watcher has not read, if they are within the
 *       last 32 MiB of the log (`chooseBase` in `raft-group/checkpoints.ts`).
 */
import { type ByteRange, compareBytes, isInRange } from '../../../base/bytes.ts'
import type { CommitBudget } from '../../../base/commit-budget.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type Index, index, type Timestamp, timestamp } from '../../../base/ids.ts'
import { repeat } from '../../../base/repeat.ts'
import { partitionPoint } from '../../../base/search.ts'
import { sharedError } from '../../../base/shared-error.ts'
import type { Commit } from '../../raft-group/history.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'
import type { WriteOp } from '../../raft-group/state-machine/command.ts'
import { acrossId } from '../../raft-group/state-machine/phase.ts'
import { RangeIndex } from './range-index.ts'

/**
 * `ops` has the last operation on each key. `resync`: changes up to `at` may be missing, so the
 * receiver must read the present state.
 */
export interface WatchedCommit {
  readonly at: Timestamp
  readonly ops: readonly WriteOp[]
  readonly resync: boolean
  /** Id of the transaction across spaces that this is a part of. */
  readonly transaction?: string | undefined
}

export interface WatchersDeps {
  readonly commitBudget?: CommitBudget | undefined
  /** Undefined while the peer starts a new history. */
  replica(): Replica | undefined
  /** Why every operation is refused. */
  unusable(): HarmonyError | undefined
  onOpen(): void
  /** Calls back once this replica's state can be read, or with an error. */
  whenReadable(done: (error: HarmonyError | undefined) => void): void
}

type Next = (result: readonly WatchedCommit[] | HarmonyError) => void

/** Size of the cache of recent commits, which serves watchers that are slightly behind. */
const recentBytesMax = 4 * 1024 * 1024
const commitsAtOnce = 64
const bytesAtOnce = 256 * 1024
export const watchersMax = 100_000

export class Watchers {
  private readonly deps: WatchersDeps
  private readonly all = new Set<Watcher>()
  private readonly ranges = new RangeIndex<Watcher>()
  /** Commits after `recentFrom`, grouped by entry. Kept while there are watchers. */
  private recent: Commit[][] = []
  private recentFrom = index(0)
  /** The version of the state after `recentFrom`. */
  private recentSince = timestamp(0)
  private recentBytes = 0
  private later: (() => void)[] = []

  constructor(deps: WatchersDeps) {
    this.deps = deps
  }

  get size(): number {
    return this.all.size
  }

  /** For each watcher that is behind, the entry after which it still needs the log. */
  *places(): Iterable<Index> {
    for (const { needsLogAfter } of this.all) if (needsLogAfter !== undefined) yield needsLogAfter
  }

  /**
   * Starts after the entry `from`, with the commits newer than `behind`. If `from` is undefined, it
   * starts with a `resync`.
   */
  open(ranges: readonly ByteRange[], start: { readonly from: Index | undefined; readonly behind: Timestamp }): Watcher {
    if (this.all.size === 0) this.forget()
    // The index tells ranges apart by identity, and a caller may pass the same ones twice.
    const own = ranges.map(({ from, to }) => ({ from, to }))
    const watcher = new Watcher(this, own, start.from, start.behind)
    this.all.add(watcher)
    this.deps.onOpen()
    for (const range of own) this.ranges.add(range, watcher)
    return watcher
  }

  /** An entry with these writes was applied. */
  applied(at: Index, writes: readonly AppliedWrite[]): void {
    if (this.all.size === 0) return
    const concerned = new Set<Watcher>()
    const commits: Commit[] = []
    for (const write of writes) {
      if (write.ops.length === 0) continue
      commits.push({ index: at, at: write.at, ops: write.ops, transaction: acrossId(write.phase) })
      for (const op of write.ops) {
        this.recentBytes += heldBytes(op)
        this.ranges.at(op.key, watcher => concerned.add(watcher))
      }
    }
    if (commits.length === 0) return
    this.recent.push(commits)
    // Evicts a quarter at once, because each eviction moves the rest of the array.
    if (this.recentBytes > recentBytesMax) this.forgetOldest(0.75 * recentBytesMax, 1)
    this.deps.commitBudget?.charge(this)
    for (const watcher of concerned) watcher.wake(commits)
  }

  get cachedBytes(): number {
    return this.recentBytes
  }

  /** Evicts half of the cache. Called by the memory budget that it shares with other caches. */
  halve(): void {
    this.forgetOldest(this.recentBytes / 2, 0)
  }

  private forgetOldest(bytesMax: number, entriesMin: number): void {
    let count = 0
    while (this.recentBytes > bytesMax && count < this.recent.length - entriesMin) {
      const oldest = this.recent[count++] as Commit[]
      this.recentFrom = (oldest[0] as Commit).index
      this.recentSince = (oldest.at(-1) as Commit).at
      for (const { ops } of oldest) for (const op of ops) this.recentBytes -= heldBytes(op)
    }
    this.recent.splice(0, count)
  }

  /** A snapshot or another history replaced the applied state. */
  jumped(): void {
    this.forget()
    for (const watcher of this.all) watcher.jump()
  }

  close(why: HarmonyError): void {
    for (const watcher of [...this.all]) watcher.end(why)
  }

  /** Called by a watcher that has ended. */
  drop(watcher: Watcher): void {
    if (!this.all.delete(watcher)) return
    for (const range of watcher.ranges) this.ranges.remove(range)
    if (this.all.size === 0) this.forget()
  }

  /** Reads some of the commits after `after`. */
  read(
    after: Index,
    done: (part: { readonly commits: readonly Commit[]; readonly through: Index } | 'gone') => void,
  ): void {
    const replica = this.deps.replica()
    if (replica === undefined) return done('gone')
    const { applied } = replica
    if (after < this.recentFrom || this.recentFrom > applied) return replica.history.read(after, done)
    let next = partitionPoint(this.recent, ([first]) => first!.index <= after)
    const commits: Commit[] = []
    while (next < this.recent.length && commits.length < commitsAtOnce)
      commits.push(...(this.recent[next++] as Commit[]))
    done({ commits, through: next === this.recent.length ? applied : (commits.at(-1) as Commit).index })
  }

  /**
   * An index such that all commits newer than `since` come after it. Undefined if the cache of
   * recent commits does not go back that far, and the log has to be searched.
   */
  find(since: Timestamp): Index | undefined {
    if (this.all.size === 0 || since < this.recentSince) return undefined
    const older = this.recent.findLast(commits => (commits.at(-1) as Commit).at <= since)
    return older === undefined ? this.recentFrom : (older[0] as Commit).index
  }

  get appliedIndex(): Index {
    return this.deps.replica()?.applied ?? index(0)
  }

  /** Returns the version of the present state, and waits until there is one. */
  present(done: (at: { readonly index: Index; readonly at: Timestamp } | HarmonyError) => void): void {
    const unusable = this.deps.unusable()
    if (unusable !== undefined) return done(unusable)
    this.deps.whenReadable(error => {
      const replica = this.deps.replica()
      if (error === undefined && replica !== undefined) done({ index: replica.applied, at: replica.stateTimestamp })
      // The peer may be starting a new history: try again at the next tick.
      else this.later.push(() => this.present(done))
    })
  }

  /** Called regularly. */
  tick(): void {
    const due = this.later
    this.later = []
    for (const run of due) run()
  }

  /** Empties the cache of recent commits, which then starts at the applied state. */
  private forget(): void {
    this.recent = []
    this.recentBytes = 0
    this.deps.commitBudget?.release(this)
    this.recentFrom = this.appliedIndex
    this.recentSince = this.deps.replica()?.stateTimestamp ?? timestamp(0)
  }
}

const ended = sharedError(() => new HarmonyError('CLOSED', 'this watch has ended'))

export class Watcher {
  readonly ranges: readonly ByteRange[]
  private readonly owner: Watchers
  /**
   * The watcher has received or skipped everything up to this entry. Undefined: it receives
   * `resync` next.
   */
  private place: Index | undefined
  /** Commits up to this version were delivered before, even those of entries after `place`. */
  private behind: Timestamp
  private asked: Next | undefined
  /** The watcher is at the end of the log, so `wake` passes new commits to it directly. */
  private parked = false
  private isProgressRequested = false
  private why: HarmonyError | undefined
  /**
   * Incremented when the state is replaced or the watch ends, which cancels the reads in progress.
   */
  private generation = 0

  constructor(owner: Watchers, ranges: readonly ByteRange[], from: Index | undefined, behind: Timestamp) {
    this.owner = owner
    this.ranges = ranges
    this.place = from
    this.behind = behind
  }

  /** Undefined while the watcher has received everything, or waits for a `resync`. */
  get needsLogAfter(): Index | undefined {
    return this.parked ? undefined : this.place
  }

  /** Waits for the next commits, or for `requestProgress`. Call it again only after `done`. */
  next(done: Next): void {
    if (this.why !== undefined) return done(this.why)
    if (this.asked !== undefined) {
      return done(
        new HarmonyError('VALIDATION', 'this watch is already waiting: await the last call before the next one'),
      )
    }
    this.asked = done
    this.advance()
  }

  /**
   * Ends a pending `next` with the commits that there are by now, perhaps none. After an answer
   * without commits, the watcher has received everything that was applied when `requestProgress`
   * was called.
   */
  requestProgress(): void {
    if (this.asked === undefined) return
    if (!this.parked) {
      this.isProgressRequested = true
      return
    }
    this.place = this.owner.appliedIndex
    this.finish([])
  }

  close(): void {
    this.end(ended())
  }

  end(why: HarmonyError): void {
    if (this.why !== undefined) return
    this.why = why
    this.generation++
    this.owner.drop(this)
    this.finish(why)
  }

  /** The state was replaced, so the position means nothing. The next answer is a `resync`. */
  jump(): void {
    this.generation++
    this.lose()
    if (this.asked !== undefined) this.advance()
  }

  /** Receives the commits of one entry. */
  wake(commits: readonly Commit[]): void {
    if (!this.parked) return
    const found = commits.map(commit => this.within(commit)).filter(commit => commit !== undefined)
    if (found.length === 0) return
    this.place = (commits[0] as Commit).index
    this.finish(found)
  }

  private lose(): void {
    this.place = undefined
    this.behind = timestamp(0)
  }

  private finish(result: readonly WatchedCommit[] | HarmonyError): void {
    const { asked } = this
    this.asked = undefined
    this.isProgressRequested = false
    // A parked watcher has seen everything that is applied, so it resumes from here.
    if (this.parked && this.place !== undefined && result instanceof HarmonyError) this.place = this.owner.appliedIndex
    this.parked = false
    asked?.(result)
  }

  private advance(): void {
    this.parked = false
    const { generation } = this
    if (this.place === undefined) {
      this.owner.present(present => {
        if (generation !== this.generation) return
        if (present instanceof HarmonyError) return this.finish(present)
        this.place = present.index
        this.finish([{ at: present.at, ops: [], resync: true }])
      })
      return
    }
    // With a narrow range, there may be nothing for this watcher in hundreds of parts of the log.
    repeat(again => {
      this.owner.read(this.place as Index, part => {
        if (generation !== this.generation) return
        if (part === 'gone') {
          this.lose()
          return this.advance()
        }
        const found: WatchedCommit[] = []
        let bytes = 0
        for (const commit of part.commits) {
          // Commits of one entry are delivered together.
          const isFull = found.length >= commitsAtOnce || bytes > bytesAtOnce
          if (isFull && commit.index !== this.place) return this.finish(found)
          this.place = commit.index
          const one = this.within(commit)
          if (one === undefined) continue
          found.push(one)
          for (const op of one.ops) bytes += bytesOf(op)
        }
        this.place = part.through
        if (found.length > 0) this.finish(found)
        else if (part.through < this.owner.appliedIndex) again()
        else if (this.isProgressRequested) this.finish(found)
        else this.parked = true
      })
    })
  }

  /**
   * The part of a commit that lies in the watched ranges; undefined if it has nothing new there.
   */
  private within({ at, ops, transaction }: Commit): WatchedCommit | undefined {
    if (at <= this.behind) return undefined
    const mine = ops.filter(({ key }) => this.ranges.some(range => isInRange(key, range)))
    if (mine.length === 0) return undefined
    return { at, ops: mine.length === 1 ? mine : lastOfEach(mine), resync: false, transaction }
  }
}

export const bytesOf = (op: WriteOp): number => op.key.length + 32 + (op.type === 'put' ? op.value.length : 0)
/** The memory that a cached operation takes. For a small one, that is mostly object overhead. */
const heldBytes = (op: WriteOp): number => bytesOf(op) + 600

/** If a commit writes a key twice, keeps the last operation. */
function lastOfEach(ops: readonly WriteOp[]): readonly WriteOp[] {
  const sorted = ops.map((op, i) => ({ op, i })).sort((a, b) => compareBytes(a.op.key, b.op.key) || a.i - b.i)
  return sorted
    .filter(({ op }, i) => i + 1 === sorted.length || compareBytes(op.key, sorted[i + 1]!.op.key) !== 0)
    .map(({ op }) => op)
}
