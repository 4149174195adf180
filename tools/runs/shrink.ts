/**
 * Delta debugging (Zeller and Hildebrandt, 2002): finds a shorter list of faults that still causes
 * the same kind of violation.
 */

interface Scheduled {
  readonly schedule: readonly unknown[]
}

/**
 * @param fails Whether a run of this plan has the same kind of violation as the first one.
 * @param triesMax Maximum number of runs. The result is the shortest plan found by then.
 */
export async function shrinkPlan<Plan extends Scheduled>(
  plan: Plan,
  fails: (plan: Plan) => boolean | Promise<boolean>,
  triesMax = 200,
): Promise<Plan> {
  let schedule: readonly unknown[] = plan.schedule
  let tries = 0
  const stillFails = async (shorter: readonly unknown[]): Promise<boolean> =>
    tries++ < triesMax && fails({ ...plan, schedule: shorter })
  if (schedule.length > 0 && (await stillFails([]))) return { ...plan, schedule: [] }
  let pieces = 2
  while (schedule.length > 1 && tries < triesMax) {
    const size = Math.ceil(schedule.length / pieces)
    let shorter: readonly unknown[] | undefined
    for (let from = 0; from < schedule.length && shorter === undefined; from += size) {
      const without = [...schedule.slice(0, from), ...schedule.slice(from + size)]
      if (await stillFails(without)) shorter = without
    }
    if (shorter !== undefined) {
      schedule = shorter
      pieces = Math.max(2, pieces - 1)
    } else if (size === 1) break
    else pieces = Math.min(schedule.length, pieces * 2)
  }
  return { ...plan, schedule }
}

/** The kind of a violation, without details: 'election safety'. */
export const kindOf = (violation: string): string => violation.split(':', 1)[0] ?? violation

/** Runs the plan. With `shrinks`, a violation leads to the shortest plan with one of its kind. */
export async function runShrunk<Plan extends Scheduled, R extends { readonly violations: readonly string[] }>(
  drawn: Plan,
  shrinks: boolean,
  runOf: (plan: Plan) => R | Promise<R>,
): Promise<{ readonly plan: Plan; readonly run: R }> {
  const run = await runOf(drawn)
  const [broken] = run.violations
  if (!shrinks || broken === undefined) return { plan: drawn, run }
  const isAlike = (other: string): boolean => kindOf(other) === kindOf(broken)
  const plan = await shrinkPlan(drawn, async shorter => (await runOf(shorter)).violations.some(isAlike))
  return { plan, run: await runOf(plan) }
}
