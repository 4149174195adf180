/** The table of a benchmark: each ratio is that of the two figures that it shows. */
import { expect, it } from 'vitest'
import { linesOf } from '../../bench/lines.ts'
import type { Measured } from '../../bench/measure.ts'
import { table } from '../../bench/report.ts'

function rowOf(name: string, durations: Readonly<Record<string, readonly number[]>>): string {
  const results = Object.entries(durations).flatMap(([engine, rounds]) =>
    rounds.map(ms => ({ case: name, engine, measured: { opsPerSecond: 1000 / ms, p50Ms: ms, p99Ms: ms } as Measured })),
  )
  return table(linesOf({ suite: 'any', records: 1, caseNames: [name] }, results)).split('\n')[2]!
}

it('the ratio of a duration is that of the median durations, also over an even number of rounds', () =>
  expect(rowOf('failover-close', { harmonydb: [50, 52], etcd: [10, 520] })).toMatch(/51 ms +\| 265 ms \(5\.2×\)/))

it('the ratio of a rate is that of the median rates', () =>
  expect(rowOf('put-1', { harmonydb: [1], etcd: [4] })).toMatch(/1\.0k\/s +\| 250\/s \(4\.0×\)/))
