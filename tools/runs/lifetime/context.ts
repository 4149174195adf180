/**
 * What the devices, hosts and events of one lifetime run share: time, the history and the story.
 */
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { isHarmonyError, messageOf } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { Installation } from './items.ts'
import type { Excuse } from './oracle/excuses.ts'
import { type Edit, type Failure, History, type Loss } from './oracle/history.ts'
import type { LifetimePlan, Trait } from './plan.ts'
import type { Change, Release } from './releases.ts'

class NoAnswer extends Error {}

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
  /** The latest release, and the one that a reloaded page gets. They differ after a rollback. */
  newest: Release = []
  published: Release = []
  /** The release that all hosts have. It follows the published one after a delay. */
  deployed: Release = []
  /** The changes that a rollback has ever withdrawn. */
  readonly rolledBack = new Set<Change>()
  /** The latest link of a room of peers. */
  link: string | undefined
  /** The former links of a room with a witness, which moves without `force` have sealed. */
  readonly sealedLinks: string[] = []
  /** From a call of `move` until all devices have its link, or while one device changes rooms. */
  isMoving = false
  /** The time that the calendar has skipped. */
  skippedMs = 0
  /** Until then, a host whose clock is ahead takes short-lived tokens for expired. */
  hostAheadUntilMs = Number.NEGATIVE_INFINITY
  /** As `JobStart.trustedSinceMs`, without the hosts. */
  timeTrustedSinceMs = Number.NEGATIVE_INFINITY
  largePhotosSinceMs = Number.POSITIVE_INFINITY
  /** The excuses that new edits get. */
  readonly grants = new Set<{ readonly excuse: Excuse; readonly covers: (edit: Edit) => boolean }>()
  /** Called after each step of the world. A subscription would add steps of its own. */
  readonly probes = new Set<() => void>()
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

  /** No merge has put together documents of two histories. */
  get isSerial(): boolean {
    return this.history.merging.size === 0 || this.forks.length === 0
  }

  /** An event has put a size limit on the room. */
  get isFull(): boolean {
    return [...this.grants].some(({ excuse }) => excuse === 'full room')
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

  readonly noteJob = (order: string): void => {
    const trustedSinceMs = Math.max(this.timeTrustedSinceMs, this.hostAheadUntilMs)
    this.history.jobStarts.push({ order, atMs: this.nowMs, trustedSinceMs })
  }

  tell(text: string): void {
    this.story.push(`${(this.nowMs / 1000).toFixed(3).padStart(8)}  ${text}`)
  }

  readonly crash = (error: unknown): void => {
    this.crashes.push(`Crash: ${error instanceof Error ? error.stack : error}`)
  }

  /** Returns a handler for the error of a call. The oracle asks for its excuse. */
  failure(of: Failure['of'], subject: string, edit?: Edit): (error: unknown) => undefined {
    return error => {
      const text = `${subject} fails with ${said(error)}`
      this.tell(`  ${text}`)
      this.history.failures.push({ of, code: codeOf(error), text, edit })
    }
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
    return Promise.race([
      work,
      this.sleep(limitMs).then(() => Promise.reject(new NoAnswer(`no answer in ${limitMs} ms`))),
    ])
  }

  /** What the users of this run answer to a conflict. */
  get onConflict(): 'merge' | 'discard-local' {
    return this.plan.seed % 3 === 0 ? 'discard-local' : 'merge'
  }

  /** The user of the device has heard of a conflict, and gives that answer. */
  decide(device: string): Context['onConflict'] {
    const { forks, onConflict, history } = this
    if (forks.length === 0) this.crash(`${device} reports a conflict, but the room has one history`)
    // Either side may yield, and both can commit until then.
    if (this.hasPeers || this.plan.setup === 'alone') for (const loss of forks) loss.untilMs = Number.POSITIVE_INFINITY
    this.notify(device)
    if (this.hasPeers && onConflict === 'discard-local') history.discarding.add(device)
    return onConflict
  }

  notify(device: string): void {
    this.history.notices.push({ device, atMs: this.nowMs })
  }
}

export const codeOf = (error: unknown): string =>
  isHarmonyError(error) ? error.code : error instanceof NoAnswer ? 'TIMEOUT' : 'no code'

export const said = (error: unknown): string =>
  isHarmonyError(error) ? `${error.code} (${error.message})` : messageOf(error)
