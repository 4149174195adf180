/**
 * Runs the jobs of `npm test` and `npm run soak`, each in a process.
 *
 * Two run at the same time, because most tests spend their time waiting. Nothing is retried. A job
 * prints its output and its duration when it ends, and the test runner's own report says what
 * passed. A job that fails without a failed test counts as one failure.
 */
import { spawn } from 'node:child_process'
import { mkdirSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { chromiumAdvice, findChromium, installChromium } from '../browser/find-chromium.mjs'
import { inLanes } from './lanes.mjs'
import { readProgress } from './progress.mjs'
import { countPlaywright, countVitest, none, oneFailure, readReport } from './reports.mjs'
import { lineOf, seconds, summary } from './results.mjs'
import { root } from './selection.mjs'

/**
 * @import { Job } from './plan.mjs'
 * @import { Result } from './results.mjs'
 */

export const reports = join(root, 'test-results', 'reports')

const lanesMax = 2
const progressEveryMs = 15_000

const reportOf = ({ name }) => join(reports, `${name}.json`)
const progressOf = ({ name }) => join(reports, `${name}.progress.jsonl`)
const reporter = './test/runner/progress.mjs'

const vitest = job => ({
  command: [
    ...['vitest/vitest.mjs', 'run', '--project', job.vitest, ...job.files.map(({ path }) => `test/${path}`)],
    ...['--reporter=dot', '--reporter=json', `--reporter=${reporter}`, `--outputFile.json=${reportOf(job)}`],
    // In a log, the colours of each dot would take twenty characters.
    ...(process.stdout.isTTY ? [] : ['--no-color']),
  ],
  count: countVitest,
})

/** Its configuration gets the files, because those on a command line count for all projects. */
const playwright = job => ({
  command: [
    ...['@playwright/test/cli.js', 'test', ...job.playwright.map(name => `--project=${name}`)],
    ...['--workers=2', '--pass-with-no-tests', `--reporter=dot,json,${reporter}`],
  ],
  env: { PLAYWRIGHT_JSON_OUTPUT_NAME: reportOf(job), HARMONYDB_TEST_FILES: JSON.stringify(job.files) },
  count: countPlaywright,
})

/** Ends the process if there is no Chromium, and none can be installed. */
export function provideChromium() {
  const path = findChromium() ?? installChromium()
  if (path === undefined) {
    console.log(`${chromiumAdvice}\n\n0 passed, 1 failed`)
    process.exit(1)
  }
  process.env.CHROMIUM_PATH = path
  console.log(`Chromium: ${path}`)
}

/**
 * Each lane takes the next job that is ready, until none is left.
 * @param {readonly Job[]} jobs
 * @param {(job: Job, result: Result) => void} [onResult]
 * @returns {Promise<Result[]>}
 */
export async function runJobs(jobs, onResult) {
  mkdirSync(reports, { recursive: true })
  const lanes = Math.min(lanesMax, availableParallelism(), jobs.length)
  const results = []
  await inLanes(jobs, lanes, async job => {
    const begunMs = performance.now()
    console.log(`== ${job.name} started (job ${jobs.indexOf(job) + 1} of ${jobs.length})`)
    for (const path of [reportOf(job), progressOf(job)]) rmSync(path, { force: true })
    const stopProgress = showProgress(job, lanes === 1)
    const counted = await runJob(job, lanes === 1)
    stopProgress()
    const result = { name: job.name, ms: performance.now() - begunMs, ...counted }
    console.log(`== ${lineOf(result)}`)
    results.push(result)
    onResult?.(job, result)
  })
  return results
}

/** The files that a job has finished, with their durations. */
export const filesRunBy = job => readProgress(progressOf(job)).files

/** Prints whole lines, which a log shows as a terminal does. Returns the function that stops. */
function showProgress(job, isAlone) {
  let failuresShown = 0
  const timer = setInterval(() => {
    const { filesInAll, files, passed, failed } = readProgress(progressOf(job))
    const counted = summary({ passed: passed.length, failed: failed.length })
    const state = filesInAll === undefined ? 'running' : `${files.length} of ${filesInAll} files, ${counted}`
    // A job that runs alone is in the middle of its line of dots.
    console.log(`${isAlone ? '\n' : ''}-- ${seconds(performance.now()).padStart(8)}  ${job.name}: ${state}`)
    for (const { name } of failed.slice(failuresShown)) console.log(`   failed: ${name}`)
    failuresShown = failed.length
  }, progressEveryMs)
  return () => clearInterval(timer)
}

async function runJob(job, isAlone) {
  const { command, env, count } = job.vitest ? vitest(job) : job.playwright ? playwright(job) : job
  const variables = { ...job.env, ...env, HARMONYDB_TEST_PROGRESS: progressOf(job) }
  const { status, output } = await run({ ...job, command, env: variables }, isAlone)
  if (count === undefined) return status === 0 ? { ...none, passed: 1 } : oneFailure(`ended with status ${status}`)
  const counted = readReport(reportOf(job), count)
  // A file that cannot be loaded, an error outside any test, or a crashed runner: no test has
  // failed, but the job has.
  if (status !== 0 && counted.failed === 0)
    return { ...oneFailure(`ended with status ${status}${hangNotice(output)}`), passed: counted.passed }
  // Vitest silently leaves out a named file that its configuration does not include.
  const { filesInAll } = readProgress(progressOf(job))
  if (status === 0 && job.vitest && filesInAll !== job.files.length)
    return { ...oneFailure(`ran ${filesInAll} files, but ${job.files.length} were selected`), passed: counted.passed }
  return counted
}

/** What `hang-watch-thread.mjs` printed. */
const hangNotice = output => /\nA test has computed for .*(\n {4}at .*)*/.exec(output)?.[0] ?? ''

const running = new Set()

/** Every job prints a sign for each test, so one that is silent for longer hangs. */
const silentMsMax = env => (env.DEEP === '1' ? 120 : 10) * 60_000

/**
 * Runs a command, and ends it if it hangs. Its output is printed when it ends, or at once if no
 * other job runs.
 */
function run({ name, command: [program, ...args], env, cwd = root }, isAlone) {
  // The user at the terminal sees colours, and whether it hangs.
  const isWatched = isAlone && process.stdout.isTTY === true
  return new Promise(resolve => {
    const child = spawn(process.execPath, [join(cwd, 'node_modules', program), ...args], {
      cwd,
      stdio: ['ignore', isWatched ? 'inherit' : 'pipe', isWatched ? 'inherit' : 'pipe'],
      env: { ...process.env, ...env },
    })
    running.add(child)
    const output = []
    const end = () => {
      console.error(`${name} printed nothing for ${silentMsMax(env) / 60_000} minutes and was stopped`)
      child.kill('SIGTERM')
      setTimeout(() => child.kill('SIGKILL'), 5_000).unref()
    }
    const timer = isWatched ? undefined : setTimeout(end, silentMsMax(env))
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', piece => {
        timer?.refresh()
        if (isAlone) process.stdout.write(piece)
        output.push(piece)
      })
    const done = status => {
      clearTimeout(timer)
      running.delete(child)
      const all = Buffer.concat(output)
      if (!isAlone) process.stdout.write(all)
      resolve({ status, output: all.toString() })
    }
    child.on('error', error => {
      console.error(error.message)
      done(1)
    })
    child.on('close', status => done(status ?? 1))
  })
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    const endWithLast = () => running.size === 0 && process.exit(1)
    for (const child of running) {
      // An interrupted job has no result, and its lane starts no other.
      child.removeAllListeners('close').on('close', () => running.delete(child) && endWithLast())
      child.kill('SIGTERM')
    }
    setTimeout(() => process.exit(1), 5_000).unref()
    endWithLast()
  })
}
