/** Rooms by link in which devices close and are restored. With all events, these are too rare. */
import { expect, it } from 'vitest'
import { drawLifetimePlan } from '../../tools/runs/lifetime/plan.ts'
import { runLifetime } from '../../tools/runs/lifetime/run.ts'

it.each([
  ['a forked peer opens with a decision while its remembered link is joined', 42, 'will end a conflict'],
  ['the only voter has forgotten its vote', 63, 'recovers, because'],
])('%s', async (_, seed, told) => {
  const { story, violations } = await runLifetime(
    drawLifetimePlan(seed, { events: ['type', 'close', 'device-restored'] }),
  )
  expect(violations).toEqual([])
  expect(story.join('\n')).toContain(told)
})
