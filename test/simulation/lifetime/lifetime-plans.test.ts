/** Fixed plans of the lifetime simulation whose stories show that they reach their cases. */
import { expect, it } from 'vitest'
import { drawLifetimePlan, isLifetimePlan } from '../../../tools/runs/lifetime/plan.ts'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import { gatedPlans, testKept } from './kept-plans-suite.ts'
import { keptPlan, keptPlans } from './lifetime-seeds.ts'

testKept(keptPlans.filter(({ name }) => gatedPlans.includes(name)))

it('drafts in a gap below the watermark commit, also if their page has reloaded', async () => {
  const plan = keptPlan('below-the-watermark.json')
  const restore = plan.schedule.find(({ kind }) => kind === 'device-restored')!
  const reload = { ...restore, kind: 'reload', atMs: restore.atMs + restore.forMs + 400, forMs: 0 } as const
  const { violations, story } = await runLifetime({ ...plan, schedule: [...plan.schedule, reload] })
  expect(story.join()).not.toContain('refused with COMMIT_UNKNOWN')
  expect(violations).toEqual([])
})

it.each(['host', 'cell', 'link', 'witness'] as const)('a photo gets through in short spells: %s', async setup => {
  const event = { atMs: 3000, kind: 'short-spells', target: 1, forMs: 0, seed: 1 } as const
  const { violations, story } = await runLifetime({ seed: 1, setup, changes: [], schedule: [event] })
  expect(story.join()).toMatch(/spell [2-5] ends, and bob has no drafts/)
  expect(violations).toEqual([])
})

it('a saved plan repeats its run', async () => {
  const plan = drawLifetimePlan(5, { durationMs: 5000 })
  const saved = JSON.parse(JSON.stringify(plan))
  expect([saved, null, { ...saved, schedule: [null] }].map(isLifetimePlan)).toEqual([true, false, false])
  expect(await runLifetime(saved)).toEqual(await runLifetime(plan))
})
