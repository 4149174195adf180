import { describe, expect, test } from 'vitest'
import { type Known, type Situation, situationOf } from '../../../demo/cluster/situation.ts'
import type { ClusterStatus, Health } from '../../../src/api/types.ts'

const status = (health: Health): ClusterStatus => ({
  health,
  self: 'a'.repeat(32),
  clusterId: 'c'.repeat(32),
  room: 'demo',
  role: 'follower',
  voters: 'servers',
  leader: undefined,
  term: 1,
  commitIndex: 1,
  appliedIndex: 1,
  lastIndex: 1,
  lag: 0,
})
const say = (known: Partial<Known>): Situation =>
  situationOf({ phase: 'member', cut: false, isSoleVoter: false, status: status('ok'), problem: '', ...known })
const works = ({ local, linearizable, writes }: Situation): string => `${local} ${linearizable} ${writes}`

describe('the description of this tab', () => {
  test('a healthy member needs no banner and everything works', () => {
    const healthy = say({})
    expect(healthy.title).toBeUndefined()
    expect(works(healthy)).toBe('yes yes yes')
  })

  test('when disconnected or without a quorum, the banner names the error', () => {
    for (const situation of [say({ cut: true }), say({ status: status('no-quorum') })]) {
      expect(situation.title).toBeTruthy()
      expect(situation.text).toContain('NO_QUORUM')
    }
  })

  test('a cut refuses calls, but without a quorum they may wait for an adoption', () => {
    expect(works(say({ cut: true, status: status('no-quorum') }))).toBe('yes no no')
    expect(works(say({ cut: true }))).toBe('yes no no')
    expect(works(say({ status: status('no-quorum') }))).toBe('yes no-or-wait no-or-wait')
  })

  test('the only voter goes on when it is cut off', () => {
    expect(works(say({ cut: true, isSoleVoter: true }))).toBe('yes yes yes')
  })

  test('a peer that still joins is not called healthy, and writes only if it has data of its own', () => {
    const empty = say({ phase: 'joining', status: status('electing') })
    expect([empty.label, works(empty)]).toEqual(['Joining', 'yes wait wait'])
    expect(say({ phase: 'joining' }).label).toBe('Joining')
    expect(works(say({ phase: 'joining', status: status('solo') }))).toBe('yes yes yes')
  })

  test('a database works after a failed join, but not after a failed open', () => {
    expect(works(say({ phase: 'failed', status: status('solo') }))).toBe('yes yes yes')
    expect(works(say({ phase: 'failed', status: undefined }))).toBe('no no no')
  })

  test('while electing, writes wait', () => {
    expect(works(say({ status: status('electing') }))).toBe('yes wait wait')
  })

  test('a dead peer does nothing, whatever its last status was', () => {
    const dead = say({ phase: 'dead', status: status('ok'), cut: true })
    expect(dead.name).toBe('dead')
    expect(works(dead)).toBe('no no no')
  })

  test('a peer that has left differs from one that is disconnected', () => {
    expect(say({ status: status('left'), cut: true }).name).toBe('left')
  })
})
