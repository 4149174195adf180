/** The seven promises of `docs/start/promises.md`, under all events. */
import { appendFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { runLifetime } from '../../../tools/runs/lifetime/run.ts'
import { seedsOf } from '../../support/seeds.ts'
import { drawnPlan } from './lifetime-seeds.ts'

const plans = seedsOf(50, 3000)
  .map(drawnPlan)
  .map(one => {
    const named = one.plan.traits?.filter(trait => ['typists', 'payments', 'locks', 'bills'].includes(trait)) ?? []
    return { ...one, setup: [one.plan.setup, ...named].join(' with ') }
  })

/** The kinds of devices whose transactions without a time limit have committed. */
const payers = new Set<string>()
/** The same for those that have held the lock. */
const holders = new Set<string>()
let runs = 0

it.each(plans)('an app keeps its promises in $name, $setup', async ({ plan, flags }) => {
  // A run never returns to the event loop, which has to report the last one.
  await setImmediate()
  const { violations, judged, counts, story } = await runLifetime(plan)
  runs++
  for (const [, payer] of story.join().matchAll(/payment \d+ of a (\w+) has/g)) payers.add(payer!)
  for (const [, holder] of story.join().matchAll(/turn \d+ of a (\w+) begins/g)) holders.add(holder!)
  const file = process.env.HARMONYDB_TEST_COUNTS
  if (file) appendFileSync(file, `${JSON.stringify(counts)}\n`)
  expect(violations, `harmonydb simulate --workload lifetime ${flags} --shrink`).toEqual([])
  expect(judged.screens).toBeGreaterThan(0)
})

it.runIf(plans[0]?.plan.seed === 1 && plans.length >= 50)(
  'peers, members and guests have paid, and held the lock',
  ({ skip }) => {
    // Some seeds were left out with `-t`.
    if (runs < plans.length) skip()
    expect([...payers].sort()).toEqual(['guest', 'member', 'peer'])
    expect([...holders].sort()).toEqual(['guest', 'member', 'peer'])
  },
)
