/**
 * The lifecycle of a store: it runs, outlasts a full disk, and closes. This is a pure state
 * machine, whose effects `driver.ts` runs.
 *
 *   outside --a write finds the disk full--> opening --> paused <--> probing --space--> outside
 *                                              ^ |
 *                                              | v
 *                                            blocked
 *
 * - `outside`: in no room, and working.
 * - `opening`: the peer has stopped, and a new one starts from what is on disk.
 * - `paused`: only local reads work. `blocked`: the disk is too full even for the reopening.
 * - `stopped`: any other error has ended the peer. No other peer has the data to repair it.
 * - `closing`, `closed`: these follow `close`, once no job runs.
 *
 * A peer with a network runs `machine.ts` instead, which adds joins, leaves and repairs. Until it
 * is asked for one of those, it takes exactly the steps of this machine.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { type Effect, type Event, failedAgain, fullDiskIn, isJob, outside, type Phase, type State } from './state.ts'
import { retryMs } from './timing.ts'

/** @param failure Why the peer has stopped, if it has. */
export function stepStore(state: State, event: Event, failure: HarmonyError | undefined): [State, readonly Effect[]] {
  const { phase } = state
  const next = { ...state }
  const effects: Effect[] = []
  const isLost = phase.type === 'stopped' && phase.isLost
  const full = fullDiskIn(phase)

  const go = (to: Phase): void => {
    if (isJob(to)) effects.push({ type: 'start', job: to })
    else if ('full' in to) effects.push({ type: 'wake', afterMs: retryMs(to.full.failures) })
    next.phase = to
  }
  const stop = (why: HarmonyError, isLost: boolean): void => {
    effects.push({ type: 'stop', why }, { type: 'report', as: 'stopped', error: why })
    go({ type: 'stopped', why, isLost })
  }
  const endClose = (error?: HarmonyError): void => {
    for (const { id } of state.callers) effects.push({ type: 'answer', id, error })
    next.callers = []
    go({ type: 'closed' })
  }

  const advance = (): void => {
    const isClosing = state.desired.type === 'closed'
    if (phase.type === 'closed') endClose()
    else if (failure !== undefined && phase.type !== 'stopped' && phase.type !== 'blocked') {
      if (isClosing || failure.code !== 'QUOTA') return stop(failure, false)
      effects.push({ type: 'report', as: 'paused', error: failure })
      go({ type: 'opening', full: { why: failure, failures: full?.failures ?? 0 } })
    } else if (isClosing) go(isLost ? { type: 'closed' } : { type: 'closing', full })
  }

  const finish = (error: HarmonyError | undefined): void => {
    if (phase.type === 'opening') {
      const job = { ...phase, full: failedAgain(phase.full) }
      go(error === undefined ? { type: 'paused', full: phase.full } : { type: 'blocked', full: phase.full, job })
    } else if (phase.type !== 'probing') endClose(error)
    else if (error ?? failure) go({ type: 'paused', full: failedAgain(phase.full) })
    else {
      effects.push({ type: 'resume' })
      go(outside)
    }
  }

  switch (event.type) {
    case 'tick':
      if (!isJob(phase)) advance()
      break
    case 'done':
      finish(event.error)
      break
    case 'due':
      if (phase.type === 'blocked') go(phase.job)
      if (phase.type === 'paused') go({ type: 'probing', full: phase.full })
      break
    case 'lost':
      // The peer writes nothing more, not even to close.
      if (phase.type === 'closed' || isLost) break
      stop(event.error, true)
      effects.push({ type: 'abandon' })
      break
    case 'close':
      next.desired = { type: 'closed', departure: undefined }
      next.callers = [...state.callers, { type: 'close', id: event.id }]
      break
    default:
      if ('id' in event)
        effects.push({ type: 'answer', id: event.id, error: new HarmonyError('VALIDATION', 'a store has no rooms') })
  }
  return [next, effects]
}
