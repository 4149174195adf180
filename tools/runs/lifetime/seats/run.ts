/**
 * The set-up `seats`: plays the scenes of a plan in a box office, and judges its sales.
 *
 * A run counts its *tries*: the purchases of sold seats that it has made in each case, such as
 * after a failed join. `seats.test.ts` fails if its seeds leave a case without one. The set-up has
 * no servers among its peers, no power failures and no call of `leave`.
 */
import { simulate } from '../../../../platform/simulation/cluster.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { Context } from '../context.ts'
import { drive, type LifetimeRun } from '../drive.ts'
import { judgeSeats } from '../oracle/seats.ts'
import type { LifeEvent, LifetimePlan, SeatMishap, SeatScene } from '../plan.ts'
import { Office } from './office.ts'
import { mishaps, reunite, type Scene, scenes } from './scenes.ts'

export async function runSeats(plan: LifetimePlan): Promise<LifetimeRun> {
  const cluster = simulate(plan.seed, { network: { relay: plan.seed % 2 === 0 } })
  const context = new Context(plan, cluster)
  const office = new Office(context)
  const { history, sellers } = office
  const faults: Record<string, number> = {}
  const stuck: string[] = []

  function begin({ kind, target, forMs, seed }: LifeEvent): Scene {
    faults[kind] = (faults[kind] ?? 0) + 1
    history.events.add(kind)
    return { context, office, target, forMs, random: seededRandom(seed) }
  }

  async function live(): Promise<void> {
    if (context.traits.length > 0) context.tell(`the app has ${context.traits.join(', ')}`)
    await office.setUp()
    const fromMs = context.nowMs
    for (const event of plan.schedule.filter(({ kind }) => kind in mishaps))
      context
        .sleep(event.atMs)
        .then(() => mishaps[event.kind as SeatMishap](begin(event), sellers[event.target % sellers.length]!))
        .catch(context.crash)
    for (const event of plan.schedule.filter(({ kind }) => kind in scenes)) {
      await context.sleep(Math.max(0, fromMs + event.atMs - context.nowMs))
      context.tell(`the scene ${event.kind} begins`)
      const scene = begin(event)
      await scenes[event.kind as SeatScene](scene)
      if (!(await reunite(scene))) {
        const states = sellers.map(
          ({ name, status }) => `${name} is ${status?.health ?? 'off'} in ${status?.clusterId}`,
        )
        return void stuck.push(`Progress: no room has all devices after ${event.kind}: ${states.join(', ')}`)
      }
      await context.sleep(2000)
    }
  }

  await drive(context, live).catch(context.crash)
  for (const error of office.witness?.machine.errors ?? []) context.crash(error)
  const { violations, counts } = judgeSeats(history)
  const { purchases } = history
  const run = {
    seed: plan.seed,
    setup: plan.setup,
    violations: [...context.crashes, ...violations, ...stuck],
    story: [...context.story],
    faults,
    judged: { purchases: purchases.length, sales: purchases.filter(one => one.confirmedMs !== undefined).length },
    counts,
    virtualMs: cluster.nowMs,
    days: 0,
    hash: cluster.hash,
  }
  for (const seller of sellers) {
    seller.kill()
    seller.browser?.dispose()
  }
  return run
}
