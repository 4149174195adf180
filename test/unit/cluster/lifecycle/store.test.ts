/** The machine of a store, beside that of a peer which is never asked to enter a room. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../../src/base/errors.ts'
import { step } from '../../../../src/engine/cluster/lifecycle/machine.ts'
import { type Event, initialState, isJob, type State } from '../../../../src/engine/cluster/lifecycle/state.ts'
import { stepStore } from '../../../../src/engine/cluster/lifecycle/store-machine.ts'
import { joinOf, viewOf } from './kit.ts'

const errors = [undefined, ...(['QUOTA', 'CORRUPT'] as const).map(code => new HarmonyError(code, code))]
const lost = new HarmonyError('STORAGE_LOST', 'the lock is lost')

/** Two calls of `close` and three attempts at a full disk are enough to meet every rule. */
function eventsIn({ phase, callers }: State): Event[] {
  const isRetried = 'full' in phase && (phase.full?.failures ?? 0) >= 3
  const events: Event[] = [{ type: 'tick' }, { type: 'lost', error: lost }]
  if (!isRetried) events.push({ type: 'due' })
  if (callers.length < 2) events.push({ type: 'close', id: callers.length })
  if (isJob(phase)) for (const error of errors) events.push({ type: 'done', error })
  return events
}

it('takes the steps of the whole machine, in every state that a store can reach', () => {
  const states = new Map([['', initialState('own')]])
  for (const state of states.values()) {
    for (const event of eventsIn(state)) {
      for (const error of errors) {
        const stepped = stepStore(state, event, error)
        const view = viewOf(state, { failure: error && { error, repair: 'none' } })
        expect(stepped, JSON.stringify([state, event, error])).toEqual(step(state, event, view, 0))
        states.set(JSON.stringify(stepped[0]), stepped[0])
      }
    }
  }
  const phases = new Set([...states.values()].map(({ phase }) => phase.type))
  expect(phases).toEqual(
    new Set(['outside', 'opening', 'paused', 'probing', 'blocked', 'stopped', 'closing', 'closed']),
  )
})

it.each<Event>([
  { type: 'join', id: 1, options: joinOf() },
  { type: 'leave', id: 1 },
  { type: 'recover', id: 1 },
  { type: 'create', id: 1, room: 4 },
  { type: 'resolve', id: 1, onConflict: 'merge' },
])('refuses $type, and stays as it is', event => {
  const state = initialState('own')
  const answer = { type: 'answer', id: 1, error: expect.objectContaining({ code: 'VALIDATION' }) }
  expect(stepStore(state, event, undefined)).toEqual([state, [answer]])
})
