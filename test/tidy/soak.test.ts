/** A soak loses no test, in parts, in shards, or when it resumes. */
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { nameOf } from '../runner/durations.mjs'
import { type Job, planOf } from '../runner/plan.mjs'
import { type Entry, Journal } from '../soak/journal.ts'
import { type Extent, jobsOf } from '../soak/parts.ts'

const extent: Extent = { seed: 1001, percent: 2, lifetimes: 120, shard: { index: 1, count: 1 } }
const namesIn = (jobs: readonly Job[]): string[] => jobs.flatMap(({ files }) => files.map(nameOf)).sort()

it('the shards of its parts run every test file once', () => {
  const jobs = (['mutations', 'lifetime', 'deep'] as const).flatMap(part =>
    [1, 2].flatMap(index => jobsOf(part, { ...extent, lifetimes: 1, shard: { index, count: 2 } })),
  )
  expect(namesIn(jobs)).toEqual(namesIn(planOf(['--deep']).jobs))
  expect(new Set(jobs.map(({ name }) => name)).size).toBe(jobs.length)
  expect(new Set(jobs.map(({ env }) => env?.FIRST_SEED))).toEqual(new Set(['1001']))
})

it('its jobs take each lifetime seed once', () => {
  expect(jobsOf('lifetime', extent).map(({ env }) => env)).toEqual([
    { FIRST_SEED: '1001', SEEDS: '50' },
    { FIRST_SEED: '1051', SEEDS: '50' },
    { FIRST_SEED: '1101', SEEDS: '20' },
  ])
})

it('it resumes with the jobs that have not passed, and counts a repeated job once', () => {
  const folder = mkdtempSync(join(tmpdir(), 'harmonydb-soak-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const jobs = jobsOf('lifetime', extent)
  const [passed, failed, interrupted] = jobs as [Job, Job, Job]
  const entry: Entry = { name: '', ms: 1, passed: 1, failed: 0, skipped: 0, failures: [], commit: '' }
  const first = new Journal(folder)
  for (const job of jobs) appendFileSync(first.begin(job), '{"runs":1}\n{"runs":1}\n{"ru')
  first.end(passed, entry)
  first.end(failed, { ...entry, failed: 1 })

  const second = new Journal(folder)
  expect(jobs.filter(job => second.isDue(job))).toEqual([failed, interrupted])
  expect(second.isDue({ ...passed, env: { ...passed.env, SEEDS: '60' } })).toBe(true)
  appendFileSync(second.begin(failed), '{"runs":10}\n')
  expect(second.countsOf(jobs)).toEqual(new Map([['runs', 14]]))
})
