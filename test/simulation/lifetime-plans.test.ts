/** The kept plans of the lifetime simulation. Each is a case that a seed has found. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { runLifetime } from '../../tools/runs/lifetime/run.ts'
import { keptPlan, keptPlans } from './lifetime-seeds.ts'

it.each(keptPlans)('an app keeps its promises in $name, $plan.setup', async ({ plan, flags }) => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged } = await runLifetime(plan)
  expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
  expect(judged.screens).toBeGreaterThan(0)
})

it('drafts in a gap below the watermark commit, also if their page has reloaded', async () => {
  const plan = keptPlan('below-the-watermark.json')
  const restore = plan.schedule.find(({ kind }) => kind === 'device-restored')!
  const reload = { ...restore, kind: 'reload', atMs: restore.atMs + restore.forMs + 400, forMs: 0 } as const
  const { violations, story } = await runLifetime({ ...plan, schedule: [...plan.schedule, reload] })
  expect(story.join()).not.toContain('refused with COMMIT_UNKNOWN')
  expect(violations).toEqual([])
})
