/** Runs the parts of a soak in turn, and reports on all their jobs, earlier ones too. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { hasMinio, minioAbsence } from '../node/backups/minio.ts'
import { absence, executableOf } from '../other-browsers/driver/installed.ts'
import { provideChromium, runJobs } from '../runner/jobs.mjs'
import { type Job, listOf, planOf } from '../runner/plan.mjs'
import { oneFailure } from '../runner/reports.mjs'
import { conclude, type Result } from '../runner/results.mjs'
import { root } from '../runner/selection.mjs'
import { newSeed } from '../support/seeds.ts'
import { Journal } from './journal.ts'
import { readOptions } from './options.ts'
import { jobsOf, type PartName, parts } from './parts.ts'

const options = readOptions(newSeed())
const folder = join(root, 'test-results/soak', `${options.seed}`)
const journal = new Journal(folder)
const described = spawnSync('git', ['describe', '--always', '--dirty'], { cwd: root, encoding: 'utf8' })
const commit = described.stdout?.trim() || 'an unknown commit'

/** They would change the seeds that the journal says were run. */
const seedVariables = ['SEED', 'SEEDS', 'FIRST_SEED', 'DEEP', 'DEEP_PERCENT']

async function main(): Promise<void> {
  const given = seedVariables.find(name => name in process.env)
  if (given !== undefined) return refuse(`a soak sets ${given} itself: use --seed, --percent or --lifetimes`)
  const chosen = new Map(options.part.map(part => [part, jobsOf(part, options)]))
  const jobs = [...chosen.values()].flat()
  if (jobs.length === 0) return refuse('these options select no test')
  const due = jobs.filter(job => journal.isDue(job))
  if (options.list) return console.log(listOf(due))
  if (due.length === 0) return refuse(`these jobs have all passed before; leave out --seed, or delete ${folder}`)
  // Their tests would be skipped, and the journal would note that as passed.
  for (const engine of ['firefox', 'webkit'] as const) {
    const isNeeded = due.some(({ files }) => files.some(({ project }) => project.endsWith(engine)))
    if (isNeeded && executableOf(engine) === undefined) return refuse(absence[engine])
  }

  const needsMinio = due.some(({ files }) => files.some(({ path }) => path.includes('minio')))
  const skipped = needsMinio && !hasMinio() ? `Note: ${minioAbsence}.\n` : ''
  const resume = `${skipped}To resume this soak, or to repeat its failed jobs, give the same options and --seed ${options.seed}.`
  console.log(`${due.length} of ${jobs.length} jobs are left.\n${resume}`)
  if (due.some(job => job.playwright || job.vitest === 'package')) provideChromium()
  const builds = due.flatMap(({ needs = [] }) => needs)
  const others = await runJobs(planOf([]).jobs.filter(({ name }) => builds.includes(name)))
  if (others.some(({ failed }) => failed > 0)) return conclude(others, [resume])
  for (const [part, all] of chosen) {
    const left = all.filter(job => due.includes(job))
    if (left.length === 0) continue
    await runPart(part, left).catch(error => others.push({ name: part, ms: 0, ...oneFailure(String(error)) }))
  }
  report(jobs, others, resume)
}

async function runPart(part: PartName, jobs: readonly Job[]): Promise<void> {
  console.log(`\n${part}: ${parts[part].about}`)
  const setup = parts[part].setUp?.()
  const prepared: Job[] = jobs.map(job => ({
    ...job,
    ...setup,
    env: { ...job.env, HARMONYDB_TEST_COUNTS: journal.begin(job) },
  }))
  await runJobs(prepared, (job, result) => journal.end(jobs[prepared.indexOf(job)]!, { ...result, commit }))
}

function report(jobs: readonly Job[], others: readonly Result[], resume: string): void {
  const entries = jobs.flatMap(job => journal.entryOf(job) ?? [])
  const commits = new Set(entries.map(entry => entry.commit))
  const counts = [...journal.countsOf(jobs)].map(([label, count]) => `${`${count}`.padStart(9)}  ${label}`)
  conclude(
    [...others, ...entries],
    [
      ...counts,
      ...[...commits].map(one => `Jobs on ${one}: ${entries.filter(entry => entry.commit === one).length}`),
      resume,
    ],
  )
}

function refuse(why: string): void {
  console.error(`error: ${why}`)
  process.exitCode = 1
}

await main()
