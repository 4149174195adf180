/**
 * The suite `host`: what a room costs a host, beside Durable Objects in workerd, and how hosts
 * behave in a cell and with a backup. `hosts/` has the cases.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { nodeRandom } from '../../platform/node/host.ts'
import { generateSecret } from '../../src/base/secret.ts'
import { measureBackup } from './hosts/backup-case.ts'
import { type HostsRun, measureFirstWrite, measureKill, measureTimers } from './hosts/cell-cases.ts'
import { measureFairness } from './hosts/fairness-case.ts'
import { type Build, harmonydbOf, killHosts } from './hosts/host-process.ts'
import { pushes } from './hosts/pushes.ts'
import { measureCreation, measurePuts, measureWaking, populate, type RoomsRun, wakeAll } from './hosts/room-costs.ts'
import type { Keep } from './hosts/room-server.ts'
import { endWorkerd, hasWorkerd, workerdAdvice, workerdIn } from './hosts/workerd.ts'
import { median } from './measure.ts'
import { aligned } from './report.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'

const ofOneProcess: Record<string, (run: RoomsRun, round: number) => Promise<void>> = {
  create: measureCreation,
  wake: measureWaking,
  'put-64': measurePuts,
}
/** HarmonyDB only. They make rooms of their own, so they run once, with the largest size. */
const ofHosts: Record<string, (run: HostsRun) => Promise<void>> = {
  'first-write-three': measureFirstWrite,
  kill: measureKill,
  timers: measureTimers,
  backup: measureBackup,
  fairness: measureFairness,
}

export const hostCaseNames = [...Object.keys(ofOneProcess), ...Object.keys(ofHosts)]
export const hostEngineNames = ['harmonydb', 'workerd']

type Figure = readonly [name: string, title: string, unit: string]

const forRoom: readonly Figure[] = [
  ['create', 'processor time to create and fill', 'ms'],
  ['create-all', 'the same over all rooms, with their sleep', 'ms'],
  ['wake', 'processor time to wake and read', 'ms'],
  ['wake-all', 'the same over all rooms, with their sleep', 'ms'],
  ['memory', 'memory while awake', 'KiB'],
  ['disk-awake', 'disk, awake', 'KiB'],
  ['disk-asleep', 'disk, asleep', 'KiB'],
  ['idle', 'the sample idle, share of a core', '%'],
  ['put-64', 'durable writes, 64 callers', '/s'],
]
const forHosts: readonly Figure[] = [
  ['start', 'start with all rooms asleep', 'ms'],
  ['start-memory', 'memory after the start', 'MiB'],
  ['start-opened', 'rooms that the start opens', ''],
  ['first-write', 'first write to a sleeping room', 'ms'],
  ['first-write-three', 'the same with three hosts', 'ms'],
  ['kill', 'one of three is killed: all write again', 'ms'],
  ['timers', 'timers with one effect, hosts killed', '%'],
  ['backup-lag', 'from the last write to its backup', 'ms'],
  ['backup-idle', 'requests to the bucket while idle', ''],
  ...Object.keys(pushes).flatMap((name): Figure[] => [
    [`quiet-${name}`, `${name}: p99 of a user alone`, 'ms'],
    [`pushed-${name}`, `${name}: the same while another pushes`, 'ms'],
  ]),
]

/** One line of `--json`. */
interface HostLine {
  readonly suite: 'host'
  readonly case: string
  readonly engine: string
  /** The number of rooms. */
  readonly records: number
  /** How many of them were measured. */
  readonly sample: number
  /** The median of the rounds. */
  readonly value: number
  readonly unit: string
  readonly rounds: number
  readonly min: number
  readonly max: number
}

const sampleOf = (rooms: number): number => Math.min(300, Math.floor(rooms / 3))
const timersMax = 1000

export function endHost(): void {
  void killHosts()
  endWorkerd()
}

export async function reportHost(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { root, dir, cases, rounds, seconds, progress } = options
  const build: Build = {
    script: join(options.childScript, '..', 'host-child.mjs'),
    modulePath: join(dirname(options.modulePath), `host${extname(options.modulePath)}`),
    key: generateSecret(nodeRandom),
  }
  const engines = options.engines.filter(engine => {
    const obstacle = obstacleTo(engine, root, build)
    if (obstacle !== undefined) progress(`skipping ${engine}: ${obstacle}`)
    return obstacle === undefined
  })
  let failures = options.isChosen ? options.engines.length - engines.length : 0
  const values = new Map<string, number[]>()
  const keepFor =
    (engine: string, rooms: number): Keep =>
    (name, value) =>
      void values.set(`${name} ${engine} ${rooms}`, [...(values.get(`${name} ${engine} ${rooms}`) ?? []), value])
  const attempt = async (what: string, run: () => Promise<void>): Promise<void> => {
    progress(what)
    await run().catch((error: Error) => {
      failures++
      progress(`${what} has failed: ${error.message}`)
    })
    await killHosts()
  }

  const single = Object.entries(ofOneProcess).filter(([name]) => cases.includes(name))
  for (const rooms of single.length > 0 ? sizes : []) {
    const runOf = (engine: string): RoomsRun => ({
      ...{ dir: join(dir, engine), rooms, sample: sampleOf(rooms), seconds, keep: keepFor(engine, rooms) },
      start: engine === 'workerd' ? workerdIn(root) : harmonydbOf(build),
    })
    for (const engine of engines) {
      empty(join(dir, engine))
      await attempt(`${engine}: creating ${rooms} rooms`, () => populate(runOf(engine)))
      if (cases.includes('wake')) await attempt(`${engine}: waking all`, () => wakeAll(runOf(engine)))
    }
    for (let round = 1; round <= rounds; round++)
      for (const [name, measure] of single)
        for (const engine of rotated(engines, round))
          await attempt(`${rooms} rooms, round ${round}: ${name}, ${engine}`, () => measure(runOf(engine), round))
  }

  const rooms = Math.max(...sizes)
  const several = Object.entries(ofHosts).filter(([name]) => cases.includes(name) && engines.includes('harmonydb'))
  const sizesOfCell = { sample: sampleOf(rooms), timers: Math.min(timersMax, rooms) }
  const run: HostsRun = { build, dir: join(dir, 'hosts'), ...sizesOfCell, seconds, keep: keepFor('harmonydb', rooms) }
  for (let round = 1; round <= rounds; round++) {
    for (const [name, measure] of several) {
      empty(run.dir)
      await attempt(`round ${round}: ${name}`, () => measure(run))
    }
  }

  const lines = linesOf(values, engines, sizes)
  const text = [tableOf('for one room', forRoom, lines), tableOf('for hosts', forHosts, lines)].join('\n').trim()
  return { lines, text, failures }
}

function obstacleTo(engine: string, root: string, { modulePath }: Build): string | undefined {
  if (process.platform !== 'linux') return 'this suite needs Linux, to read in /proc what a process has used'
  if (engine === 'workerd') return hasWorkerd(root) ? undefined : `it is not installed; ${workerdAdvice}`
  return existsSync(modulePath) ? undefined : `${modulePath} does not exist; run npm run build`
}

function empty(dir: string): void {
  rmSync(dir, { recursive: true, force: true })
  mkdirSync(dir, { recursive: true })
}

const rounded = (value: number): number => Number(value.toPrecision(3))

function linesOf(values: ReadonlyMap<string, number[]>, engines: readonly string[], sizes: readonly number[]) {
  const lines: HostLine[] = []
  for (const [name, , unit] of [...forRoom, ...forHosts]) {
    for (const records of sizes) {
      for (const engine of engines) {
        const all = values.get(`${name} ${engine} ${records}`)?.map(rounded)
        if (all === undefined) continue
        const figures = { value: rounded(median(all)), unit, min: Math.min(...all), max: Math.max(...all) }
        lines.push({
          suite: 'host',
          case: name,
          engine,
          records,
          sample: sampleOf(records),
          rounds: all.length,
          ...figures,
        })
      }
    }
  }
  return lines
}

function tableOf(heading: string, figures: readonly Figure[], all: readonly HostLine[]): string {
  const columnOf = ({ engine, records }: HostLine): string => `${engine}, ${records} rooms`
  const columns = [...new Set(all.map(columnOf))]
  const rows = figures.flatMap(([name, title, unit]) => {
    const lines = all.filter(line => line.case === name)
    const cellOf = (column: string): string => {
      const line = lines.find(one => columnOf(one) === column)
      return line === undefined ? '–' : `${line.value}${unit === '/s' ? '' : ' '}${unit}`.trim()
    }
    const sample = `${Math.max(...lines.map(line => line.sample))} rooms`
    return lines.length === 0 ? [] : [[title.replace('the sample', sample), ...columns.map(cellOf)]]
  })
  return rows.length === 0 ? '' : `${aligned([[heading, ...columns], ...rows])}\n`
}
