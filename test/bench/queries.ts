/** The suite `queries`: searches and pages by `anyOf`, in collections of several sizes. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as harmonydb from '../../platform/node/entry.ts'
import { median } from './measure.ts'
import { collections, loadNotes, queryCases } from './query-cases.ts'
import { aligned } from './report.ts'
import type { Report, SuiteOptions } from './suite-options.ts'

export const queryCaseNames: readonly string[] = Object.keys(queryCases)

/** The sizes take turns in one process, so that they share the machine's noise. */
export async function reportQueries(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { openDatabase } = (await import(pathToFileURL(options.modulePath).href)) as typeof harmonydb
  const opened = []
  const lines: object[] = []
  const rows = [['median ms', ...sizes.map(size => `${size} documents`), 'growth']]
  let failures = 0
  try {
    for (const size of sizes) {
      options.progress(`loading ${size} documents`)
      const db = await openDatabase({ name: 'notes', storage: { dir: join(options.dir, `${size}`) }, collections })
      opened.push({ size, db })
      await loadNotes(db, size)
    }
    for (const name of options.cases) {
      const { count, prepare } = queryCases[name]!
      const runs = await Promise.all(opened.map(({ size, db }) => prepare(db.collections.notes, size)))
      const times = runs.map((): number[] => [])
      let isRight = true
      for (const untilMs = performance.now() + 1000 * options.seconds * options.rounds; performance.now() < untilMs;) {
        for (const [i, run] of runs.entries()) {
          const startMs = performance.now()
          const found = await run()
          times[i]!.push(performance.now() - startMs)
          isRight &&= found.length === count
        }
      }
      if (!isRight) {
        options.progress(`${name} did not find ${count} documents`)
        failures++
      }
      const medians = times.map(median)
      for (const [i, p50Ms] of medians.entries())
        lines.push({ suite: 'queries', case: name, engine: 'harmonydb', records: sizes[i], p50Ms })
      rows.push([name, ...medians.map(ms => ms.toFixed(3)), `${(medians.at(-1)! / medians[0]!).toFixed(2)}×`])
    }
  } finally {
    for (const { db } of opened) await db.close()
  }
  return { lines, text: aligned(rows), failures }
}
