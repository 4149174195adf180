/** Without one of these rules of `openRoom`, the seeded players with a witness break a law. */
import { afterAll, expect, it } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { firstBroken } from '../seeds.ts'
import { playWitnessed } from './witnessed-players-run.ts'

const file = 'src/app/assembly/open-room.ts'

const mutations: Record<string, Mutation & { readonly seed: number }> = {
  'the join by the link': {
    seed: 1,
    file,
    edits: [['await peerOf(db).join(', 'void (']],
  },
  'the deletion of a room that has failed': {
    seed: 1,
    file,
    edits: [['await platform.remove(', 'await Promise.resolve(']],
  },
  LINKED3: {
    seed: 3,
    file: 'src/kv/peer/room/driver.ts',
    edits: [
      ['if (!file.needsRoom) return', 'return'],
      ['this.file.needsRoom && this.isKeptOutside', 'false'],
    ],
  },
  'the search for a database that has moved': {
    seed: 2,
    file,
    edits: [['platform.find(join.room, movedRoomsOf(join.link), options.storage)', 'undefined']],
  },
  LINKED5: { seed: 7, file, edits: [['await peer.setWitness(true, true)', '']] },
}

afterAll(removeBundles)

it.each(Object.entries(mutations))('a law needs %s', async (_, mutation) => {
  const entry = 'test/simulation/rooms/witnessed-players-run.ts'
  const mutated: { playWitnessed: typeof playWitnessed } = await import(await bundle(entry, mutation))
  const { what, seed } = await firstBroken(200, mutated.playWitnessed, mutation.seed)
  expect(what).toMatch(/^law \d/)
  expect(await playWitnessed(seed)).toEqual([])
})
