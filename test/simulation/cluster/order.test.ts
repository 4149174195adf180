/** Writes of keys take effect in the order of their calls. */
import { expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { obstacleKinds } from './order-obstacles.ts'
import { burst } from './order-run.ts'

it('WRITE6 bursts keep their order through crashes, transfers and changes of the holder', async () => {
  for (const seed of seedsOf(4, 1000)) expect(await burst(seed)).toEqual([])
})

it.each(obstacleKinds)('QUEUE3 bursts keep their order behind the obstacle %s', async obstacle => {
  for (const seed of seedsOf(3, 170)) expect(await burst(seed, obstacle), `seed ${seed}`).toEqual([])
})

it('SEQ2 the leader foresees that a copy which has waited for a lock is stale', async () => {
  expect(await burst(153671403)).toEqual([])
})
