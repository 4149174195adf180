/**
 * `harmonydb simulate`: runs clusters under faults in virtual time, one run for each seed.
 * `tools/runs` implements a run; this file handles options, files and the report.
 */
import { createWriteStream, type WriteStream, writeFileSync } from 'node:fs'
import { page } from '../runs/diagram/diagram.ts'
import { LineWindow, type Span } from '../runs/diagram/window.ts'
import { decodePlan, drawPlan, type Plan } from '../runs/plan.ts'
import { type ClusterRun, runPlan } from '../runs/run.ts'
import { runShrunk } from '../runs/shrink.ts'
import { Story } from '../runs/words.ts'
import { CommandExit, exitStatus, systemFailure, usage } from './exit-status.ts'
import { evenUnread, type Output } from './output.ts'
import { addCounts, type Counts, runSeeds, type SeedsOptions } from './simulation-seeds.ts'
import { readTextFile } from './text-input.ts'

export interface SimulateOptions extends SeedsOptions {
  readonly seed?: number
  readonly peers?: number
  /** In seconds. */
  readonly duration?: number
  readonly schedule?: string
  readonly shrink: boolean
  readonly trace?: string
  readonly history?: string
  readonly diagram?: string
  /** In seconds of virtual time. */
  readonly diagramFrom?: number
  readonly diagramFor?: number
}

/** The report of a job on one seed. */
type SeedReport = Pick<ClusterRun, 'seed' | 'violations' | 'operations' | 'virtualMs' | 'coverage' | 'faults' | 'hash'>

/**
 * @param script The file of this command, for further processes. Without it, all runs share this
 *   process.
 */
export async function simulate(options: SimulateOptions, output: Output, script: string | undefined): Promise<void> {
  if (isOneRun(options, '--trace, --history, --diagram and --shrink')) return await one(options, evenUnread(output))
  await many(options, output, script)
}

/**
 * @param ofOneRun The options that need a single run, for the message.
 * @throws CommandExit for options that exclude each other.
 */
export function isOneRun(
  { seed, seeds, schedule, trace, history, diagram, diagramFrom, diagramFor, shrink, peers, duration }: SimulateOptions,
  ofOneRun: string,
): boolean {
  const isOne = seed !== undefined || schedule !== undefined
  if (seed !== undefined && schedule !== undefined) throw usage('--schedule contains the seed; omit --seed')
  if (isOne && seeds !== undefined) throw usage('--seeds cannot be combined with --seed or --schedule')
  if (!isOne && (trace !== undefined || history !== undefined || diagram !== undefined || shrink))
    throw usage(`${ofOneRun} need --seed or --schedule`)
  if (diagram === undefined && (diagramFrom !== undefined || diagramFor !== undefined))
    throw usage('--diagram-from and --diagram-for need --diagram')
  if (schedule !== undefined && (peers !== undefined || duration !== undefined))
    throw usage('--schedule contains the number of peers and the duration; omit --peers and --duration')
  return isOne
}

const planOf = ({ peers, duration }: SimulateOptions, seed: number): Plan =>
  drawPlan(seed, { peers, faultMs: duration === undefined ? undefined : duration * 1000 })

/** Runs one seed or stored plan, with details. */
async function one(options: SimulateOptions, output: Output): Promise<void> {
  const drawn = options.schedule === undefined ? planOf(options, options.seed ?? 1) : readPlan(options.schedule)
  const { plan, run } = await runShrunk(drawn, options.shrink, runPlan)
  const story = await writeFiles(options, plan, run)
  if (options.json) await output.line(JSON.stringify({ ...run, plan }))
  else {
    await output.line(`seed ${run.seed}: ${verdictOf(run)}`)
    for (const violation of run.violations) await output.line(`  ${violation}`)
    if (story !== undefined) {
      await output.line(
        'Events before the violation (virtual seconds, without heartbeats; --trace and --diagram show more):',
      )
      for (const line of story.lines) await output.line(`  ${line}`)
    }
    await output.line(`${run.operations} operations, ${run.terms} leaders, ${seconds(run.virtualMs)}, hash ${run.hash}`)
    await printCounts('Faults', run.faults, output)
    await printCounts('States reached', run.coverage, output)
    if (run.violations.length > 0) {
      await output.line('Plan (to run it again, save it to a file: harmonydb simulate --schedule FILE):')
      await output.line(JSON.stringify(plan))
    }
  }
  if (run.violations.length > 0) throw new CommandExit(exitStatus.failed, `seed ${run.seed} violated a guarantee`)
}

const verdictOf = ({ violations }: ClusterRun): string => (violations.length === 0 ? 'clean' : 'BROKEN')

/**
 * Runs the plan again to write the files that were asked for.
 * @returns The events before the first violation, if there was one.
 */
async function writeFiles(options: SimulateOptions, plan: Plan, run: ClusterRun): Promise<Story | undefined> {
  const { brokenMs } = run
  const story = brokenMs === undefined ? undefined : new Story(brokenMs)
  const window = options.diagram === undefined ? undefined : new LineWindow(spanOf(options, plan, run))
  const trace = options.trace === undefined ? undefined : new LineFile(options.trace)
  const history = options.history === undefined ? undefined : new LineFile(options.history)
  const readers = [story, window, trace].filter(reader => reader !== undefined)
  if (readers.length === 0 && history === undefined) return undefined
  runPlan(plan, {
    trace: line => {
      for (const reader of readers) reader.add(line)
    },
    history: history && (line => history.addText(line)),
  })
  await trace?.end()
  await history?.end()
  if (window !== undefined && options.diagram !== undefined) {
    try {
      writeFileSync(options.diagram, page(window, `harmonydb simulate: seed ${run.seed}, ${verdictOf(run)}`))
    } catch (cause) {
      throw systemFailure(`${options.diagram} cannot be written`, cause)
    }
  }
  return story
}

/**
 * The span that the options ask for; by default the time before the first violation, or the first
 * seconds of faults.
 */
function spanOf({ diagramFrom, diagramFor }: SimulateOptions, { schedule }: Plan, run: ClusterRun): Span {
  const { brokenMs, faultsFromMs } = run
  const faultMs = faultsFromMs + (schedule[0]?.atMs ?? 0)
  const chosenMs = brokenMs === undefined ? faultMs - 200 : brokenMs - beforeBrokenMs
  const fromMs = Math.max(0, diagramFrom === undefined ? chosenMs : diagramFrom * 1000)
  const untilMs = brokenMs === undefined || diagramFrom !== undefined ? fromMs + cleanMs : brokenMs + afterBrokenMs
  return { fromMs, toMs: diagramFor === undefined ? untilMs : fromMs + diagramFor * 1000 }
}
const beforeBrokenMs = 1500
const afterBrokenMs = 300
const cleanMs = 2500

async function many(options: SimulateOptions, output: Output, script: string | undefined): Promise<void> {
  const coverage: Counts = {}
  let operations = 0
  const { runs, virtualMs, faults, again, jobs, tookS } = await runSeeds<SeedReport>(
    options,
    {
      ofSeed: [seed => reportOf(runPlan(planOf(options, seed)))],
      jobArguments: shapeArguments(options),
      unit: 'seeds',
      titleOf: ({ seed }) => `seed ${seed}`,
      replay: ({ seed }) => ['harmonydb simulate --seed', seed, ...shapeArguments(options), '--shrink'].join(' '),
      onReport(report) {
        operations += report.operations
        addCounts(coverage, report.coverage)
      },
    },
    output,
    script,
  )
  if (!options.json) {
    await output.line(`${runs} seeds from ${options.from}: ${again.length === 0 ? 'clean' : `${again.length} BROKEN`}`)
    const rate = Math.round(virtualMs / 1000 / tookS)
    await output.line(
      `${operations} operations; ${seconds(virtualMs)} simulated in ${tookS.toFixed(1)} s by ${jobs} ${jobs === 1 ? 'job' : 'jobs'}: ${rate} s per second`,
    )
    await printCounts('Faults', faults, output)
    await printCounts('States reached', coverage, output)
    for (const command of again) await output.line(`again: ${command}`)
  }
  if (again.length > 0) throw new CommandExit(exitStatus.failed, `${again.length} seeds violated a guarantee`)
}

const reportOf = ({ seed, violations, operations, virtualMs, coverage, faults, hash }: ClusterRun): SeedReport => ({
  seed,
  violations,
  operations,
  virtualMs,
  coverage,
  faults,
  hash,
})

export async function printCounts(title: string, counts: Readonly<Counts>, output: Output): Promise<void> {
  await output.line(`${title}:`)
  for (const [name, times] of Object.entries(counts)) {
    await output.line(`  ${String(times).padStart(7)}  ${name}${times === 0 ? '  (never)' : ''}`)
  }
}

export const shapeArguments = ({ peers, duration }: Pick<SimulateOptions, 'peers' | 'duration'>): string[] => [
  ...(peers === undefined ? [] : ['--peers', `${peers}`]),
  ...(duration === undefined ? [] : ['--duration', `${duration}`]),
]

export function readPlan(path: string): Plan {
  const text = readTextFile(path)
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch {
    throw usage(`${path} is not JSON`)
  }
  const plan = decodePlan(value)
  if (typeof plan === 'string') throw usage(`${path}: ${plan}`)
  return plan
}

export const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`

/**
 * Writes JSON lines. The stream buffers what the system cannot take at once: a run has a few
 * megabytes.
 */
export class LineFile {
  private readonly path: string
  private readonly stream: WriteStream
  private failure: unknown

  constructor(path: string) {
    this.path = path
    this.stream = createWriteStream(path)
    this.stream.on('error', error => {
      this.failure = error
    })
  }

  add(line: object): void {
    this.addText(JSON.stringify(line))
  }

  addText(line: string): void {
    this.stream.write(`${line}\n`)
  }

  async end(): Promise<void> {
    await new Promise<void>(resolve => {
      this.stream.once('close', resolve)
      this.stream.end()
    })
    if (this.failure !== undefined) throw systemFailure(`${this.path} cannot be written`, this.failure)
  }
}
