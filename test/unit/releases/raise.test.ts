import { describe, expect, it } from 'vitest'
import { type PeerId, peerId } from '../../../src/base/ids.ts'
import { oldestLevel } from '../../../src/base/levels.ts'
import { planRaise } from '../../../src/engine/cluster/voters/raise.ts'

const next = oldestLevel + 1

/** Each letter is a member. The first voter leads. */
interface Room {
  readonly voters: string
  readonly learners?: string
  readonly old?: string
  readonly neverMet?: string
  readonly held?: string
}

const idsOf = (letters = ''): PeerId[] => [...letters].map(letter => peerId(letter.repeat(32)))
const lettersOf = (ids: readonly PeerId[]): string => ids.map(id => id[0]).join('')

function stepIn(room: Room, level: number): string {
  const has = (list: keyof Room, id: PeerId): boolean => idsOf(room[list]).includes(id)
  const configuration = { voters: idsOf(room.voters), learners: idsOf(room.learners), outgoing: [], learnersNext: [] }
  const buildOf = (id: PeerId) =>
    has('neverMet', id)
      ? undefined
      : { level: has('old', id) ? oldestLevel : next, levelMax: has('held', id) ? 1 : next }
  const step = planRaise({ configuration, changePending: false }, level, buildOf)
  if (step.type === 'refuse') return step.voters.map(({ id, why }) => `${id[0]} ${why}`).join(', ')
  if (step.type !== 'change') return step.type
  const { voters, learners } = step.change
  return `${lettersOf(voters)}/${lettersOf(learners)}${step.change.level === level ? ' raised' : ''}`
}

describe('the next step towards a level that the last release lacks', () => {
  it.each<[string, Room, string]>([
    ['raises it if all support it', { voters: 'abc', learners: 'd' }, 'abc/d raised'],
    [
      'LEVEL5: removes old and unknown learners first',
      { voters: 'a', learners: 'bcd', old: 'b', neverMet: 'c' },
      'a/d',
    ],
    ['LEVEL4: names old voters, and removes no learner', { voters: 'abc', learners: 'de', old: 'bce' }, 'b old, c old'],
    ['names a voter that it has never met', { voters: 'abc', neverMet: 'c' }, 'c unknown'],
    ['names a voter with levelMax', { voters: 'abc', learners: 'd', held: 'b' }, 'b levelMax'],
    ['keeps a learner with levelMax', { voters: 'a', learners: 'b', held: 'b' }, 'a/b raised'],
  ])('%s', (_, room, expected) => expect(stepIn(room, next)).toBe(expected))
})

it('a member that the leader has never met supports the levels of the last release', () => {
  expect(stepIn({ voters: 'abc', learners: 'd', neverMet: 'cd' }, oldestLevel)).toBe('abc/d raised')
})
