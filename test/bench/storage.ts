/**
 * The suite `storage`, and the cases of `transactions` for embedded engines. In each round, each
 * engine loads a store. For each case, it then opens a copy of that in a new process, so that the
 * first calls are cold. These processes take turns (`paired.ts`). The results are medians over the
 * rounds. A probe first finds out which engines are installed; the others are skipped.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { closeSync, cpSync, fsyncSync, openSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { CaseRequests, TurnCase } from './case-child.ts'
import { killNodeProcesses, NodeProcess } from './clusters/node-process.ts'
import { linesOf, type Measurement } from './lines.ts'
import type { Span } from './measure.ts'
import { coldAndWarm } from './paired.ts'
import { caseNames, measureOrder } from './storage-cases.ts'
import type { Report, Task } from './storage-child.ts'
import { moduleOf, type Outcome, rotated, type SuiteOptions } from './suite-options.ts'
import { isTransaction, transactionCaseNames } from './transaction-cases.ts'

/** The child process that is running. It is killed when this process ends. */
let running: ChildProcess | undefined
export function endRunning(): void {
  running?.kill('SIGKILL')
  killNodeProcesses()
}

const childMsMax = 30 * 60_000

export const runStorage = (options: SuiteOptions): Promise<Outcome> => runEngines('storage', caseNames, options)
export const runEmbeddedTransactions = (options: SuiteOptions): Promise<Outcome> =>
  runEngines('transactions', transactionCaseNames, options)

async function runEngines(
  suite: 'storage' | 'transactions',
  caseNames: readonly string[],
  options: SuiteOptions,
): Promise<Outcome> {
  const { progress, records, rounds } = options
  const results: Measurement[] = []
  let failures = 0
  const engines: string[] = []
  for (const engine of options.engines) {
    const report = await run(options, { engine, kind: 'probe', cases: [], round: 0 })
    if (report.type === 'ready') engines.push(engine)
    else {
      progress(`skipping ${engine}: ${report.message}`)
      if (options.isChosen || !report.notInstalled) failures++
    }
  }
  const onMeasured = (measurement: Measurement): void => {
    results.push(measurement)
    const { opsPerSecond, bytes, processorUs } = measurement.measured
    const each = processorUs === undefined ? '' : `, ${processorUs.toFixed(1)} µs of processor time each`
    const figure = bytes === undefined ? `${Math.round(opsPerSecond)}/s${each}` : `${bytes} bytes`
    progress(`  ${measurement.engine} ${measurement.case}: ${figure}`)
  }
  const fail = (what: string, why: unknown): void => {
    failures++
    progress(`${what} failed: ${why}`)
  }
  const { cases } = options
  for (let round = 1; round <= rounds && engines.length > 0; round++) {
    progress(`round ${round} of ${rounds}, ${records} records`)
    const ready: string[] = []
    for (const engine of rotated(engines, round)) {
      const ending = await prepare(options, engine, round, onMeasured)
      if (ending.type === 'ready') ready.push(engine)
      else fail(engine, ending.message)
    }
    for (const name of cases.filter(isTurnCase))
      await runCase(options, name, ready, round, onMeasured).catch(error => fail(name, error))
  }
  return { lines: linesOf({ suite, records, caseNames }, results), failures }
}

type Ending = Extract<Report, { type: 'ready' | 'failed' }>

const isTurnCase = (name: string): name is TurnCase =>
  isTransaction(name) || name === 'get-8x' || measureOrder.some(one => one === name)

/** Runs the cases that have no turns, and leaves a loaded store for the others. */
async function prepare(
  options: SuiteOptions,
  engine: string,
  round: number,
  onMeasured: (measurement: Measurement) => void,
): Promise<Ending> {
  const { cases } = options
  const task = { engine, cases, round }
  if (engine === 'raw') return { type: 'ready' }
  if (cases.includes('crash-start')) {
    const killed = await run(options, { ...task, kind: 'write-until-killed' })
    const ending = killed.type === 'failed' ? killed : await run(options, { ...task, kind: 'reopen' }, onMeasured)
    if (ending.type === 'failed' || cases.length === 1) return ending
  }
  return run(options, { ...task, kind: 'load' }, onMeasured)
}

interface Entrant {
  readonly engine: string
  /** Its name in the report. */
  readonly shown: string
  readonly isTogether: boolean
}

/** `raw` is the bare disk. It can only write, with one sync for all callers that wait. */
function entrantsOf(engine: string, name: TurnCase): Entrant[] {
  const plain = { engine, shown: engine, isTogether: false }
  if (engine === 'raw')
    return name.startsWith('put') || isTransaction(name) ? [{ ...plain, isTogether: name.includes('-64') }] : []
  const groups = engine === 'better-sqlite3' && name === 'put-64'
  return groups ? [plain, { engine, shown: `${engine}-transaction`, isTogether: true }] : [plain]
}

async function runCase(
  options: SuiteOptions,
  name: TurnCase,
  engines: readonly string[],
  round: number,
  onMeasured: (measurement: Measurement) => void,
): Promise<void> {
  const { root, records, seconds } = options
  const entrants = engines.flatMap(engine => entrantsOf(engine, name))
  const caseDir = join(options.dir, 'case')
  try {
    const children = await Promise.all(
      entrants.map(async ({ engine, shown, isTogether }) => {
        const dir = join(caseDir, shown)
        if (engine !== 'raw') copyDurably(join(options.dir, engine, 'store'), dir)
        const child = new NodeProcess<CaseRequests>(join(options.childScript, '..', 'case-child.mjs'))
        const modulePath = moduleOf(options, engine)
        await child.request('open', { engine, name, isTogether, dir, root, modulePath, records, seed: round })
        return child
      }),
    )
    const turns = children.map(child => (span: Span) => child.request('turn', span))
    const figures = await coldAndWarm(turns, seconds)
    await Promise.all(children.map(child => child.request('close', null)))
    for (const [i, { shown }] of entrants.entries()) onMeasured({ case: name, engine: shown, measured: figures[i]! })
  } finally {
    killNodeProcesses()
    rmSync(caseDir, { recursive: true, force: true, maxRetries: 10 })
  }
}

/** Otherwise the first sync of a case would write the whole copy. */
function copyDurably(from: string, to: string): void {
  cpSync(from, to, { recursive: true })
  for (const entry of readdirSync(to, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const file = openSync(join(entry.parentPath, entry.name), 'r+')
    fsyncSync(file)
    closeSync(file)
  }
}

/**
 * Resolves when the process has ended. A process that writes until it is killed is killed when it
 * reports `ready`.
 */
export function run(
  options: SuiteOptions,
  task: Pick<Task, 'engine' | 'kind' | 'cases' | 'round' | 'valueBytes'>,
  onMeasured?: (measurement: Measurement, pid: number | undefined) => void,
): Promise<Ending> {
  const { root, records, seconds } = options
  const modulePath = moduleOf(options, task.engine)
  const engineDir = join(options.dir, task.engine)
  const dir = task.kind === 'reopen' || task.kind === 'write-until-killed' ? join(engineDir, 'crashed') : engineDir
  if (task.kind !== 'reopen') rmSync(engineDir, { recursive: true, force: true })
  const whole: Task = { ...task, dir, root, modulePath, records, seconds }
  return new Promise(resolve => {
    const child = fork(options.childScript, [JSON.stringify(whole)], { stdio: ['ignore', 2, 2, 'ipc'] })
    running = child
    let ending: Ending | undefined
    const timer = setTimeout(() => child.kill('SIGKILL'), childMsMax)
    child.on('message', message => {
      const report = message as Report
      if (report.type === 'measured') onMeasured?.(report, child.pid)
      if (report.type === 'ready' || report.type === 'failed') ending = report
      if (report.type === 'ready' && task.kind === 'write-until-killed') child.kill('SIGKILL')
    })
    child.on('close', (status, signal) => {
      clearTimeout(timer)
      running = undefined
      if (task.kind !== 'write-until-killed' && task.kind !== 'load')
        rmSync(engineDir, { recursive: true, force: true })
      const message = `its process ended with ${signal ?? `status ${status}`}`
      resolve(ending ?? { type: 'failed', message, notInstalled: false })
    })
  })
}
