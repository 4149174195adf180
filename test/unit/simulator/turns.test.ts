/** The oracle of the lifetime simulation notices each way in which a lock can go wrong. */
import { expect, it } from 'vitest'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { History, type Turn, type Viewer } from '../../../tools/runs/lifetime/oracle/history.ts'
import { faultsOfTurns } from '../../../tools/runs/lifetime/oracle/turns.ts'

function historyOf(turns: readonly Omit<Turn, 'viewer'>[], ticks: readonly number[]): History {
  const history = new History()
  history.turns.push(...turns.map(turn => ({ ...turn, viewer: { name: 'ada', device: 'ada' } as Viewer })))
  history.end = { room: {}, items: [], stocked: [], screens: [], jobRuns: {}, ticks }
  return history
}

const faultsOf = (history: History): string => [...faultsOfTurns(history, new Allowance(history))].join()
const rising = [{ token: '01' }, { token: '02' }]

it('it accepts turns whose tokens grow', () => expect(faultsOf(historyOf(rising, [0, 0, 1, 1]))).toBe(''))

it('it reports a former holder that ticks after its successor, unless one of the two has merged', () => {
  const history = historyOf(rising, [0, 1, 0])
  expect(faultsOf(history)).toContain('turn 0 has ticked after turn 1')
  history.events.add('new-device')
  history.merging.add('bob')
  history.losses.push({ fromMs: 0, atMs: 5, untilMs: 5 })
  expect(faultsOf(history)).toContain('turn 0 has ticked after turn 1')
  history.merging.add('ada')
  expect(faultsOf(history)).toBe('')
})

it('it reports two holders with one token', () =>
  expect(faultsOf(historyOf([{ token: '01' }, { token: '01' }], [0, 1]))).toContain('its token is not greater'))

it('it reports a lost lock unless an event that can take it has just run', () => {
  function lostBeside(kind: string, fromMs: number, untilMs: number, where: { device?: string } = {}): string {
    const history = historyOf([{ end: { type: 'lost', atMs: 20_000 } }], [])
    history.events.add(kind)
    history.spans.push({ kind, fromMs, untilMs, ...where })
    return faultsOf(history)
  }
  expect(lostBeside('offline', 14_000, 19_000)).toBe('')
  expect(lostBeside('narrow-line', 14_000, 19_000, { device: 'ada' })).toBe('')
  for (const fault of [
    lostBeside('narrow-line', 14_000, 19_000, { device: 'bob' }),
    lostBeside('type', 14_000, 19_000),
    lostBeside('wrong-clock', 14_000, 25_000),
    lostBeside('offline', 1000, 9000),
    lostBeside('offline', 21_000, 25_000),
  ])
    expect(fault).toContain('although nothing has happened')
})
