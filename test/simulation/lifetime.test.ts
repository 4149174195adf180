/** The seven promises of `docs/concepts/promises.md`, under all events. */
import { appendFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { drawLifetimePlan, isLifetimePlan } from '../../tools/runs/lifetime/plan.ts'
import { runLifetime } from '../../tools/runs/lifetime/run.ts'
import { drawnPlans } from './lifetime-seeds.ts'

it.each(drawnPlans)('an app keeps its promises in $name, $plan.setup', async ({ plan, flags }) => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged, counts } = await runLifetime(plan)
  const file = process.env.HARMONYDB_TEST_COUNTS
  if (file) appendFileSync(file, `${JSON.stringify(counts)}\n`)
  expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
  expect(judged.screens).toBeGreaterThan(0)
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
