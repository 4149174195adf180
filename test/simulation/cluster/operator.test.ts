/** The laws of declared servers hold under a seeded operator. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { operate } from './operator-run.ts'

it('servers with one configuration start, stop and are replaced in any order', async () => {
  for (const seed of seedsOf(6, 1000)) expect(await operate(seed)).toEqual([])
})

it('a visitor that has created the room counts towards the majority while it still votes', async () => {
  expect(await operate(262448)).toEqual([])
})
