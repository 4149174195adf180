/** What the lifecycle machine still aims for after a full disk has ended a call. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../../src/base/errors.ts'
import { roomHash } from '../../../../src/base/room-hash.ts'
import { type Effect, type Event, initialState } from '../../../../src/engine/cluster/lifecycle/state.ts'
import { joinOf, type Sight, send, viewOf } from './kit.ts'

const quota = new HarmonyError('QUOTA', '')

const rejoin: Event = { type: 'join', id: 1, options: joinOf({ background: true }) }

/** A member of the room `r` without a leader. */
function restarted() {
  const home = { status: 'member', room: roomHash('r') } as const
  let sight: Sight = { hasData: true, hasOtherMembers: true, hasLeader: false, home }
  const answers: string[] = []
  const rig = {
    state: initialState('own'),
    sight: () => sight,
    stepped(_event: Event, effects: readonly Effect[]) {
      for (const one of effects) if (one.type === 'answer') answers.push(`${one.id} ${one.error?.code ?? 'ok'}`)
    },
  }
  /** @returns The phase in which the machine comes to rest. */
  function tell(event: Event, change: Sight = {}, now = 10_000): string {
    sight = { ...sight, ...change }
    send(rig, event, now)
    return rig.state.phase.type
  }
  return { tell, answers, health: () => viewOf(rig.state, sight).health }
}

/** Its join in the background has been answered. */
function member() {
  const peer = restarted()
  peer.tell(rejoin, {}, 0)
  return peer
}

const stops = { failure: { error: quota, repair: 'none' as const } }
const runs = { failure: undefined }

it('LIFE8 a leave stands when the join after it is refused', () => {
  const { tell, answers, health } = member()
  tell({ type: 'leave', id: 2 })
  tell({ type: 'join', id: 3, options: joinOf() })
  expect(tell({ type: 'done' }, stops)).toBe('opening')
  expect(tell({ type: 'done', error: quota })).toBe('blocked')
  expect(answers).toEqual(['1 ok', '3 QUOTA', '2 QUOTA'])
  tell({ type: 'due' })
  expect(tell({ type: 'done' }, runs)).toBe('paused')
  expect(health()).toBe('left')
  tell({ type: 'due' })
  expect(tell({ type: 'done' })).toBe('recording')
})

it('a recovery that cannot open the files on a full disk does not stop the database for good', () => {
  const { tell, answers } = member()
  expect(tell({ type: 'recover', id: 2 })).toBe('recovering')
  const stopped = { failure: { error: new HarmonyError('CLOSED', ''), repair: 'none' as const } }
  expect(tell({ type: 'done', error: quota }, stopped)).toBe('opening')
  expect(answers).toEqual(['1 ok', '2 QUOTA'])
  expect(tell({ type: 'done' }, runs)).toBe('paused')
  tell({ type: 'due' })
  expect(tell({ type: 'done' })).toBe('catchingUp')
})

it.each(['before', 'after'])('a member returns to its room if the disk fills just %s its join begins', when => {
  const { tell, answers } = restarted()
  if (when === 'after') tell(rejoin, { isRestored: false })
  expect(tell({ type: 'tick' }, stops)).toBe('opening')
  if (when === 'before') tell(rejoin)
  expect(answers).toEqual(['1 ok'])
  expect(tell({ type: 'done' }, { ...runs, isRestored: true })).toBe('paused')
  tell({ type: 'due' })
  expect(tell({ type: 'done' })).toBe('catchingUp')
})
