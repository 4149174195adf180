/**
 * Drives a merge. A device that joins a room with `onConflict: 'merge'` has staged its former data,
 * and this adds them to the room in batches.
 *
 * Every open handle continues an unfinished merge, so that neither a crash nor a closed tab stops
 * it. Each batch commits with a *watermark*, a row that says how far the merge has come, so two
 * handles never add the same batch.
 *
 *   idle     no loop runs in the background
 *   goingOn  the status shows a merge and a quorum, so `goOn` adds batches, with backoff
 *   closed   the database has closed
 *
 * Callers that wait for the merge, such as `join` and `openDatabase`, share the same run.
 */

import type { Database, MergeConflict, Merged } from '../../../api/types.ts'
import { assert } from '../../../base/assert.ts'
import { Backoff } from '../../../base/backoff.ts'
import { failureOf, HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { isLevelRefusal } from '../../../base/levels.ts'
import type { Cancel } from '../../../platform.ts'
import { endsWithin, pause } from '../../clocks/pause.ts'
import { timeoutClock } from '../../clocks/timeout-clock.ts'
import { isFullRoom } from '../../ports/full-room.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { Backend, Data, HostedMerging, MergeConflicts, Merging, StatusSnapshot } from '../../ports/ports.ts'
import type { LayersAbove } from '../layers/layers-above.ts'
import { untilOnScreen } from '../live/live-query-registry.ts'
import type { DatabaseParts, WaitingDrafts } from '../rooms.ts'
import type { LoadMerge } from './adding.ts'
import type { MergeWork } from './hosted.ts'

const retryPolicy = { minMs: 200, maxMs: 30_000 }
/** How long the caller of a join waits while no batch can be added. */
const patienceMs = 60_000
/** The same for `openDatabase`, which does not fail. */
const openPatienceMs = 5_000
/**
 * The time limit for asking the drafts whether they free space. They may be waiting for the merge.
 */
const askMs = 10_000
/** What a join returns at most. */
const returnedMax = { conflicts: 1000, bytes: 16 * 1024 * 1024 } as const

export class Merges {
  private readonly db: Database
  private readonly core: Backend
  /** Has the data that wait, and the conflicts. */
  private readonly staging: Omit<HostedMerging, 'addOwn'>
  private readonly layers: LayersAbove
  private readonly drafts: () => WaitingDrafts | undefined
  private readonly loadMerge: LoadMerge
  private readonly stop: () => void
  private running: Promise<void> | undefined
  private state: 'idle' | 'goingOn' | 'closed' = 'idle'
  private cancelPause: Cancel | undefined
  private progressMs = 0
  /**
   * What the last run did in a full room: it waits for space, or turns what does not fit into
   * conflicts, so that a draft behind it can delete data (STAGE9).
   */
  private inFullRoom: 'waits' | 'givesWay' | undefined

  constructor({ db, core, layers, drafts }: DatabaseParts, loadMerge: LoadMerge) {
    this.loadMerge = loadMerge
    this.db = db
    this.drafts = drafts
    this.core = core
    this.staging = core.merging ?? asPeer<Merging & MergeConflicts>(core, 'merge data')
    this.layers = layers
    const look = (statusSnapshot: StatusSnapshot): void => {
      if (this.state !== 'idle' || !this.isDue(statusSnapshot)) return
      this.state = 'goingOn'
      // Deferred, because this listener is called from the database's constructor, or from the
      // core.
      core.clock.soon(() => void this.goOn())
    }
    this.stop = layers.merges === undefined ? () => {} : core.subscribe(look, true)
  }

  close(): void {
    this.state = 'closed'
    this.stop()
    this.cancelPause?.()
  }

  /**
   * Waits until all is added, and returns the conflicts.
   * @throws NO_QUORUM after a minute without progress, VERSION_MISMATCH if the room cannot have the
   *   level for the data, CLOSED, and the errors of the storage.
   */
  async finished(): Promise<Merged> {
    const { core } = this
    this.progressMs = timeoutClock(core.clock).now()
    while ((await this.staging.merge()) !== undefined) {
      await this.run().catch(error => {
        const isFull = isHarmonyError(error, 'QUOTA') && core.statusSnapshot().cluster.witness !== undefined
        if (isHarmonyError(error) && (isFull || isLevelRefusal(error)))
          throw new HarmonyError(error.code, `${error.message}. Nothing is lost: the merge then goes on by itself`, {
            cause: error,
          })
        if (!mayPass(error)) throw error
      })
      if ((await this.staging.merge()) === undefined) break
      if (timeoutClock(core.clock).now() - this.progressMs > patienceMs) {
        const message =
          'the room takes no writes, so the merge is not complete. Nothing is lost: it goes on when the room has a quorum'
        throw new HarmonyError('NO_QUORUM', message)
      }
      await pause(core.clock, retryPolicy.minMs)
    }
    // Live results have shown the former state during the merge (STAGE7).
    if (core.isPeer) await untilOnScreen(core)
    const conflicts: MergeConflict[] = []
    let bytes = 0
    for await (const [conflict, size] of this.sized()) {
      if (conflicts.length === returnedMax.conflicts || bytes > returnedMax.bytes) return { conflicts, hasMore: true }
      conflicts.push(conflict)
      bytes += size
    }
    return { conflicts, hasMore: false }
  }

  /** Waits for as long as the merge makes progress. What is left then goes on by itself. */
  async whileAdding(): Promise<void> {
    const { core } = this
    this.progressMs = timeoutClock(core.clock).now()
    while (this.isDue(core.statusSnapshot()) && timeoutClock(core.clock).now() - this.progressMs < openPatienceMs) {
      let stop: Cancel = () => {}
      // Stop waiting when the quorum is lost, because a pending write would take long to fail.
      const interrupted = new Promise<void>(resolve => {
        stop = core.subscribe(statusSnapshot => this.isDue(statusSnapshot) || resolve())
      })
      try {
        await Promise.race([this.run(), interrupted]).finally(stop)
      } catch (error) {
        // A host with an older schema answers NO_QUORUM, too, until its next release.
        if (!mayPass(error) || isHarmonyError(error, 'NO_QUORUM')) return
        await pause(core.clock, retryPolicy.minMs)
      }
    }
  }

  /**
   * For a peer that gets its data back (STAGE6). That needs no network, so `openDatabase` waits for
   * it.
   */
  async whileRestoring(): Promise<void> {
    const statusSnapshot = this.core.statusSnapshot()
    if (statusSnapshot.cluster.merge !== 'adding' || statusSnapshot.members.length > 1) return
    const stops: Cancel[] = []
    await new Promise<void>(resolve => {
      stops.push(this.core.clock.after(openPatienceMs, resolve, resolve))
      // The peer may find its room meanwhile, and the rest then waits for the network.
      stops.push(this.core.subscribe(({ cluster }) => cluster.merge === 'adding' || resolve()))
      // `goOn` reports what fails.
      this.run().then(resolve, () => resolve())
    })
    for (const stop of stops) stop()
  }

  async *conflicts(): AsyncGenerator<MergeConflict, undefined, undefined> {
    for await (const [conflict] of this.sized()) yield conflict
  }

  private async *sized(): AsyncGenerator<readonly [MergeConflict, bytes: number]> {
    for (let batch = await this.staging.conflicts(undefined); batch !== undefined;) {
      const { conflictOf } = await this.loadMerge()
      for (const item of batch.items) yield [conflictOf(this.staging, batch, item), item.value.length]
      batch = await this.staging.conflicts({ id: batch.id, next: batch.next })
    }
  }

  /** Goes on without a caller, for as long as the peer can add batches. */
  private async goOn(): Promise<void> {
    const { core, layers } = this
    const backoff = new Backoff(retryPolicy)
    while (this.isDue(core.statusSnapshot())) {
      const before = this.progressMs
      await this.run().catch(error => {
        if (!isHarmonyError(error)) throw error
        if (!mayPass(error) && error.code !== 'CLOSED') layers.merges?.onEvent?.({ type: 'error', error })
      })
      if (this.progressMs !== before) backoff.reset()
      if (!this.isDue(core.statusSnapshot())) break
      await this.pause(backoff.nextMs())
    }
    assert(this.state !== 'idle', 'one loop at a time continues a merge')
    this.state = this.state === 'closed' ? 'closed' : 'idle'
  }

  /** A draft that frees space ends the pause of a merge that waits for space. */
  private pause(ms: number): Promise<void> {
    const drafts = this.inFullRoom === 'waits' ? this.drafts() : undefined
    return new Promise(resolve => {
      const stops = [this.core.clock.after(ms, () => end())]
      const cancel = (): void => {
        for (const stop of stops.splice(0)) stop()
      }
      const end = (): void => {
        cancel()
        resolve()
      }
      this.cancelPause = cancel
      if (drafts === undefined) return
      // One look at a time, and one more for all drafts that were made during it.
      let looking = Promise.resolve()
      let isQueued = false
      const look = async (): Promise<void> => {
        isQueued = false
        if (stops.length > 0 && (await this.holdsUpDeletion())) end()
      }
      const onChange = (): void => {
        if (!isQueued) looking = looking.then(look)
        isQueued = true
      }
      stops.push(drafts.subscribe(onChange))
    })
  }

  /**
   * Whether a draft that would free space waits behind the merge. False without an answer in time;
   * the merge asks again after its next attempt.
   */
  private async holdsUpDeletion(): Promise<boolean> {
    let isHeldUp = false
    const asking = async (): Promise<void> => {
      isHeldUp = (await this.drafts()?.wouldFreeSpace()) === true
    }
    await endsWithin(
      this.core.clock,
      askMs,
      asking().catch(() => {}),
    )
    return isHeldUp
  }

  private isDue({ cluster: { merge, health } }: StatusSnapshot): boolean {
    return this.state !== 'closed' && merge === 'adding' && (health === 'ok' || health === 'solo')
  }

  /** Adds batches for as long as there are some, and the peer is ready for them. */
  private run(): Promise<void> {
    const { db, core, layers } = this
    const declared = layers.collections?.declared ?? []
    const onProgress = (): void => {
      this.progressMs = timeoutClock(core.clock).now()
    }
    const adding = async (givesWay: boolean): Promise<void> => {
      for (let id = (await this.staging.merge())?.id; id !== undefined; id = (await this.staging.merge())?.id) {
        if (core.merging !== undefined)
          await core.merging.addOwn({
            db,
            declared,
            givesWay,
            onProgress,
            onEvent: layers.merges?.onEvent,
          } satisfies MergeWork)
        else {
          const { addBatch } = await this.loadMerge()
          await addBatch({ db, core: asPeer<Data & Merging>(core, 'merge data'), id, declared, givesWay })
        }
        onProgress()
      }
    }
    const giveWay = async (error: unknown): Promise<void> => {
      if (!isFullRoom(error)) throw error
      this.inFullRoom = (await this.holdsUpDeletion()) ? 'givesWay' : 'waits'
      if (this.inFullRoom === 'waits') throw error
      await adding(true)
    }
    if (this.running === undefined) this.inFullRoom = undefined
    this.running ??= adding(false)
      .catch(giveWay)
      .finally(() => {
        this.running = undefined
      })
    return this.running
  }
}

/**
 * An unknown outcome may pass, because the watermark prevents repeats. So may any conflict, because
 * the next run reads its conditions again.
 */
const mayPass = (error: unknown): boolean => failureOf(error) !== 'final' || isHarmonyError(error, 'CONFLICT')
