/**
 * The copy of one open database: its store, its owner, and the generation that it shows. Platforms
 * load this module only for a member.
 */
import { isHarmonyError } from '../../base/errors.ts'
import type { DatabaseEvent } from '../../database/api/types.ts'
import type { Core, CoreConflicts, DatabaseCore } from '../../database/core.ts'
import { partOf } from '../../database/load-part.ts'
import type { MergeWork } from '../../database/merge/hosted.ts'
import { timeoutMsDefault } from '../../database/options/options.ts'
import { pause } from '../../database/pause.ts'
import { type Admission, isSameOwner, type Owner } from './copy-layout.ts'
import { CopyView, releaseIn } from './copy-view.ts'
import { Follower, type FollowerHost } from './follower.ts'
import { type OnConflict, settleOwnData } from './own-data.ts'
import { conflictAfter, conflictRow, isMergingIn, writeRow } from './own-rows.ts'
import { StoredCopy, stateRanges } from './stored-copy.ts'

export const loadOwnMerge = partOf(() => import('./own-merge.ts'), 'mergeOwnData')

/** After a failure of the store, for example while its disk is full. */
const pauseMs = 200

/** The store is a peer of its own. Its role and its health are not those of the member. */
export const isForApp = ({ type }: DatabaseEvent): boolean => type !== 'role' && type !== 'health' && type !== 'member'

export interface CopyHost extends FollowerHost {
  /** The copy has changed, here or in another tab. */
  onChange(): void
}

export class Copy {
  /** The core of the store. It is closed with the copy. */
  readonly local: Core
  readonly stored: StoredCopy
  /** For whom this database uses the copy. It is set once. */
  owner: Owner | undefined
  /** Undefined while the store has no whole copy of this owner. */
  view: CopyView | undefined
  follower: Follower | undefined
  /** The device's own data are on their way into the room. */
  isMerging = false
  private readonly host: CopyHost
  private isClosed = false

  private constructor(local: Core, host: CopyHost) {
    this.local = local
    this.host = host
    this.stored = new StoredCopy(local, () => this.changed())
  }

  /** Closes the store if it fails. @throws The errors of the store. */
  static async open(local: Core, host: CopyHost): Promise<Copy> {
    const copy = new Copy(local, host)
    await Promise.all([copy.stored.refresh(), copy.lookAtMerge()]).catch(async error => {
      await local.close().catch(() => {})
      throw error
    })
    void copy.hearOfTabs()
    return copy
  }

  /** Takes the copy for this owner, also from another. @throws ROOM_CONFLICT, and as a write. */
  async claim(owner: Owner, admission: Admission, onConflict: OnConflict | undefined): Promise<void> {
    const goesOn = this.isMerging && isSameOwner(owner, this.stored.state.head?.owner)
    if (!goesOn) await settleOwnData(this.local, onConflict)
    await this.stored.claim(owner, admission)
    await this.lookAtMerge()
    this.use(owner)
  }

  /** @throws As `mergeOwnData`. */
  async merge(core: DatabaseCore, work: MergeWork): Promise<void> {
    const { mergeOwnData } = await loadOwnMerge()
    await mergeOwnData({ ...work, core, local: this.local })
    await this.lookAtMerge()
    this.host.onChange()
  }

  conflictAfter(name: string | undefined): Promise<CoreConflicts | undefined> {
    return conflictAfter(this.local, name)
  }

  dismissConflict(name: string): Promise<void> {
    return writeRow(this.local, { type: 'delete', key: conflictRow(name) })
  }

  private async lookAtMerge(): Promise<void> {
    this.isMerging = await isMergingIn(this.local)
  }

  /** Shows and follows the copy for as long as it is this owner's. */
  use(owner: Owner): void {
    if (this.isClosed) return
    this.owner = owner
    this.follower = new Follower(this.stored, owner, this.host)
    this.changed()
  }

  /** Another tab has taken the copy for another user or room. */
  get isTaken(): boolean {
    return this.owner !== undefined && !isSameOwner(this.owner, this.stored.state.head?.owner)
  }

  release(snapshot: string): void {
    releaseIn(this.stored, snapshot)
  }

  close(): Promise<void> {
    this.isClosed = true
    this.follower?.stop()
    return this.local.close()
  }

  private changed(): void {
    const { head } = this.stored.state
    if (head?.history === undefined || this.owner === undefined || this.isTaken) this.view = undefined
    else if (this.view?.generation !== head.generation) this.view = new CopyView(this.stored, head, head.history)
    this.host.onChange()
  }

  private async hearOfTabs(): Promise<void> {
    const { local, stored } = this
    while (!this.isClosed) {
      let watch: string | undefined
      try {
        watch = (await local.watch({ ranges: stateRanges, since: undefined, timeoutMs: timeoutMsDefault })).watch
        for (;;) {
          await stored.refresh()
          await local.watched(watch)
        }
      } catch (error) {
        if (this.isClosed) return
        if (watch !== undefined) local.unwatch(watch)
        if (isHarmonyError(error, 'VERSION_MISMATCH')) return this.host.report(error)
        await pause(local.clock, pauseMs)
      }
    }
  }
}
