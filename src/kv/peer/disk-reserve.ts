/**
 * Keeps an import from filling this peer's disk. A write that finds the disk full pauses the peer,
 * and a paused peer can neither discard a staged file nor finish a committed one. So before each
 * step, the import says what it still has to write, and is refused here while it can still go back.
 *
 * - The space for pages is reserved by lengthening the page file (PAGE9). Free space elsewhere
 *   would prove nothing, because Chromium grants quota to each file in powers of two.
 * - The space for the log is tried with a temporary file. To keep that amount small, a step waits
 *   for a checkpoint whenever the log has grown by a *window*.
 * - IndexedDB can reserve nothing, so there the space for both is only tried (PAGE11).
 *
 * For example, a file of 24 MB reserves 51 MB, for its parts and its data, and needs 13 MB more for
 * the log. No reserve is stored: after a crash it is free space at the end of the page file, which
 * the end of the import cuts off, or else the next compaction.
 *
 * IMPORT5  An import is committed only while its peer has the space to finish it. It is refused
 *       while the peer still has the space to discard it.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import type { Peer } from '../../engine/cluster/peer.ts'
import { membershipOf } from '../../engine/cluster/peer-types.ts'
import { probeFile } from '../../engine/recovery/disk-space-probe.ts'
import type { Store } from '../../engine/recovery/store.ts'
import type { Clock, Done, PageFile } from '../../platform.ts'
import { pause } from '../clocks/pause.ts'
import type { DiskNeed, DiskRequest } from '../ports/ports.ts'
import { later } from './outcome.ts'

const mebibyte = 1024 * 1024
/** A log takes and frees its space in files of up to this size. */
const logPieceBytes = 4 * mebibyte
/** A window is this share of the file. Each checkpoint may write all pages that are in memory. */
const windowShare = 1 / 8
/** Zeros are written in slices, so that the peer goes on answering. */
const sliceBytes = 16 * mebibyte
/** For the heads of records, the tables of a checkpoint, and small writes of the app. */
const margin = { share: 1 / 64, bytes: 64 * 1024 } as const
/** What the log takes, roughly, to delete an old row. */
const deletionBytes = 64
/** A claim ends if its import has made no step for this long, because its tab may be gone. */
const lapseMs = 60_000

export interface DiskReserveDeps {
  clock(): Clock
  peer(): Peer
  store(): Store
  /** The rows of all spaces. */
  size(): { readonly keys: number; readonly bytes: number }
  checkpoint(): Promise<void>
}

interface Claim {
  /** Undefined if this peer only finishes or discards the import. */
  readonly need: DiskNeed | undefined
  cancelLapse(): void
}

/** The disk has space until the log reaches `logEnd`, if it keeps at most `keptBytes`. */
interface Secured {
  readonly store: Store
  readonly logEnd: number
  readonly keptBytes: number
}

export class DiskReserve {
  private readonly deps: DiskReserveDeps
  /** By the name of their import. Small imports into different spaces run side by side. */
  private readonly claims = new Map<string, Claim>()
  private secured: Secured | undefined
  /** Requests take turns. Never rejects. */
  private last: Promise<unknown> = Promise.resolve()

  constructor(deps: DiskReserveDeps) {
    this.deps = deps
  }

  /** @throws QUOTA, and the errors of the files; only for the type `need`. */
  request(name: string, request: DiskRequest): Promise<void> {
    const { pages } = this.deps.store()
    if ((pages.extend ?? pages.trySpace) === undefined) return Promise.resolve()
    const result = this.last.then(() => this.answer(name, request))
    this.last = result.catch(() => {})
    return result
  }

  /** Gives back all that is reserved. Call it before the files close, which frees their quota. */
  release(): void {
    for (const { cancelLapse } of this.claims.values()) cancelLapse()
    if (this.claims.size > 0) this.deps.store().engine.pageSpace.reserve(0)
    this.claims.clear()
    this.secured = undefined
  }

  private async answer(name: string, request: DiskRequest): Promise<void> {
    const { claims, deps } = this
    const former = claims.get(name)
    former?.cancelLapse()
    const claim: Claim = { need: request.type === 'need' ? request : former?.need, cancelLapse() {} }
    claims.set(name, claim)
    if (request.type === 'end') return this.settle(request.isDiscarded).finally(() => this.end(name))
    // The claim lapses only between steps, because a large reserve may take minutes to write.
    return this.prepare(request).finally(() => {
      if (claims.get(name) === claim) claim.cancelLapse = deps.clock().after(lapseMs, () => this.end(name))
    })
  }

  private async prepare(request: Exclude<DiskRequest, { type: 'end' }>): Promise<void> {
    const { deps } = this
    const share = Math.max(logPieceBytes, windowShare * request.fileBytes)
    const windowBytes = Math.min(share, deps.peer().checkpoints.bytesBetween)
    await new Promise<void>(resolve => deps.peer().checkpoints.whenIdle(resolve))
    // If this fails, the step's own write says why.
    if (deps.peer().checkpoints.loggedBytes >= windowBytes) await deps.checkpoint().catch(() => {})
    if (request.type === 'need') await this.secure(windowBytes)
  }

  private end(name: string): void {
    const { claims } = this
    claims.get(name)?.cancelLapse()
    if (claims.size > 1) claims.delete(name)
    else if (claims.has(name)) this.release()
  }

  /** Writes the last pages while their space is reserved, and frees that of a discarded file. */
  private async settle(isDiscarded: boolean): Promise<void> {
    const { deps } = this
    if (this.secured === undefined && !isDiscarded) return
    try {
      await deps.checkpoint()
      if (!isDiscarded || this.claims.size > 1) return
      deps.store().engine.pageSpace.reserve(0)
      await new Promise<void>(resolve => deps.peer().checkpoints.shrinkIfWasteful(resolve))
    } catch {
      // The import has ended either way, and an idle peer compacts its file by itself.
    }
  }

  private async secure(windowBytes: number): Promise<void> {
    const { deps, secured } = this
    const [store, peer] = [deps.store(), deps.peer()]
    const { wal, engine } = store
    const needs = [...this.claims.values()].flatMap(({ need }) => need ?? [])
    const sum = (of: (need: DiskNeed) => number): number => needs.reduce((bytes, need) => bytes + of(need), 0)
    const [stagingBytes, dataBytes] = [sum(need => need.stagingBytes), sum(need => need.dataBytes)]
    const stepBytes = sum(need => need.stepBytes * timesLogged(need))
    const old = needs.some(({ clears }) => clears) ? deps.size() : { keys: 0, bytes: 0 }
    const clearingBytes = Math.min(old.bytes, old.keys * deletionBytes)
    const loggedBytes = stagingBytes + clearingBytes + sum(need => need.dataBytes * timesLogged(need))
    const { hasOtherMembers } = membershipOf(peer.id, peer.summary().raft)
    const keptBytes = windowBytes + stepBytes + peer.checkpoints.tailBytesMax(hasOtherMembers, windowBytes / 2)
    if (secured?.store === store && wal.endLsn + loggedBytes <= secured.logEnd && keptBytes <= secured.keptBytes) return

    // The end of each extent is unused. That weighs more in the short ones of a value's own pages,
    // but a staged import frees its parts as it writes those.
    const { slack } = engine.pageSpace
    const rowBytes = Math.max((stagingBytes + dataBytes) * (1 + slack), dataBytes * (1 + 4 * slack))
    const pastBytes = Math.min(store.history.bytes, old.bytes)
    const pagesEnd = engine.pageSpace.lengthFor(withMargin(rowBytes + pastBytes + engine.uncheckpointedBytes))
    const appendedBytes = withMargin(loggedBytes)
    const logEnd = wal.endLsn + appendedBytes
    const logBytes = wal.spaceFor(appendedBytes) ?? logGrowth(wal.endLsn - wal.startLsn, appendedBytes, keptBytes)
    const { pages } = store
    const formerEnd = pages.bytes
    const neededBytes = pages.quotaFor?.(pagesEnd, logBytes) ?? Math.max(0, pagesEnd - formerEnd) + logBytes
    try {
      engine.pageSpace.reserve(pagesEnd)
      if (pages.trySpace === undefined) await this.take(store, pagesEnd, inWholeSectors(logBytes))
      else await call(done => pages.trySpace!(inWholeSectors(neededBytes), done))
    } catch (cause) {
      // The log needs that space to discard the import.
      engine.pageSpace.reserve(engine.pageSpace.isReserved ? formerEnd : 0)
      if (!isHarmonyError(cause, 'QUOTA')) throw cause
      const message = `It needs at least ${Math.ceil(neededBytes / mebibyte)} MiB of free space.`
      throw new HarmonyError('QUOTA', message, { cause })
    }
    this.secured = { store, logEnd, keptBytes }
  }

  /**
   * Chromium keeps the quota that it has granted to a file until that is closed. So the temporary
   * file asks first, and a refusal leaves nothing behind.
   */
  private async take({ directory, pages }: Store, pagesEnd: number, logBytes: number): Promise<void> {
    const probe = await later<PageFile>(done =>
      directory.openPages(probeFile, opened => done(opened.ok ? opened.value : opened.error)),
    )
    try {
      await call(done => probe.extend!(0, logBytes, done))
      while (pages.bytes < pagesEnd) {
        await call(done => pages.extend!(Math.min(pagesEnd, pages.bytes + sliceBytes), pagesEnd, done))
        await call(done => pages.sync(done))
        if (pages.bytes < pagesEnd) await pause(this.deps.clock(), 0)
      }
      await call(done => probe.extend!(Math.min(logBytes, sliceBytes), logBytes, done))
    } finally {
      await new Promise(resolve => probe.close(() => directory.remove(probeFile, resolve)))
    }
  }
}

const call = (start: (done: Done) => void): Promise<undefined> => later<undefined>(start)

/** A commit across spaces is in the log of its participant, and in the decision of its home. */
const timesLogged = ({ isAcross }: DiskNeed): number => (isAcross ? 2 : 1)

const withMargin = (bytes: number): number => Math.ceil(bytes * (1 + margin.share)) + margin.bytes

const inWholeSectors = (bytes: number): number => Math.ceil(bytes / 4096) * 4096

/**
 * How much a log grows on the disk. Its first file may be partly dropped, and its last one partly
 * unused. The files of a short log are smaller, because each has twice the size of the one before.
 */
function logGrowth(heldBytes: number, appendedBytes: number, keptBytes: number): number {
  const usedBytes = Math.min(appendedBytes, Math.max(0, logPieceBytes + keptBytes - heldBytes))
  return usedBytes + Math.min(logPieceBytes, 2 * (heldBytes + appendedBytes))
}
