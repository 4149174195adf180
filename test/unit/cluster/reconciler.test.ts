/** How the groups of spaces follow the group of the database itself (RECON rules). */
import { expect, it } from 'vitest'
import type { PeerId } from '../../../src/base/ids.ts'
import type { Group } from '../../../src/engine/cluster/group.ts'
import { Reconciler } from '../../../src/engine/cluster/voters/reconciler.ts'

const [self, other] = ['a'.repeat(32), 'b'.repeat(32)] as [PeerId, PeerId]

/** What a reconciler sees of a group with two voters. */
function groupOf(role: 'leader' | 'follower', leader: PeerId | undefined): Group & { transfers: number } {
  const configuration = { voters: [self, other], outgoing: [], learners: [], learnersNext: [] }
  const group = {
    transfers: 0,
    leader,
    leaderSeenMs: 0,
    stretchedMs: (ms: number) => ms,
    replica: {
      status: () => ({
        role,
        term: 1,
        configuration,
        changePending: false,
        quiesced: true,
        progress: [],
        lastIndex: 1,
      }),
      transferLeadership: () => ++group.transfers > 0,
    },
  }
  return group as unknown as Group & { transfers: number }
}

it('a leader of a space that has lost touch with the database itself passes leadership on', () => {
  let nowMs = 0
  const home = groupOf('follower', undefined)
  const space = groupOf('leader', self)
  const reconciler = new Reconciler({
    clock: { now: () => nowMs },
    self,
    home,
    isLinked: () => true,
    departure: () => 'no',
  })
  const tickUntil = (ms: number): void => {
    for (; nowMs < ms; nowMs += 50) reconciler.tick(space)
  }
  // As long as an election may take.
  tickUntil(2500)
  expect(space.transfers).toBe(0)
  tickUntil(4000)
  expect(space.transfers).toBe(1)
  // The next leader may have lost touch, too.
  tickUntil(9000)
  expect(space.transfers).toBe(2)
})

it('a leader that knows the leader of the database itself keeps a space that is idle', () => {
  const home = groupOf('follower', other)
  const space = groupOf('leader', self)
  const reconciler = new Reconciler({
    clock: { now: () => 60_000 },
    self,
    home,
    isLinked: () => true,
    departure: () => 'no',
  })
  reconciler.tick(space)
  expect(space.transfers).toBe(0)
})
