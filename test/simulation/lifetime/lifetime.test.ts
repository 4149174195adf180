/** The seven promises of `docs/concepts/promises.md`, under all events. */
import { appendFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import { seedsOf } from '../../support/seeds.ts'
import { drawnPlan } from './lifetime-seeds.ts'

const plans = seedsOf(50, 3000)
  .map(drawnPlan)
  .map(one => ({ ...one, setup: `${one.plan.setup}${one.plan.traits?.includes('typists') ? ' with typists' : ''}` }))

it.each(plans)('an app keeps its promises in $name, $setup', async ({ plan, flags }) => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged, counts } = await runLifetime(plan)
  const file = process.env.HARMONYDB_TEST_COUNTS
  if (file) appendFileSync(file, `${JSON.stringify(counts)}\n`)
  expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
  expect(judged.screens).toBeGreaterThan(0)
})
