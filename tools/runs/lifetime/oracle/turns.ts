/**
 * Judges the turns at a lock. A holder keeps its lock unless an event has just taken it. In the
 * room's ticks, each turn has a greater token than the one before it. So a former holder has not
 * committed after its successor. `test/simulation/locks/` checks the finer laws.
 */
import type { Allowance } from './allowance.ts'
import { excuses } from './excuses.ts'
import type { History, Turn } from './history.ts'

/** The default `takeoverMs`. By then, a holder has noticed what an event has done to its lock. */
const noticeMs = 10_000

export function* faultsOfTurns(history: History, allowance: Allowance): Iterable<string> {
  const { turns, end, spans, merging } = history
  const causes: readonly string[] = excuses['lost lock'].events
  const hasCause = (holder: string, atMs: number): boolean =>
    spans.some(
      ({ kind, device = holder, fromMs, untilMs }) =>
        causes.includes(kind) && device === holder && fromMs <= atMs && atMs <= untilMs + noticeMs,
    )
  for (const [number, { viewer, end }] of turns.entries())
    if (end?.type === 'lost' && !(hasCause(viewer.device, end.atMs) && allowance.allows('lost lock', 'ABORTED')))
      yield `turn ${number} of ${viewer.name} has lost its lock, although nothing has happened`
  const mayBeOfOtherHistory = ({ viewer }: Turn): boolean => merging.has(viewer.device)
  for (const [at, later] of (end?.ticks ?? []).entries()) {
    const earlier = end!.ticks![at - 1] ?? later
    const pair = [turns[earlier]!, turns[later]!] as const
    if (earlier === later || pair[0].token! < pair[1].token!) continue
    if (!(pair.some(mayBeOfOtherHistory) && allowance.allows('token of a merge')))
      return yield `turn ${later} has ticked after turn ${earlier}, but its token is not greater`
  }
}
