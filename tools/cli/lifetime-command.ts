/**
 * `harmonydb simulate --workload lifetime`. `tools/runs/lifetime` implements a run; this file
 * handles options and the report.
 */
import type { LifetimeRun } from '../runs/lifetime/drive.ts'
import {
  drawLifetimePlan,
  type EventKind,
  eventKinds,
  isLifetimePlan,
  type LifetimePlan,
  setups,
} from '../runs/lifetime/plan.ts'
import { runLifetime } from '../runs/lifetime/run.ts'
import { runShrunk } from '../runs/shrink.ts'
import { CommandExit, exitStatus, usage } from './exit-status.ts'
import { evenUnread, type Output } from './output.ts'
import { isOneRun, printCounts, type SimulateOptions, seconds, shapeArguments } from './simulate-command.ts'
import { addCounts, type Counts, runSeeds } from './simulation-seeds.ts'
import { readTextFile } from './text-input.ts'

interface LifetimeOptions extends SimulateOptions {
  readonly isolation: string
  readonly setup: string | undefined
  readonly events: string | undefined
}

/** @param script As for `simulate`. */
export async function simulateLifetimes(
  options: LifetimeOptions,
  output: Output,
  script: string | undefined,
): Promise<void> {
  const { seed = 1, schedule, duration, isolation } = options
  const unused = (['peers', 'trace', 'history', 'diagram'] as const).find(name => options[name] !== undefined)
  if (unused !== undefined || isolation !== 'all')
    throw usage(`--${unused ?? 'isolation'} cannot be combined with --workload lifetime`)
  if (schedule !== undefined && options.events !== undefined)
    throw usage('--schedule contains the events; omit --events')
  if (schedule !== undefined && options.setup !== undefined) throw usage('--schedule contains the set-up; omit --setup')
  const setup = setups.find(known => known === options.setup)
  if (setup !== options.setup) throw usage(`there is no set-up "${options.setup}", only: ${setups.join(', ')}`)
  const shape = { setup, events: kindsOf(options.events), durationMs: duration && duration * 1000 }
  const planOf = (one: number): LifetimePlan => drawLifetimePlan(one, shape)
  if (!isOneRun(options, 'runs with --shrink')) return many(options, planOf, output, script)
  await one(schedule === undefined ? planOf(seed) : readPlan(schedule), options, evenUnread(output))
}

function kindsOf(text: string | undefined): readonly EventKind[] | undefined {
  if (text === 'all') return eventKinds
  return text?.split(',').map(name => {
    const kind = eventKinds.find(known => known === name.trim())
    if (kind === undefined) throw usage(`there is no event "${name}", only: all, ${eventKinds.join(', ')}`)
    return kind
  })
}

function readPlan(path: string): LifetimePlan {
  const text = readTextFile(path)
  try {
    const plan: unknown = JSON.parse(text)
    if (isLifetimePlan(plan)) return plan
  } catch {
    // The error below also covers a file that cannot be parsed.
  }
  throw usage(`${path} is no plan of the workload lifetime; save the last line that a failed run prints`)
}

async function one(drawn: LifetimePlan, { shrink, json }: LifetimeOptions, output: Output): Promise<void> {
  const { plan, run } = await runShrunk(drawn, shrink, runLifetime)
  const isClean = run.violations.length === 0
  const judged = Object.entries(run.judged).map(([what, count]) => `${count} ${what}`)
  const lines = [
    ...run.story,
    `seed ${run.seed}, ${run.setup}: ${isClean ? 'clean' : 'BROKEN'}`,
    ...run.violations.map(violation => `  ${violation}`),
    `${judged.join(', ')}; ${run.days} days and ${seconds(run.virtualMs)}, hash ${run.hash}`,
  ]
  const again = 'Plan (to run it again, save it to a file: harmonydb simulate --workload lifetime --schedule FILE):'
  if (!isClean) lines.push(again, JSON.stringify(plan))
  for (const line of json ? [JSON.stringify({ ...run, plan })] : lines) await output.line(line)
  if (!isClean) throw new CommandExit(exitStatus.failed, `seed ${run.seed} broke a promise`)
}

async function many(
  options: LifetimeOptions,
  planOf: (seed: number) => LifetimePlan,
  output: Output,
  script: string | undefined,
): Promise<void> {
  const { events, setup, from, json } = options
  const jobArguments = ['--workload', 'lifetime', ...(events ? ['--events', events] : []), ...shapeArguments(options)]
  if (setup !== undefined) jobArguments.push('--setup', setup)
  const judged: Counts = {}
  const excused: Counts = {}
  const { seeds, virtualMs, faults, again, tookS } = await runSeeds<LifetimeRun>(
    options,
    {
      ofSeed: [seed => runLifetime(planOf(seed))],
      jobArguments,
      unit: 'seeds',
      titleOf: ({ seed, setup }) => `seed ${seed}, ${setup}`,
      replay: ({ seed }) => `harmonydb simulate ${jobArguments.join(' ')} --seed ${seed} --shrink`,
      onReport(run) {
        addCounts(excused, run.counts)
        addCounts(judged, { ...run.judged, days: run.days, [`runs, ${run.setup}`]: 1 })
      },
    },
    output,
    script,
  )
  if (!json) {
    const verdict = again.length === 0 ? 'clean' : `${again.length} BROKEN`
    await output.line(
      `${seeds} seeds from ${from}: ${verdict}; ${seconds(virtualMs)} simulated in ${tookS.toFixed(1)} s`,
    )
    await printCounts('Judged', judged, output)
    await printCounts(setup === 'seats' ? 'Cases and excuses' : 'Excuses', excused, output)
    await printCounts('Events', faults, output)
    for (const command of again) await output.line(`again: ${command}`)
  }
  if (again.length > 0) throw new CommandExit(exitStatus.failed, `${again.length} runs broke a promise`)
}
