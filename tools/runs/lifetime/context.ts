/**
 * What the devices, hosts and events of one lifetime run share: time, the history and the story.
 */
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { isHarmonyError, messageOf } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { Installation } from './items.ts'
import { type Edit, History, type Loss } from './oracle/history.ts'
import type { LifetimePlan, Trait } from './plan.ts'
import type { Release } from './releases.ts'

export class Context {
  readonly plan: LifetimePlan
  readonly traits: readonly Trait[]
  readonly cluster: SimulatedCluster
  readonly history = new History()
  /** What has happened, for a person. */
  readonly story: string[] = []
  /** Errors that no event explains. */
  readonly crashes: string[] = []
  /** The edits, by the ids of their drafts. */
  readonly drafts = new Map<string, { readonly edit: Edit; readonly args: unknown }>()
  /** The users who have been removed. They may hear of their return much later. */
  readonly removed = new Set<string>()
  /** The peers whose app has chosen `discard-local`. */
  readonly discarding = new Set<string>()
  /** The latest release, and the one that a reloaded page gets. They differ after a rollback. */
  newest: Release = []
  published: Release = []
  /** The latest link of a room of peers. */
  link: string | undefined
  /** From a call of `move` until all devices have its link. */
  isMoving = false
  /** The time that the calendar has skipped. */
  skippedMs = 0
  /** Until then, a host whose clock is ahead takes short-lived tokens for expired. */
  hostAheadUntilMs = Number.NEGATIVE_INFINITY
  /** During an import, a host gives its guests no documents. */
  wasImported = false
  largePhotosSinceMs = Number.POSITIVE_INFINITY
  private readonly excuses = new Set<(edit: Edit) => string | undefined>()
  private readonly originMs: number
  private readonly defaults: SeededRandom

  constructor(plan: LifetimePlan, cluster: SimulatedCluster) {
    this.plan = plan
    this.traits = plan.traits ?? []
    this.defaults = seededRandom(`defaults ${plan.seed}`)
    this.cluster = cluster
    this.originMs = cluster.world.process('calendar').time.wall()
  }

  get nowMs(): number {
    return this.cluster.nowMs
  }

  get hasPeers(): boolean {
    return this.plan.setup === 'link' || this.plan.setup === 'witness'
  }

  /** The losses that may have given the room a second history. */
  get forks(): Loss[] {
    return this.history.losses.filter(({ device }) => device === undefined)
  }

  /** The true date. */
  get wallMs(): number {
    return this.originMs + this.nowMs + this.skippedMs
  }

  installationOn(machine: string): Installation {
    const zoneHours = seededRandom(`zone of ${machine} ${this.plan.seed}`).between(-11, 12)
    return { traits: this.traits, zoneHours, random: this.defaults }
  }

  setClock({ time }: SimulatedProcess, aheadMs = 0): void {
    time.jumpWall(this.wallMs + aheadMs - time.wall())
  }

  tell(text: string): void {
    this.story.push(`${(this.nowMs / 1000).toFixed(3).padStart(8)}  ${text}`)
  }

  readonly crash = (error: unknown): void => {
    this.crashes.push(`Crash: ${error instanceof Error ? error.stack : error}`)
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => this.cluster.world.after(ms, 'life goes on', resolve))
  }

  /** Returns whether it has come to hold. */
  async until(holds: () => boolean, limitMs: number): Promise<boolean> {
    for (const endMs = this.nowMs + limitMs; !holds(); await this.sleep(100)) if (this.nowMs > endMs) return false
    return true
  }

  /** A call to a process that dies is never answered. */
  within<T>(limitMs: number, work: Promise<T>): Promise<T> {
    return Promise.race([work, this.sleep(limitMs).then(() => Promise.reject(`no answer in ${limitMs} ms`))])
  }

  /** Until the result is called, undecided edits may be refused with the code that this returns. */
  excuse(codeFor: (edit: Edit) => string | undefined): () => void {
    this.excuses.add(codeFor)
    for (const edit of this.history.edits) if (edit.outcome === undefined) this.applyExcuses(edit)
    return () => void this.excuses.delete(codeFor)
  }

  applyExcuses(edit: Edit): void {
    for (const codeFor of this.excuses) {
      const code = codeFor(edit)
      if (code !== undefined) edit.excuses.add(code)
    }
  }

  /** @param device Only its outbox is lost. Default: the room's commits are. */
  lose(fromMs: number, device?: string): Loss {
    const loss = { fromMs, atMs: this.nowMs, untilMs: this.nowMs, ...(device !== undefined && { device }) }
    this.history.losses.push(loss)
    return loss
  }

  notify(device: string): void {
    this.history.notices.push({ device, atMs: this.nowMs })
  }
}

export const said = (error: unknown): string =>
  isHarmonyError(error) ? `${error.code} (${error.message})` : messageOf(error)
