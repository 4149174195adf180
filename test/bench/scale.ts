/**
 * `npm run bench -- storage --scale`: how the cost of each operation grows with the data, beside
 * lmdb. Each size is loaded and measured in a process of its own, whose memory is read from
 * outside.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { median } from './measure.ts'
import { aligned, shownRatio } from './report.ts'
import { type CostName, costNames } from './scale-run.ts'
import { run } from './storage.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'

export const scaleRecords = [100_000, 1_000_000, 5_000_000]
const engines = ['harmonydb', 'lmdb']
const valueSizes = [100, 10_240]
/** There are fewer records with long values, by this factor. */
const fewer = 20

/** One line of `--json`, with medians over the rounds. */
interface ScaleLine {
  readonly suite: 'storage-scale'
  readonly case: CostName
  readonly engine: string
  readonly records: number
  readonly rounds: number
  readonly valueBytes: number
  /** Processor time, or bytes. */
  readonly cost: number
  /** Time by the clock. */
  readonly clockCost?: number
}
type Cost = Pick<ScaleLine, 'case' | 'engine' | 'cost' | 'clockCost'>

export async function reportScale(options: SuiteOptions, recordCounts: readonly number[]): Promise<Report> {
  const { progress, rounds } = options
  const lines: ScaleLine[] = []
  let failures = 0
  for (const valueBytes of valueSizes) {
    for (const count of recordCounts) {
      const records = valueBytes === 100 ? count : Math.ceil(count / fewer)
      const costs: Cost[] = []
      for (let round = 1; round <= rounds; round++) {
        for (const engine of rotated(options.isChosen ? options.engines : engines, round)) {
          progress(`round ${round} of ${rounds}, ${records} records of ${valueBytes} bytes: ${engine}`)
          let memory = 0
          const task = { engine, kind: 'scale', cases: [], round, valueBytes } as const
          const ending = await run({ ...options, records }, task, (report, pid) => {
            memory = Math.max(memory, pid === undefined ? 0 : residentBytes(pid))
            const found: Cost = { case: report.case as CostName, engine, cost: 0, ...report.measured.found }
            costs.push(found)
            const clock = found.clockCost && `, by the clock ${shownCost(found.case, found.clockCost)}`
            progress(`  ${found.case}: ${shownCost(found.case, found.cost)}${clock ?? ''}`)
          })
          costs.push({ case: 'memory', engine, cost: memory })
          if (ending.type === 'ready') continue
          failures++
          progress(`${engine} failed: ${ending.message}`)
        }
      }
      lines.push(...mediansOf(costs).map(line => ({ suite: 'storage-scale' as const, records, valueBytes, ...line })))
    }
  }
  const text = [
    'At a ratio above 1, HarmonyDB is faster, or smaller',
    ...tablesOf(lines, 'clockCost', 'time by the clock for each operation'),
    ...tablesOf(lines, 'cost', 'processor time for each operation, and what the data takes'),
  ].join('\n\n')
  return { lines, text, failures }
}

function mediansOf(costs: readonly Cost[]): (Cost & { rounds: number })[] {
  return costs.flatMap(first => {
    const all = costs.filter(one => one.case === first.case && one.engine === first.engine)
    if (all[0] !== first) return []
    const clock = first.clockCost !== undefined && { clockCost: median(all.flatMap(one => one.clockCost ?? [])) }
    return { ...first, rounds: all.length, cost: median(all.map(one => one.cost)), ...clock }
  })
}

/** The most resident memory so far on Linux; what is resident now on other systems. 0: unknown. */
function residentBytes(pid: number): number {
  try {
    const status = process.platform === 'linux' ? readFileSync(`/proc/${pid}/status`, 'utf8') : ''
    const peak = /^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]
    return 1024 * Number(peak ?? execFileSync('ps', ['-o', 'rss=', '-p', `${pid}`], { encoding: 'utf8' }))
  } catch {
    return 0
  }
}

/** A table for each length of values: costs by size of the data, and how many times they grew. */
function tablesOf(lines: readonly ScaleLine[], field: 'cost' | 'clockCost', title: string): string[] {
  const ratioOf = (a: number | undefined, b: number | undefined): string => shownRatio(a && b ? a / b : undefined)
  return valueSizes.map(valueBytes => {
    const ofValues = lines.filter(line => line.valueBytes === valueBytes && line[field] !== undefined)
    const counts = [...new Set(ofValues.map(line => line.records))]
    const names = [...new Set(ofValues.map(line => line.engine))]
    const rows = costNames.flatMap(name => {
      const ofCase = ofValues.filter(line => line.case === name)
      if (ofCase.length === 0) return []
      const costsOf = (engine: string) =>
        counts.map(records => ofCase.find(line => line.engine === engine && line.records === records)?.[field])
      const ours = costsOf('harmonydb')
      return names.flatMap(engine => {
        const costs = costsOf(engine)
        const row = [name, engine, ...costs.map(cost => shownCost(name, cost)), ratioOf(costs.at(-1), costs[0])]
        if (engine === 'harmonydb' || !names.includes('harmonydb')) return [row]
        return [row, [name, `ratio to ${engine}`, ...costs.map((cost, i) => ratioOf(cost, ours[i])), '']]
      })
    })
    const head = ['cost', 'engine', ...counts.map(count => `${count} records`), 'grew']
    return `Values of ${valueBytes} bytes: ${title}\n\n${aligned([head, ...rows])}`
  })
}

function shownCost(name: CostName, cost: number | undefined): string {
  if (cost === undefined || cost === 0) return '–'
  if (name === 'disk' || name === 'memory') return `${Math.round(cost / 2 ** 20)} MiB`
  return `${cost >= 100 ? Math.round(cost) : cost.toPrecision(2)} ${name === 'start' ? 'ms' : 'µs'}`
}
