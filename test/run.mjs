/**
 * `npm test`: runs the tests from a fresh clone, with only Node and npm. It is plain JavaScript and
 * imports no packages, because it installs them. `plan.mjs` has its options.
 */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { installPackages } from '../scripts/install-packages.mjs'
import { recordDurations } from './runner/durations.mjs'
import { filesRunBy, provideChromium, reports, runJobs } from './runner/jobs.mjs'
import { help, listOf, planOf } from './runner/plan.mjs'
import { conclude, seconds } from './runner/results.mjs'

const slowestShown = 10

async function main() {
  const { options, wanted, jobs } = readPlan()
  if (options.help) return console.log(help)
  if (options.list) return console.log(listOf(jobs))
  installPackages()
  if (jobs.some(job => job.playwright || job.vitest === 'package')) provideChromium()
  rmSync(reports, { recursive: true, force: true })
  const results = await runJobs(jobs)
  const files = jobs.flatMap(filesRunBy)
  showSlowest(files)
  if (options.record) recordDurations(files)
  conclude(results, [
    ...(options.gate ? ['npm run soak runs the other tests.'] : []),
    ...(wanted.tiers.includes('extended')
      ? []
      : ['npm run check has the types and the linter. npm test -- --extended runs all the rest.']),
  ])
}

function readPlan() {
  try {
    return planOf([...(process.env.DEEP === '1' ? ['--deep'] : []), ...process.argv.slice(2)])
  } catch (error) {
    console.log(`${error.message}\n\n${help}`)
    return process.exit(2)
  }
}

function showSlowest(files) {
  const lines = files.toSorted((a, b) => b.ms - a.ms).map(({ name, ms }) => `${seconds(ms).padStart(9)}  ${name}`)
  if (lines.length === 0) return
  writeFileSync(join(reports, 'durations.txt'), `${lines.join('\n')}\n`)
  console.log('\nThe slowest files (test-results/reports/durations.txt has all):')
  console.log(lines.slice(0, slowestShown).join('\n'))
}

await main()
