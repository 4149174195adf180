/**
 * The results as a table: a row for each case, a column for each engine. Other engines show how
 * many times as good HarmonyDB is (in the suite `threads`: the owner alone).
 */
import { isStart, type Line } from './lines.ts'

const isOurs = (engine: string): boolean => engine === 'harmonydb' || engine === 'owner'

/** A line with a cold figure has two rows. */
function rowsOf(line: Line): Line[] {
  if (line.coldOpsPerSecond === undefined) return [line]
  const { retriesPerOp: _, ...rest } = line
  return [
    { ...rest, case: `${line.case}-cold`, opsPerSecond: line.coldOpsPerSecond },
    { ...line, case: `${line.case}-warm` },
  ]
}

export function table(given: readonly Line[]): string {
  const lines = given.flatMap(rowsOf)
  const engines = [...new Set(lines.map(line => line.engine))]
  const cases = [...new Set(lines.map(line => line.case))]
  const rows = cases.map(name => {
    const ofCase = lines.filter(line => line.case === name)
    const ours = ofCase.find(line => isOurs(line.engine))
    return [
      name,
      ...engines.map(engine =>
        cell(
          ofCase.find(line => line.engine === engine),
          ours,
        ),
      ),
    ]
  })
  const heads = engines.map(engine => (isOurs(engine) || !engines.some(isOurs) ? engine : `${engine} (ratio)`))
  return aligned([['case', ...heads], ...rows])
}

function cell(line: Line | undefined, ours: Line | undefined): string {
  if (line === undefined) return '–'
  const figure = figureOf(line)
  const runs = line.retriesPerOp === undefined ? '' : `, ${(1 + line.retriesPerOp).toFixed(2)} runs`
  if (ours === undefined || ours === line) return figure + runs
  return `${figure} (${shownRatio(ratio(line, ours))})${runs}`
}

function figureOf({ case: name, opsPerSecond, p50Ms, bytes }: Line): string {
  if (bytes !== undefined) return `${(bytes / 1024 / 1024).toFixed(1)} MiB`
  if (isStart(name)) return `${p50Ms >= 100 ? Math.round(p50Ms) : p50Ms.toPrecision(2)} ms`
  if (opsPerSecond >= 1e6) return `${(opsPerSecond / 1e6).toFixed(2)}M/s`
  return opsPerSecond >= 1000 ? `${(opsPerSecond / 1000).toFixed(1)}k/s` : `${Math.round(opsPerSecond)}/s`
}

/** Of the figures that are shown. The median of rates is not the inverse of that of durations. */
function ratio(line: Line, ours: Line): number {
  if (line.bytes !== undefined && ours.bytes !== undefined) return line.bytes / ours.bytes
  return isStart(line.case) ? line.p50Ms / ours.p50Ms : ours.opsPerSecond / line.opsPerSecond
}

export function shownRatio(value: number | undefined): string {
  if (value === undefined) return '–'
  return `${value >= 10 ? value.toFixed(0) : value.toPrecision(2)}×`
}

/** A Markdown table with padded columns, so that it is readable as plain text. */
export function aligned(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map(row => row[column]!.length)))
  const lines = rows.map(row => `| ${row.map((text, column) => text.padEnd(widths[column]!)).join(' | ')} |`)
  lines.splice(1, 0, `| ${widths.map(width => '-'.repeat(width)).join(' | ')} |`)
  return lines.join('\n')
}
