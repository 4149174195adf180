/**
 * The option `compress` of `share` and `join`. The device stores it with its link. A witness stores
 * compressed log entries only from a certain format level on, so `true` also raises the level of a
 * room that has one.
 */
import type { HarmonyError } from '../../base/errors.ts'
import { formatLevels, isLevelRefusal } from '../../base/levels.ts'
import type { Lifecycle } from '../../engine/cluster/lifecycle/driver.ts'
import type { LinkFile } from './room/link-file.ts'

const raiseMsMax = 10_000

export class CompressOption {
  private readonly lifecycle: Lifecycle
  private readonly file: LinkFile
  private readonly report: (error: HarmonyError) => void
  /** `refused`: an old voter or `levelMax` is in the way. The next call or opening asks again. */
  private raise: 'idle' | Promise<void> | 'refused' = 'idle'

  constructor(lifecycle: Lifecycle, file: LinkFile, report: (error: HarmonyError) => void) {
    this.lifecycle = lifecycle
    this.file = file
    this.report = report
  }

  /** Runs a `share` or a `join`. Without a network, the level rises later. */
  during<T>(compress: boolean | undefined, call: () => Promise<T>): Promise<T> {
    if (compress === undefined) return call()
    const { file } = this
    file.compress = compress
    if (this.raise === 'refused') this.raise = 'idle'
    return call().then(async result => {
      await file.save()
      this.onChange()
      await this.raise
      return result
    })
  }

  /** Raises the level if that is due. Called after each change of the peer. */
  onChange(): void {
    if (this.file.compress !== true || this.raise !== 'idle') return
    const { peer } = this.lifecycle
    const { replica } = peer
    const level = formatLevels.packedEntry
    if (replica?.witness === undefined || replica.status().level >= level || peer.health() !== 'ok') return
    this.raise = new Promise<HarmonyError | undefined>(done => peer.requireLevel(level, raiseMsMax, done)).then(
      error => {
        const isRefused = error !== undefined && isLevelRefusal(error)
        this.raise = isRefused ? 'refused' : 'idle'
        if (isRefused) this.report(error)
      },
    )
  }
}
