/**
 * `npm run bench -- storage --scale`: how the cost of each operation grows with the data, beside
 * lmdb. Each size is loaded and measured in a process of its own, whose memory is read from
 * outside.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { Line } from './lines.ts'
import { aligned } from './report.ts'
import { type CostName, costNames } from './scale-run.ts'
import { run } from './storage.ts'
import type { Outcome, SuiteOptions } from './suite-options.ts'

export const scaleRecords = [100_000, 1_000_000, 5_000_000]
const engines = ['harmonydb', 'lmdb']
const valueSizes = [100, 10_240]
/** There are fewer records with long values, by this factor. */
const fewer = 20

export interface ScaleLine extends Line {
  readonly valueBytes: number
  readonly cost: number
}

export async function runScale(
  options: SuiteOptions,
  recordCounts: readonly number[],
): Promise<Outcome & { readonly lines: readonly ScaleLine[] }> {
  const lines: ScaleLine[] = []
  let failures = 0
  for (const valueBytes of valueSizes) {
    for (const count of recordCounts) {
      const records = valueBytes === 100 ? count : Math.ceil(count / fewer)
      for (const engine of options.isChosen ? options.engines : engines) {
        options.progress(`${records} records of ${valueBytes} bytes: ${engine}`)
        let memory = 0
        const add = (name: string, cost: number): void => {
          const none = { opsPerSecond: 0, p50Ms: 0, p99Ms: 0, opsPerSecondMin: 0, opsPerSecondMax: 0 }
          lines.push({ suite: 'storage-scale', case: name, engine, records, rounds: 1, valueBytes, cost, ...none })
        }
        const task = { engine, kind: 'scale', cases: [], round: 1, valueBytes } as const
        const ending = await run({ ...options, records }, task, ({ case: name, measured }, pid) => {
          memory = Math.max(memory, pid === undefined ? 0 : residentBytes(pid))
          const cost = measured.found?.cost ?? 0
          add(name, cost)
          options.progress(`  ${name}: ${shownCost(name as CostName, cost)}`)
        })
        add('memory', memory)
        if (ending.type === 'ready') continue
        failures++
        options.progress(`${engine} failed: ${ending.message}`)
      }
    }
  }
  return { lines, failures }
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
export function scaleTables(lines: readonly ScaleLine[]): string {
  return valueSizes
    .map(valueBytes => {
      const ofValues = lines.filter(line => line.valueBytes === valueBytes)
      const counts = [...new Set(ofValues.map(line => line.records))]
      const names = [...new Set(ofValues.map(line => line.engine))]
      const rows = costNames.flatMap(name =>
        names.map(engine => {
          const costs = counts.map(
            records =>
              ofValues.find(line => line.case === name && line.engine === engine && line.records === records)?.cost,
          )
          const [first, last] = [costs[0], costs.at(-1)]
          const grew = first && last ? `${(last / first).toPrecision(2)}×` : '–'
          return [name, engine, ...costs.map(cost => shownCost(name, cost)), grew]
        }),
      )
      const head = ['cost', 'engine', ...counts.map(count => `${count} records`), 'grew']
      return `Values of ${valueBytes} bytes\n\n${aligned([head, ...rows])}`
    })
    .join('\n\n')
}

function shownCost(name: CostName, cost: number | undefined): string {
  if (cost === undefined || cost === 0) return '–'
  if (name === 'disk' || name === 'memory') return `${Math.round(cost / 2 ** 20)} MiB`
  return `${cost >= 100 ? Math.round(cost) : cost.toPrecision(2)} ${name === 'start' ? 'ms' : 'µs'}`
}
