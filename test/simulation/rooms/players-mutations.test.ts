/** Without either of these rules for votes, the seeded players break a law. */
import { afterAll, expect, it } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { firstBroken } from '../seeds.ts'
import { play } from './players-run.ts'

const mutations: Record<string, Mutation & { readonly seed: number }> = {
  'the role in the hello': {
    seed: 6,
    file: 'src/engine/mesh/mesh.ts',
    edits: [['requestedRole: this.advert.requestedRole,', '']],
  },
  PILOT12: { seed: 45, file: 'src/engine/raft/leader.ts', edits: [[' && !undoesPromotion(state, change)', '']] },
}

afterAll(removeBundles)

it.each(Object.entries(mutations))('a law needs %s', async (_, mutation) => {
  const mutated: { play: typeof play } = await import(await bundle('test/simulation/rooms/players-run.ts', mutation))
  const { what, seed } = await firstBroken(300, mutated.play, mutation.seed)
  expect(what).toMatch(/^law \d/)
  expect(await play(seed)).toEqual([])
})
