/**
 * Judges the turns at a lock. In the room's ticks, each turn has a greater token than the one
 * before it. So a former holder has not committed after its successor.
 *
 * That is not judged after a merge or a restore, because tokens grow only within one history. Any
 * event other than typing excuses a lost lock, so `test/simulation/locks/` checks the finer laws.
 */
import type { History } from './history.ts'

export function* faultsOfTurns(history: History): Iterable<string> {
  const { turns, end } = history
  for (const [number, turn] of turns.entries())
    if (turn.end?.type === 'lost' && turn.end.events.every(kind => kind === 'type'))
      yield `turn ${number} of ${turn.viewer.name} has lost its lock, although nothing has happened`
  // Tokens are comparable only within one history.
  if (end?.ticks === undefined || !history.isSingle) return
  for (const [at, later] of end.ticks.entries()) {
    const earlier = end.ticks[at - 1] ?? later
    if (earlier !== later && turns[earlier]!.token! >= turns[later]!.token!)
      return yield `turn ${later} has ticked after turn ${earlier}, but its token is not greater`
  }
}
