/**
 * Serves the watches of one guest: delivers the commits in the watched ranges, at a limited pace,
 * and without what the guest may not read.
 *
 * When the guest may read other things than before, all its watches end: for good if their keys are
 * unauthorized now. Otherwise the guest starts them again (`guest-core.ts`), and learns from the
 * fingerprint (a hash) of its rights that it has to read again. After a lost connection it is the
 * same.
 *
 * U13 for commits: one that the guest could not watch in its own version is left out. A `resync`,
 * which tells the guest to read again, takes its place.
 */
import { type ByteRange, isInRange } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type CoreBatch, packBatches, unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { Clock } from '../../../platform.ts'
import { ForGuest, overLimit } from '../protocol/errors.ts'
import { watchRangesMax } from '../protocol/requests.ts'
import { isRow } from '../protocol/rows.ts'
import type { DocumentRights } from '../rules/document-rights.ts'
import type { GuestLimits } from '../rules/limits.ts'
import { firstOf, type ReadRights } from '../rules/read-rights.ts'
import type { GuestQueue } from './guest-queue.ts'
import type { RightsWatch } from './rights-watch.ts'
import type { SharedWatch, SharedWatches } from './shared-watches.ts'
import type { WatchedWatermark } from './watched-watermark.ts'

const pauseMsMax = 60_000

export type Rights = Pick<RightsWatch, 'current' | 'fingerprint' | 'during' | 'reach' | 'lookBack'>

/** The next commits, packed, or why there are none. */
type Reply = (commits: Uint8Array | { readonly error: unknown }) => void

/** Commits, packed if many guests get the same. */
type Found = Uint8Array | readonly CoreBatch[]

export interface WatchesDeps {
  readonly core: { readonly clock: Pick<Clock, 'now' | 'after'> }
  readonly watches: SharedWatches
  readonly queue: Pick<GuestQueue, 'add' | 'paceMs'>
  readonly limits: GuestLimits
}

interface Watched {
  readonly shared: SharedWatch
  readonly ranges: readonly ByteRange[]
  readonly rights: Rights
  /** The rights with which the watch has started, and their fingerprint. */
  readonly allowed: ReadRights
  readonly fingerprint: number
  /** Undefined: the guest watches no collections. */
  readonly documents: DocumentRights | undefined
  readonly watermark: WatchedWatermark | undefined
  /** Undefined while the guest has not asked. */
  reply: Reply | undefined
  isProgressRequested: boolean
  /** Ends the pause before the next answer. */
  wake: (() => void) | undefined
  answeredMs: number
  isOver: boolean
  /** Why the host has ended it. */
  end: ForGuest | undefined
}

const idle = {
  reply: undefined,
  isProgressRequested: false,
  wake: undefined,
  answeredMs: 0,
  isOver: false,
  end: undefined,
}

export class GuestWatches {
  private readonly deps: WatchesDeps
  /** How long the guest has to wait, because it has received much. */
  private readonly debtMs: () => number
  private readonly watches = new Map<number, Watched>()
  private starting = 0
  private startingRanges = 0
  private next = 1
  private isOver = false

  constructor(deps: WatchesDeps, debtMs: () => number) {
    this.deps = deps
    this.debtMs = debtMs
  }

  /** The number of watches, including those that are starting. */
  get count(): number {
    return this.watches.size + this.starting
  }

  /** @param rights Asked again when the watch has started. */
  async start(
    ranges: readonly ByteRange[],
    since: number | undefined,
    rights: Rights,
    watermark?: WatchedWatermark,
  ): Promise<{ watch: number; version: number; rights: number }> {
    const inUse = [...this.watches.values()].reduce((sum, watched) => sum + watched.ranges.length, this.startingRanges)
    if (inUse + ranges.length > watchRangesMax)
      throw overLimit('watches', `the watches of a guest have at most ${watchRangesMax} keys and ranges`)
    this.starting++
    this.startingRanges += ranges.length
    try {
      const { fingerprint, current: allowed } = rights
      const refusal = refusalOf(ranges, allowed)
      if (refusal !== undefined) throw new ForGuest(refusal)
      const isOfRows = ranges.some(({ from }) => from !== undefined && isRow(from))
      const documents = isOfRows ? allowed.documents : undefined
      const all = documents?.watched(ranges, since) ?? ranges
      const shared = await this.deps.watches.open(watermark ? [watermark.range, ...all] : all, since)
      const watch = this.next++
      this.watches.set(watch, { ...idle, shared, ranges, rights, allowed, fingerprint, documents, watermark })
      if (this.isOver) this.end(watch)
      this.check(rights)
      return { watch, version: shared.version, rights: fingerprint }
    } finally {
      this.starting--
      this.startingRanges -= ranges.length
    }
  }

  /** Replies with the next commits. Returns false if the guest has asked for them already. */
  ask(watch: number, reply: Reply): boolean {
    const watched = this.watches.get(watch)
    if (watched === undefined) reply({ error: new HarmonyError('CLOSED', 'there is no such watch') })
    else if (watched.reply !== undefined) return false
    else {
      watched.reply = commits => {
        watched.reply = undefined
        watched.isProgressRequested = false
        watched.answeredMs = this.deps.core.clock.now()
        reply(commits)
        // The guest starts another one, if it still wants to know.
        if (!(commits instanceof Uint8Array)) this.end(watch)
      }
      this.schedule(watched)
    }
    return true
  }

  /**
   * All guests have their turn at the same times, so that they get the same commits, which are
   * packed once.
   */
  private schedule(watched: Watched): void {
    const { clock } = this.deps.core
    const { paceMs } = this.deps.queue
    const nowMs = clock.now()
    // A guest that requests progress gets its commits earlier, but no more bytes.
    const turnMs = watched.isProgressRequested ? 0 : (Math.floor(watched.answeredMs / paceMs) + 1) * paceMs
    const pauseMs = Math.min(Math.max(turnMs - nowMs, this.debtMs()), pauseMsMax)
    watched.wake = undefined
    if (pauseMs < 1 || watched.end !== undefined || watched.isOver) {
      this.deps.queue.add(() => this.deliver(watched))
      return
    }
    const cancel = clock.after(pauseMs, () => this.schedule(watched))
    watched.wake = () => {
      cancel()
      this.schedule(watched)
    }
  }

  private deliver(watched: Watched): void {
    const { shared, end, documents, rights, allowed } = watched
    if (end !== undefined) return watched.reply?.({ error: end })
    const from = shared.version + 1
    const packed = documents === undefined && watched.watermark === undefined ? shared.packed() : undefined
    const isAllowed = (): boolean => rights.during(from, shared.version) === allowed
    if (packed !== undefined && isAllowed()) return watched.reply?.(packed)
    if (packed === undefined && watched.isProgressRequested) shared.requestProgress()
    const readable =
      packed === undefined
        ? shared.next().then(commits => readableIn(commits, watched))
        : rights
            .reach(shared.version)
            .then<Found>(() => (isAllowed() ? packed : readableIn(unpackBatches(packed), watched)))
    readable.then(
      found => {
        if (watched.end !== undefined) watched.reply?.({ error: watched.end })
        else if (found instanceof Uint8Array) watched.reply?.(found)
        else if (found.length > 0 || watched.isProgressRequested) watched.reply?.(packBatches(found))
        else {
          // Nothing in these commits was for this guest.
          watched.answeredMs = this.deps.core.clock.now()
          this.schedule(watched)
        }
      },
      error => watched.reply?.({ error: watched.end ?? error }),
    )
  }

  requestProgress(watch: number): void {
    const watched = this.watches.get(watch)
    if (watched?.reply === undefined) return
    watched.isProgressRequested = true
    if (watched.wake !== undefined) watched.wake()
    else watched.shared.requestProgress()
  }

  end(watch: number): void {
    const watched = this.watches.get(watch)
    if (watched === undefined) return
    this.watches.delete(watch)
    watched.isOver = true
    watched.wake?.()
    watched.shared.close()
  }

  /** Ends the watches that were started with other rights. */
  check({ current, fingerprint }: Rights): void {
    for (const watched of this.watches.values()) {
      if (watched.fingerprint === fingerprint || watched.end !== undefined) continue
      watched.end = new ForGuest(refusalOf(watched.ranges, current) ?? otherRights())
      watched.wake?.()
      watched.shared.close()
    }
  }

  close(): void {
    this.isOver = true
    for (const watch of [...this.watches.keys()]) this.end(watch)
  }
}

const otherRights = (): HarmonyError =>
  new HarmonyError('SNAPSHOT_TOO_OLD', 'the rules let this guest read other things now; read again')

const refusalOf = (ranges: readonly ByteRange[], rights: ReadRights): HarmonyError | undefined =>
  firstOf(ranges, range => rights.refusesRange(range, true))

/** What the guest may read of these commits, without those in which that is nothing. */
async function readableIn(commits: readonly CoreBatch[], watched: Watched): Promise<readonly CoreBatch[]> {
  const { documents, ranges, rights } = watched
  const isAsked = (key: Uint8Array): boolean => ranges.some(range => isInRange(key, range))
  const cut = documents === undefined ? commits : await documents.readable(commits, isAsked, ranges)
  const [oldest, newest] = [commits[0], commits.at(-1)]
  if (oldest === undefined || newest === undefined) return []
  await rights.lookBack(oldest.version)
  await rights.reach(newest.version)
  const found: CoreBatch[] = []
  for (const [i, readable] of cut.entries()) {
    const commit = watched.watermark?.addTo(readable, commits[i]!) ?? readable
    const { version, resync, ops } = commit
    if (!resync && ops.length === 0) continue
    if (ops.length === 0 || couldWatch(rights.during(version, version), watched)) found.push(commit)
    else {
      // One `resync` replaces several consecutive ones.
      if (found.at(-1)?.ops.length === 0) found.pop()
      found.push({ version, resync: true, ops: [] })
    }
  }
  return found
}

/** Whether these rights give the guest the same parts of a commit as those of its watch. */
function couldWatch(rights: ReadRights | undefined, { allowed, ranges, documents }: Watched): boolean {
  if (rights === undefined || rights === allowed) return rights !== undefined
  return (documents === undefined || rights.documents?.text === documents.text) && !refusalOf(ranges, rights)
}
