/**
 * Decides when a peer sweeps the idempotency keys of all its spaces (`sweep.ts`). Only the leader
 * does: soon after it has become one, then every hour, and whenever its data have grown enough.
 *
 * It looks at the size of the store, and not at single writes, so a call pays nothing for it. A
 * store that is too small to have anything to sweep is never scanned, and has no timer.
 */
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { Cancel } from '../../../platform.ts'
import { readDefaults } from '../../options/options.ts'
import type { Data, Spaces } from '../../ports/ports.ts'
import { spaceNames } from '../../ports/space-snapshots.ts'
import { retentionUnder, sweepKeys } from './sweep.ts'

export interface KeySweeperDeps {
  readonly core: Data & Spaces
  leads(): boolean
  size(): { readonly keys: number; readonly bytes: number }
  /** The size limit of the room, or Infinity. */
  limitBytes(): number
  report(error: HarmonyError): void
}

/** A sweep is due at this time by the wall clock, which goes on in a sleep, or at this size. */
interface Due {
  readonly wallMs: number
  readonly bytes: number
}

type State = { readonly type: 'waiting'; readonly due: Due } | { readonly type: 'sweeping' }

const everyMs = 60 * 60 * 1000
const retryMs = 60_000
/** An opening or an election has more urgent work. */
const startMs = 1000
const lookEveryMs = 10_000
const growthBytes = { min: 4 * 1024 * 1024, max: 256 * 1024 * 1024 } as const

export class KeySweeper {
  private readonly deps: KeySweeperDeps
  /** Undefined while there is nothing to do on this peer. */
  private state: State | undefined
  private cancel: Cancel | undefined
  /** The size of the rows at the last sweep, and the growth that makes the next one due. */
  private last = { rowBytes: 0, growth: 0 }
  private reportedMs = Number.NEGATIVE_INFINITY

  constructor(deps: KeySweeperDeps) {
    this.deps = deps
  }

  /** Call it after commits, and when the role may have changed. */
  look(): void {
    const { deps, state } = this
    if (state?.type === 'sweeping') return
    const { keys, bytes } = deps.size()
    const kept = retentionUnder(deps.limitBytes())
    const nowMs = deps.core.clock.wall()
    if ((keys <= kept.keys && bytes <= kept.resultBytes) || !deps.leads()) this.state = undefined
    else if (state === undefined) this.wait(startMs, growthBytes.min)
    // A clock that was set back must not put the sweep off.
    else if (nowMs >= state.due.wallMs || nowMs < state.due.wallMs - everyMs || bytes >= state.due.bytes)
      void this.sweep()
    else this.lookAfter(lookEveryMs)
  }

  /** @param grown The part of `growth` that has happened already. */
  private wait(ms: number, growth: number, grown = 0): void {
    const { core, size, limitBytes } = this.deps
    // ONCE6 leaves a twentieth of the limit for the time between two sweeps.
    const bytes = size().bytes - grown + Math.min(growth, limitBytes() / 32)
    this.state = { type: 'waiting', due: { wallMs: core.clock.wall() + ms, bytes } }
    this.cancel?.()
    this.cancel = undefined
    this.lookAfter(Math.min(ms, lookEveryMs))
  }

  private lookAfter(ms: number): void {
    this.cancel ??= this.deps.core.clock.after(ms, () => {
      this.cancel = undefined
      this.look()
    })
  }

  private async sweep(): Promise<void> {
    const { core, size } = this.deps
    this.state = { type: 'sweeping' }
    const before = size().bytes
    try {
      const kept = retentionUnder(this.deps.limitBytes())
      const names = await spaceNames(core, { ...readDefaults, consistency: 'local' })
      let rowBytes = 0
      for (const name of [undefined, ...names]) {
        const { bytes, early } = await sweepKeys(name === undefined ? core : core.space(name), kept)
        rowBytes += bytes
        if (early > 0) this.reportEarly(early)
      }
      // A scan has to be paid for by growth. If other data have grown, it was wasted.
      const growth = rowBytes > this.last.rowBytes ? rowBytes / 2 : Math.min(2 * this.last.growth, growthBytes.max)
      this.last = { rowBytes, growth: Math.max(growthBytes.min, growth) }
      // Rows that came during the sweep may have escaped it.
      this.wait(everyMs, this.last.growth, Math.max(0, size().bytes - before))
    } catch (error) {
      // As after a change of leaders, or amid an import.
      this.wait(retryMs, growthBytes.min)
      if (!isHarmonyError(error)) throw error
    }
  }

  private reportEarly(count: number): void {
    const nowMs = this.deps.core.clock.now()
    if (nowMs - this.reportedMs < everyMs) return
    this.reportedMs = nowMs
    const message = `${count} idempotency keys have expired early, because they would take too much of this room's ${this.deps.limitBytes()} bytes. A call that repeats one of them may take effect again: raise the limit`
    this.deps.report(new HarmonyError('QUOTA', message))
  }
}
