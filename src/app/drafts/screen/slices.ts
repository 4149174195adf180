/**
 * Ends a long run of new drafts early while a write waits to be shown (SCREEN1). The base cannot
 * move during a run, so the commit of the first draft would otherwise wait for the last one.
 */
import type { Clock } from '../../../platform.ts'
import type { Call } from '../lifecycle/call.ts'
import type { Frame, State } from './machine.ts'

const sliceMs = 500

export class Slices {
  private readonly clock: Pick<Clock, 'now'>
  /** The drafts that a frame has shown. Omitting one later would undo it on the screen. */
  private readonly framed = new WeakSet<Call>()
  /** Whether the last frame has added a draft. */
  private hasAdvanced = false

  constructor(clock: Pick<Clock, 'now'>) {
    this.clock = clock
  }

  /** Returns the test whether the run that begins now ends before a draft. */
  begin({ writes, frame, page }: State<Call, Frame<Call>>, drafts: readonly Call[]): (next: Call) => boolean {
    const fresh = new Set<Call>()
    for (let i = drafts.length - 1; i >= 0 && !this.framed.has(drafts[i]!); i--) fresh.add(drafts[i]!)
    // The run after a slice only brings in the commits that have waited for it.
    const isCatchingUp = frame?.value.isPartial && (this.hasAdvanced || page.type === 'asking')
    let endMs: number | undefined
    return next => {
      if (!fresh.has(next)) return false
      endMs ??= this.clock.now() + (isCatchingUp ? 0 : sliceMs)
      return writes.resolved < writes.last && this.clock.now() >= endMs
    }
  }

  end(shown: readonly Call[]): void {
    const added = shown.filter(call => !this.framed.has(call))
    for (const call of added) this.framed.add(call)
    this.hasAdvanced = added.length > 0
  }
}
