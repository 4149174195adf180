import { describe, expect, it } from 'vitest'
import { type PeerId, peerId } from '../../../src/base/ids.ts'
import { defaultPolicy, type MemberView } from '../../../src/engine/cluster/voters/autopilot.ts'
import { planRaise } from '../../../src/engine/cluster/voters/raise.ts'

/** Each letter is a member. The first voter leads, and the room is to get level 2. */
interface Room {
  readonly voters: string
  readonly learners?: string
  readonly old?: string
  readonly neverMet?: string
  readonly held?: string
  readonly servers?: string
  readonly behind?: string
  readonly silent?: string
  readonly wantsLearner?: string
  /** These fail together. */
  readonly browser?: string
}

const idsOf = (letters = ''): PeerId[] => [...letters].map(letter => peerId(letter.repeat(32)))
const lettersOf = (ids: readonly PeerId[]): string =>
  ids
    .map(id => id[0])
    .sort()
    .join('')

function stepIn(room: Room): string {
  const has = (list: keyof Room, id: PeerId): boolean => idsOf(room[list]).includes(id)
  const configuration = { voters: idsOf(room.voters), learners: idsOf(room.learners), outgoing: [], learnersNext: [] }
  const members = [...configuration.voters, ...configuration.learners].map(
    (id): MemberView => ({
      ...{ id, kind: 'node', server: has('servers', id), steadyMs: 0, departing: 'no' },
      domain: has('browser', id) ? 'browser' : undefined,
      silentMs: has('silent', id) ? 9000 : 0,
      caughtUp: !has('behind', id),
      requestedRole: has('wantsLearner', id) ? 'learner' : 'auto',
    }),
  )
  const view = { leader: configuration.voters[0]!, configuration, changePending: false, everyone: false, members }
  const buildOf = (id: PeerId) =>
    has('neverMet', id)
      ? undefined
      : { server: has('servers', id), level: has('old', id) ? 1 : 2, levelMax: has('held', id) ? 1 : 9 }
  const step = planRaise(view, 2, buildOf, defaultPolicy)
  if (step.type === 'refuse') return step.voters.map(({ id, why }) => `${id[0]} ${why}`).join(', ')
  if (step.type !== 'change') return step.type
  return `${lettersOf(step.change.voters)}/${lettersOf(step.change.learners)} at ${step.change.level ?? 1}`
}

describe('the next step towards a level', () => {
  it.each<[string, Room, string]>([
    ['raises it if all support it', { voters: 'abc', learners: 'd', silent: 'cd' }, 'abc/d at 2'],
    [
      'LEVEL5: removes old and unknown learners first',
      { voters: 'a', learners: 'bcd', old: 'b', neverMet: 'c' },
      'a/d at 1',
    ],
    ['LEVEL4: replaces an old voter', { voters: 'abc', learners: 'de', old: 'ce' }, 'abd/ at 1'],
    ['LEVEL4: removes no learner if it has to refuse', { voters: 'abc', learners: 'de', old: 'bce' }, 'b old, c old'],
    ['names a voter that it has never met', { voters: 'abc', neverMet: 'c', silent: 'c' }, 'c unknown'],
    ['takes no seat from a voter with levelMax', { voters: 'abc', learners: 'd', held: 'b' }, 'b levelMax'],
    ['keeps a learner with levelMax', { voters: 'a', learners: 'b', held: 'b' }, 'a/b at 2'],
    [
      'seats no silent, held or unwilling learner',
      { voters: 'abc', learners: 'def', old: 'c', silent: 'd', held: 'e', wantsLearner: 'f' },
      'c old',
    ],
    ['gives a visitor no seat of a server', { voters: 'a', learners: 'b', old: 'a', servers: 'a' }, 'a old'],
    ['waits for an heir that is catching up', { voters: 'abc', learners: 'd', old: 'c', behind: 'd' }, 'wait'],
    ['waits for a live majority', { voters: 'abc', learners: 'd', old: 'c', silent: 'bc' }, 'wait'],
    ['prefers another failure domain', { voters: 'abc', learners: 'de', old: 'c', browser: 'ad' }, 'abe/d at 1'],
    ['keeps an old leader until another voter can lead', { voters: 'abc', learners: 'def', old: 'abc' }, 'aef/d at 1'],
  ])('%s', (_, room, expected) => expect(stepIn(room)).toBe(expected))
})
