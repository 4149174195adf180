/** Rooms by link in which devices close and are restored. With all events, these are too rare. */
import { expect, it } from 'vitest'
import { runLifetime } from '../../tools/runs/lifetime/run.ts'
import { keptPlan } from './lifetime-seeds.ts'

it.each([
  [
    'a forked peer opens with a decision while its remembered link is joined',
    'forked-peer-decides.json',
    'will end a conflict',
  ],
  ['the only voter has forgotten its vote', 'forgotten-vote.json', 'recovers, because'],
])('%s', async (_, file, told) => {
  const { story, violations } = await runLifetime(keptPlan(file))
  expect(violations).toEqual([])
  expect(story.join('\n')).toContain(told)
})
