/** The suite `traffic`: what an app costs on a metered line, beside Yjs. */
import { once } from 'node:events'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { messageOf } from '../../src/base/errors.ts'
import { median } from './measure.ts'
import { aligned } from './report.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'

export const trafficCaseNames = ['add', 'new-device', 'missed', 'type-note', 'type-caption', 'missed-keys'] as const
export const trafficEngineNames = ['witness', 'member', 'peers', 'yjs'] as const

export type Traffic = Record<(typeof trafficCaseNames)[number], number>

export async function reportTraffic(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { engines, cases, modulePath, childScript } = options
  const lines: object[] = []
  const tables: string[] = []
  let failures = 0
  for (const records of sizes) {
    const runs = new Map(engines.map(engine => [engine, [] as Record<string, number>[]]))
    for (let round = 1; round <= options.rounds; round++)
      for (const engine of rotated(engines, round)) {
        options.progress(`round ${round}: ${engine}`)
        const workerData = { engine, records, modulePath, dir: join(options.dir, crypto.randomUUID()) }
        const worker = new Worker(join(childScript, '../traffic/worker.mjs'), { workerData })
        try {
          runs.get(engine)!.push((await once(worker, 'message'))[0])
        } catch (error) {
          failures++
          options.progress(`${engine} failed: ${messageOf(error)}`)
        }
        await worker.terminate()
      }
    const measured = [...runs].filter(([, all]) => all.length > 0)
    const rows = cases.map(name => [
      name,
      ...measured.map(([engine, all]) => {
        const bytes = median(all.map(run => run[name]!))
        lines.push({ suite: 'traffic', case: name, engine, records, bytes })
        return (bytes / 1000).toFixed(bytes < 10_000 ? 1 : 0)
      }),
    ])
    tables.push(aligned([[`kB on the line, ${records} documents`, ...measured.map(([engine]) => engine)], ...rows]))
  }
  return { lines, text: tables.join('\n\n'), failures }
}
