/**
 * Runs a list of committed entries through the state machine (`apply.ts`), one step after the
 * other. A step usually completes at once, and then this is a plain loop. If a step has to wait for
 * pages from the disk, or for a checkpoint to begin, the loop ends, and a callback resumes it.
 */
import type { Index } from '../../../base/ids.ts'
import type { Completion } from '../../../platform.ts'
import type { Entry } from '../../raft/types.ts'
import type { Applied, ApplyMachine } from './apply.ts'
import type { Phase } from './phase.ts'

export interface ApplyEvents {
  /** If true, nothing more is applied, and no further event is reported. */
  stopped(): boolean
  /** If false, the rest is applied when `resume` is called. */
  mayContinue(resume: () => void): boolean
  /**
   * Parts of commits in two phases have taken effect. Called before `onApplied` of the same step.
   */
  onPhases(phases: readonly Phase[]): void
  onApplied(applied: Applied, at: Index): void
  /** Called between two steps, when the state is consistent. */
  onStep(): void
  /** All entries are applied. */
  onEnd(): void
  onError(error: unknown): void
}

export function applyInOrder(machine: ApplyMachine, entries: readonly Entry[], events: ApplyEvents): void {
  let next = 0
  let looping = false
  const loop = (): void => {
    if (looping) return
    looping = true
    let arrived = true
    while (arrived && next < entries.length && !events.stopped() && events.mayContinue(resume)) {
      arrived = false
      const applied: Completion<readonly (Applied | undefined)[]> = results => {
        if (events.stopped()) return
        if (!results.ok) return events.onError(results.error)
        const phases = phasesIn(results.value)
        if (phases.length > 0) events.onPhases(phases)
        for (const one of results.value) {
          const { index: at } = entries[next++] as Entry
          if (one !== undefined) events.onApplied(one, at)
        }
        events.onStep()
        arrived = true
        if (!looping) resume()
      }
      machine.apply(entries, next, applied, error => events.onError(error))
    }
    looping = false
    if (next === entries.length && !events.stopped()) events.onEnd()
  }
  /** After a wait there is no caller that could catch an exception. */
  const resume = (): void => {
    try {
      loop()
    } catch (error) {
      events.onError(error)
    }
  }
  loop()
}

const none: readonly Phase[] = []

/**
 * The steps of two-phase commits that took effect. Refused ones are left out, because a late
 * decision may contradict the one that counts.
 */
function phasesIn(results: readonly (Applied | undefined)[]): readonly Phase[] {
  let phases: Phase[] | undefined
  for (const applied of results) {
    if (applied?.type !== 'writes') continue
    for (const { phase, outcome } of applied.writes) {
      if (phase === undefined || outcome.type !== 'committed') continue
      phases ??= []
      phases.push(phase)
    }
  }
  return phases ?? none
}
