/** The laws of a room by link hold under seeded players. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { play } from './players-run.ts'

it('players open, reload, close, leave and are killed in any order', async () => {
  for (const seed of seedsOf(4, 1000)) expect(await play(seed)).toEqual([])
})

it('a space follows the voters although all its leaders close', async () => {
  expect(await play(50)).toEqual([])
})
