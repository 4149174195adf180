/** The results of a suite: one line for each case and engine, with medians over the rounds. */
import { type Measured, median } from './measure.ts'

export interface More {
  /** For the case `disk`: allocated disk space, and the length of the files. */
  readonly bytes?: number
  readonly fileBytes?: number
  /** For transactions: failed attempts and waits for a lock, for each committed transaction. */
  readonly retriesPerOp?: number
  readonly waitsPerOp?: number
  /** The rate of the first calls. The other figures are then warm (`measure.ts`). */
  readonly coldOpsPerSecond?: number
  readonly warmUpCalls?: number
  /** The processor time of one call. */
  readonly processorUs?: number
  /** For puts on three nodes: the processor time of a follower, to that of the leader. */
  readonly followerToLeader?: number
  /** For the suite `endurance`: the figures of each case, by name. */
  readonly found?: Readonly<Record<string, number>>
}

/** The figures that are means over the calls. */
export const meansOfCalls = ['retriesPerOp', 'waitsPerOp', 'processorUs', 'followerToLeader'] as const

export interface Measurement {
  readonly case: string
  readonly engine: string
  readonly measured: Measured & More
}

/** One line of `--json`. The figures in `found` become fields of the line. */
export interface Line extends Omit<More, 'found'> {
  readonly suite: string
  readonly case: string
  readonly engine: string
  readonly opsPerSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly records: number
  readonly rounds: number
  /** The slowest and the fastest round. */
  readonly opsPerSecondMin: number
  readonly opsPerSecondMax: number
}

/** Whether a case runs once in a round. Its figure is its duration. */
const isOnce = (name: string): boolean => name === 'disk' || isStart(name)
export const isStart = (name: string): boolean =>
  name === 'start' || name === 'crash-start' || name.startsWith('failover-')

export interface Suite {
  readonly suite: string
  readonly records: number
  /** In the order of the report. */
  readonly caseNames: readonly string[]
}

export function linesOf({ suite, records, caseNames }: Suite, results: readonly Measurement[]): Line[] {
  const lines: Line[] = []
  for (const name of caseNames) {
    const ofCase = results.filter(result => result.case === name)
    for (const engine of new Set(ofCase.map(result => result.engine))) {
      const rounds = ofCase.filter(result => result.engine === engine).map(result => result.measured)
      const rates = rounds.map(({ opsPerSecond }) => opsPerSecond)
      const bytes = rounds.flatMap(one => one.bytes ?? [])
      const fileBytes = rounds.flatMap(one => one.fileBytes ?? [])
      lines.push({
        suite,
        case: name,
        engine,
        opsPerSecond: rounded(median(rates)),
        p50Ms: rounded(median(rounds.map(({ p50Ms }) => p50Ms))),
        // These cases have one figure a round, so the slowest round stands in for the 99th
        // percentile.
        p99Ms: rounded(isOnce(name) ? Math.max(...rounds.map(one => one.p99Ms)) : median(rounds.map(one => one.p99Ms))),
        records,
        rounds: rounds.length,
        opsPerSecondMin: rounded(Math.min(...rates)),
        opsPerSecondMax: rounded(Math.max(...rates)),
        ...(bytes.length > 0 && { bytes: median(bytes), fileBytes: median(fileBytes) }),
        ...mediansOf(rounds),
        ...foundOf(rounds),
      })
    }
  }
  return lines
}

function mediansOf(rounds: readonly More[]): Record<string, number> {
  const names = ['coldOpsPerSecond', 'warmUpCalls', ...meansOfCalls] as const
  const known = names.filter(name => rounds.some(one => one[name] !== undefined))
  return Object.fromEntries(known.map(name => [name, rounded(median(rounds.flatMap(one => one[name] ?? [])))]))
}

function foundOf(rounds: readonly More[]): Record<string, number> {
  const names = Object.keys(rounds[0]?.found ?? {})
  return Object.fromEntries(
    names.map(name => [name, rounded(median(rounds.flatMap(({ found }) => found?.[name] ?? [])))]),
  )
}

/** A benchmark is not more precise than four digits. */
const rounded = (value: number): number => (value >= 1000 ? Math.round(value) : Number(value.toPrecision(4)))
