/**
 * A watch on a space, addressed by its name. While the space does not exist, the watch waits for
 * it. If the space is dropped, the consumer gets a `resync`, which tells it to read the state
 * again, and the watch continues with the next space of that name.
 */
import type { ByteRange } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { index, timestamp } from '../../../base/ids.ts'
import { sharedError } from '../../../base/shared-error.ts'
import type { Cancel } from '../../../platform.ts'
import type { Watching } from '../clients/clients.ts'
import type { WatchedCommit } from '../clients/watchers.ts'
import type { Group } from '../group.ts'
import { spaceEnded } from '../peer-errors.ts'

export interface WatchedSpace {
  /** The group, if the space exists and its replica here has caught up once. */
  readonly present: Group | undefined
  /** Calls back when a space or its group comes or goes, and when the peer stops. */
  whenChanged(run: () => void): Cancel
  /** Why every operation is refused. */
  unusable(): HarmonyError | undefined
}

export class SpaceWatch implements Watching {
  private readonly space: WatchedSpace
  private readonly ranges: readonly ByteRange[]
  private current: { readonly group: Group; readonly watching: Watching } | undefined
  /** The watcher has missed changes. */
  private isBehind: boolean
  private isClosed = false
  /** A call of `next` that waits until the space exists. */
  private waiting: Next | undefined
  /** Set while `whenChanged` will call back. */
  private stopFollowing: Cancel | undefined

  constructor(
    space: WatchedSpace,
    ranges: readonly ByteRange[],
    current: { readonly group: Group; readonly watching: Watching } | undefined,
    isBehind: boolean,
  ) {
    this.space = space
    this.ranges = ranges
    this.current = current
    this.isBehind = isBehind
    // Attach as soon as the space is created, so that its log is retained for this watch even if
    // the consumer calls `next` much later.
    if (current === undefined && !isBehind) this.follow()
  }

  next(done: Next): void {
    const { current } = this
    if (this.isBehind) {
      this.isBehind = false
      return done([{ at: current?.group.stateTimestamp ?? timestamp(0), ops: [], resync: true }])
    }
    if (current === undefined) return this.isClosed ? done(closed()) : this.await(done)
    current.watching.next(result => {
      if (result !== spaceEnded() || this.isClosed) return done(result)
      this.current = undefined
      done([{ at: current.group.stateTimestamp, ops: [], resync: true }])
    })
  }

  requestProgress(): void {
    this.current?.watching.requestProgress()
    const { waiting } = this
    this.waiting = undefined
    waiting?.([])
  }

  close(): void {
    this.isClosed = true
    this.stopFollowing?.()
    this.current?.watching.close()
    this.waiting?.(closed())
    this.waiting = undefined
  }

  private await(done: Next): void {
    const unusable = this.space.unusable()
    if (unusable !== undefined) return done(unusable)
    if (this.attach()) return this.next(done)
    this.waiting = done
    this.follow()
  }

  /** Attaches once the space exists, and then continues a waiting call of `next`. */
  private follow(): void {
    this.stopFollowing ??= this.space.whenChanged(() => {
      this.stopFollowing = undefined
      const { waiting } = this
      this.waiting = undefined
      if (waiting !== undefined) return this.await(waiting)
      if (this.current !== undefined || this.space.unusable() !== undefined) return
      if (!this.attach()) this.follow()
    })
  }

  /** False if the space does not exist. */
  private attach(): boolean {
    const { present: group } = this.space
    if (group === undefined) return false
    // From the space's first commit on, if its log still has it.
    const watching = group.clients.watchers.open(this.ranges, { from: index(0), behind: timestamp(0) })
    this.current = { group, watching }
    return true
  }
}

type Next = (result: readonly WatchedCommit[] | HarmonyError) => void

const closed = sharedError(() => new HarmonyError('CLOSED', 'this watch has ended'))
