/** The laws of a room by link hold under seeded players. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { play } from './players-run.ts'

it('players open, reload, close, leave and are killed in any order', async () => {
  const seeds = seedsOf(4, 1000)
  const counts = { patient: 0 }
  for (const seed of seeds) expect(await play(seed, counts)).toEqual([])
  if (seeds.length >= 4) expect(counts.patient, 'moves without a time limit').toBeGreaterThan(0)
})

it('a space follows the voters although all its leaders close', async () => {
  expect(await play(50)).toEqual([])
})

it.each([1845356413, 1845356694])('members that close in a row leave no joint configuration (%i)', async seed => {
  expect(await play(seed)).toEqual([])
})

it.each([1845356692, 1845356716, 1845356869])('a close ends the moves that wait for a quorum (%i)', async seed => {
  expect(await play(seed)).toEqual([])
})
