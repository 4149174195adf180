/** The results of the suites `app` and `documents`: times, with their ratios to HarmonyDB's. */
import { isOffline, withoutOffline } from './app/offline.ts'
import { timeNamesOf } from './app/passes.ts'
import { median } from './measure.ts'
import { aligned, shownRatio } from './report.ts'

export interface Timed {
  readonly case: string
  readonly engine: string
  readonly ms: number
}

/** One line of `--json`. `ms` is the median over the rounds. */
export interface TimeLine extends Timed {
  /** HarmonyDB had `offline: true`. Other systems repeat their time, with the ratio to that. */
  readonly offline?: true
  readonly rounds: number
  readonly msMin: number
  readonly msMax: number
  /** This engine's time divided by HarmonyDB's. Above 1 HarmonyDB is faster. */
  readonly ratio?: number
}

export const shownMs = (ms: number): string => `${ms >= 100 ? Math.round(ms) : ms.toPrecision(3)} ms`
const rounded = (value: number): number => Number(value.toPrecision(4))

export function timeLines(cases: readonly string[], engines: readonly string[], results: readonly Timed[]): TimeLine[] {
  const names = cases.flatMap(timeNamesOf)
  const columns = [...new Set(engines.map(withoutOffline))]
  const offline = results
    .filter(({ engine }) => isOffline(engine) || !engine.startsWith('harmonydb'))
    .map(one => ({ ...one, engine: withoutOffline(one.engine) }))
  const offlineLines = engines.some(isOffline) ? linesOf(names, columns, offline) : []
  return [...linesOf(names, columns, results), ...offlineLines.map(line => ({ ...line, offline: true as const }))]
}

function linesOf(cases: readonly string[], engines: readonly string[], results: readonly Timed[]): TimeLine[] {
  return cases.flatMap(name => {
    const timesOf = (engine: string): number[] =>
      results.filter(one => one.case === name && one.engine === engine).map(one => one.ms)
    const ours = timesOf('harmonydb')
    return engines.flatMap(engine => {
      const times = timesOf(engine)
      if (times.length === 0) return []
      const [ms, msMin, msMax] = [rounded(median(times)), rounded(Math.min(...times)), rounded(Math.max(...times))]
      const compared = engine !== 'harmonydb' && ours.length > 0 && { ratio: rounded(ms / median(ours)) }
      return { case: name, engine, rounds: times.length, ms, msMin, msMax, ...compared }
    })
  })
}

/** @param absence What stands in place of a missing figure. */
export function timeTable(
  lines: readonly TimeLine[],
  absence: (name: string, engine: string) => string = () => '–',
): string {
  const engines = [...new Set(lines.map(line => line.engine))]
  const compared = engines.filter(engine => lines.some(line => line.engine === engine && line.ratio !== undefined))
  const rowOf = (line: TimeLine): string => (line.offline ? `offline: ${line.case}` : line.case)
  const rows = [...new Map(lines.map(line => [rowOf(line), line.case]))].map(([row, name]) => {
    const lineOf = (engine: string) => lines.find(line => rowOf(line) === row && line.engine === engine)
    const times = engines.map(engine => {
      const line = lineOf(engine)
      return line === undefined ? absence(name, engine) : shownMs(line.ms)
    })
    return [row, ...times, ...compared.map(engine => shownRatio(lineOf(engine)?.ratio))]
  })
  return aligned([['case', ...engines, ...compared.map(engine => `ratio to ${engine}`)], ...rows])
}
