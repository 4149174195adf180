/** The plans of the lifetime simulation that the tests run: the kept ones, and those of seeds. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { drawLifetimePlan, isLifetimePlan, type LifetimePlan } from '../../../tools/runs/lifetime/plan.ts'

const folder = join(import.meta.dirname, 'lifetime-plans')

export function keptPlan(file: string): LifetimePlan {
  const plan: unknown = JSON.parse(readFileSync(join(folder, file), 'utf8'))
  if (!isLifetimePlan(plan)) throw new Error(`${file} is no plan`)
  return plan
}

/** `flags` repeat the plan with `harmonydb simulate`. */
export const keptPlans = readdirSync(folder)
  .sort()
  .map(name => ({ name, plan: keptPlan(name), flags: `--schedule ${join(folder, name)}` }))

export const drawnPlan = (seed: number) => ({
  name: `seed ${seed}`,
  plan: drawLifetimePlan(seed),
  flags: `--seed ${seed}`,
})
