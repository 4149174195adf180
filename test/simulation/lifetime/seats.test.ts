/** No seat is sold twice, through late devices, failed joins, recoveries and restored witnesses. */
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { drawLifetimePlan } from '../../../tools/runs/lifetime/plan.ts'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import { seedsOf } from '../../support/seeds.ts'

const plans = seedsOf(14, 1000).map(seed => drawLifetimePlan(seed, { setup: 'seats' }))

/** What the runs have counted. */
const counted = new Set<string>()
let runs = 0

it.each(plans)('no seat is sold twice in seed $seed', async plan => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged, counts } = await runLifetime(plan)
  runs++
  for (const label of Object.keys(counts)) counted.add(label)
  expect(violations, `harmonydb simulate --workload lifetime --setup seats --seed ${plan.seed} --shrink`).toEqual([])
  expect(judged.sales).toBeGreaterThan(0)
})

it.runIf(plans[0]?.seed === 1 || plans.length >= 200)('customers have tried sold seats in each case', ({ skip }) => {
  // Some seeds were left out with `-t` or `SEED`.
  if (runs < 14 || runs < plans.length) skip()
  expect([...counted].filter(label => label.startsWith('tries')).sort()).toEqual([
    'tries after a failed join',
    'tries after a failed join, with a new holder',
    'tries after a restored witness has got the sale back',
    'tries beside a device with a sale that its witness has lost',
    'tries during a first join',
    'tries on a device with older data of its own',
    'tries on a late device, while all members are away',
    'tries on a recovered side that has met another',
    'tries on a side that has met its recovery',
    'tries on a side that has met its second recovery',
  ])
})
