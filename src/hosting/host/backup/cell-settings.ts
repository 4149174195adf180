/**
 * Compares the backup settings (bucket, key and retention) of the three hosts of a cell. Normally
 * only a room's leader uploads it, so a leader with another bucket would leave a hole in this
 * host's backup. Settings differ during a rolling restart, so a difference refuses no host.
 *
 * SAVE16  A host leaves uploads to the leaders only while all linked hosts name its bucket. The
 *       longest retention counts. A difference is reported once a minute.
 *
 * While the first keys of the hosts differ, a restore needs both. A backup that is moved leaves its
 * old objects where they are.
 */
import { invalid } from '../../../kv/options/options.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { shownDays } from './retention.ts'

/** What a host tells the others about its backup. */
export interface SharedSettings {
  readonly address: string
  /** Identifies the host key with which the backup is encrypted. */
  readonly key: string
  readonly keepMs: number
}

export type ToldSettings = SharedSettings | 'none'

interface CellSettingsDeps {
  readonly clock: Clock
  /**
   * How many hosts, counted by their data directories, have recently been listed with an *owner
   * record* in the bucket: the object by which a host claims the backup (`epochs.ts`). Too few mean
   * that the same address leads to different storage. Undefined if there is no recent list.
   */
  directories(): number | undefined
  onChange(): void
  report(error: unknown): void
}

const lookEveryMs = 5000
const reportEveryMs = 60_000
/**
 * How long a difference goes unreported. Keys differ briefly whenever the key is changed. Another
 * host's owner record may take two polls of the bucket to be seen.
 */
const quietMs = { key: 20_000, owners: 120_000 } as const

export class CellSettings {
  readonly own: SharedSettings
  /** True if this host uploads every room, because a leader may save elsewhere, or not at all. */
  uploadsAll = false
  private readonly deps: CellSettingsDeps
  /** By the address of the host. */
  private readonly linked = new Map<string, ToldSettings>()
  /**
   * The retention of each other host, even one that is away, so that their restart expires nothing.
   */
  private readonly retentions = new Map<string, number>()
  /** The time of the next report of each difference, by `Clock.now`. */
  private reports = new Map<string, number>()
  private cancelLook: Cancel | undefined

  constructor(own: SharedSettings, deps: CellSettingsDeps) {
    this.own = own
    this.deps = deps
  }

  get keepMs(): number {
    return Math.max(this.own.keepMs, ...this.retentions.values())
  }

  /** @param told Undefined: the link has ended. */
  set(other: string, told: ToldSettings | undefined): void {
    if (told === undefined) this.linked.delete(other)
    else this.linked.set(other, told)
    if (told !== undefined && told !== 'none') this.retentions.set(other, told.keepMs)
    this.uploadsAll = [...this.linked.values()].some(one => one === 'none' || one.address !== this.own.address)
    this.deps.onChange()
    this.look()
  }

  stop(): void {
    this.cancelLook?.()
  }

  private look(): void {
    const { clock } = this.deps
    const nowMs = clock.now()
    const former = this.reports
    this.reports = new Map()
    for (const [difference, delayMs] of this.differences()) {
      const dueMs = former.get(difference) ?? nowMs + delayMs
      this.reports.set(difference, dueMs > nowMs ? dueMs : nowMs + reportEveryMs)
      if (dueMs <= nowMs) this.deps.report(invalid(`the hosts of this cell differ in their backup: ${difference}`))
    }
    this.stop()
    if (this.linked.size > 0) this.cancelLook = clock.after(lookEveryMs, () => this.look())
  }

  private *differences(): Generator<readonly [text: string, delayMs: number]> {
    const { address, key, keepMs } = this.own
    const remedy = 'Start all with the same backup (--backup). Until then, this host uploads every room'
    for (const [other, told] of this.linked) {
      if (told === 'none') {
        yield [`${other} has none. ${remedy}`, 0]
        continue
      }
      if (told.address !== address)
        yield [`${other} saves to ${told.address}, and this host to ${address}. ${remedy}`, 0]
      if (told.keepMs !== keepMs) {
        const both = `${other} keeps ${shownDays(told.keepMs)}, and this host ${shownDays(keepMs)}`
        yield [`${both}. Start all with the same keepDays. Until then, the longest counts`, 0]
      }
      if (told.key !== key)
        yield [`${other} has another first host key, so a restore needs both. Put the same one first`, quietMs.key]
    }
    if (!this.uploadsAll && (this.deps.directories() ?? Number.POSITIVE_INFINITY) <= this.linked.size)
      yield [`not all of them write to ${address}. Check that all reach the same storage by that name`, quietMs.owners]
  }
}
