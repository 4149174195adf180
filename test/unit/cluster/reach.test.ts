/** To whom a leader passes leadership because of peers that it has no way to. */
import { expect, it } from 'vitest'
import type { PeerId } from '../../../src/base/ids.ts'
import { Reach } from '../../../src/engine/cluster/voters/reach.ts'
import type { Advert } from '../../../src/engine/mesh/types.ts'
import type { RaftStatus } from '../../../src/engine/raft/types.ts'

const [self, other, third, ...guests] = [...'abcdef'].map(letter => letter.repeat(32)) as [
  PeerId,
  PeerId,
  PeerId,
  PeerId,
  PeerId,
  PeerId,
]

const status = {
  configuration: { voters: [self, other, third], outgoing: [], learners: [], learnersNext: [] },
  lastIndex: 1,
  progress: [other, third].map(id => ({ id, active: true, match: 1 })),
} as unknown as RaftStatus

/** What a leader knows that is linked to the other two voters. */
function leader(links: ReadonlyMap<PeerId, readonly PeerId[]>) {
  const unreached: PeerId[] = []
  const reach = new Reach({
    adverts: new Map([other, third].map(id => [id, {} as Advert])),
    neighboursOf: id => new Set([...links].flatMap(([by, to]) => (to.includes(id) ? by : []))),
    unreached: () => unreached,
  })
  let nowMs = 0
  const heirsWithin = (ms: number): (PeerId | undefined)[] => {
    const heirs = new Set<PeerId | undefined>()
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += 50) heirs.add(reach.successor(status, nowMs))
    return [...heirs]
  }
  return { unreached, heirsWithin }
}

it('a voter that reaches one more peer, and all others', () => {
  const { unreached, heirsWithin } = leader(
    new Map([
      [other, [third, guests[0]]],
      [third, [other]],
    ]),
  )
  expect(heirsWithin(10_000)).toEqual([undefined])
  unreached.push(guests[0])
  expect(heirsWithin(5000)).toEqual([undefined])
  expect(heirsWithin(100)).toEqual([other])
})

it('nobody, if the peers that have no link yet are others all the time', () => {
  const { unreached, heirsWithin } = leader(new Map([[other, [third, ...guests]]]))
  for (let i = 0; i < 20; i++) {
    unreached.splice(0, 1, guests[i % guests.length]!)
    expect(heirsWithin(2000)).toEqual([undefined])
  }
})

it('nobody who does not reach all that the leader does', () => {
  const { unreached, heirsWithin } = leader(new Map([[other, [guests[0]]]]))
  unreached.push(guests[0])
  expect(heirsWithin(10_000)).toEqual([undefined])
})
