/**
 * `npm test`: runs the tests from a fresh clone, with only Node and npm. It is plain JavaScript and
 * imports no packages, because it installs them. `plan.mjs` has its options.
 *
 * Two parts run at the same time, because most tests spend their time waiting. Nothing is retried.
 * Each part prints its output and its duration when it ends, and the test runner's own report says
 * what passed. A part that fails without a failed test counts as one failure. All failures are
 * repeated at the end, where a truncated log still has them. The last line is the total.
 */
import { spawn } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installPackages } from '../scripts/install-packages.mjs'
import { chromiumAdvice, findChromium, installChromium } from './browser/find-chromium.mjs'
import { help, planOf } from './runner/plan.mjs'
import { readProgress } from './runner/progress.mjs'
import { countPlaywright, countVitest, none, oneFailure, readReport } from './runner/reports.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const reports = join(root, 'test-results', 'reports')

const lanesMax = 2
const progressEveryMs = 15_000
const slowestShown = 10

const bin = path => join(root, 'node_modules', path)
const reportOf = ({ name }) => join(reports, `${name}.json`)
const progressOf = ({ name }) => join(reports, `${name}.progress.jsonl`)
const reporter = './test/runner/progress.mjs'

const vitest = part => ({
  command: [
    ...['vitest/vitest.mjs', 'run', '--project', part.vitest, ...part.files.map(({ path }) => `test/${path}`)],
    ...['--reporter=dot', '--reporter=json', `--reporter=${reporter}`, `--outputFile.json=${reportOf(part)}`],
    // In a log, the colours of each dot would take twenty characters.
    ...(process.stdout.isTTY ? [] : ['--no-color']),
  ],
  env: part.env,
  count: countVitest,
})

/** Its configuration gets the files, because those on a command line count for all projects. */
const playwright = part => ({
  command: [
    ...['@playwright/test/cli.js', 'test', ...part.playwright.map(name => `--project=${name}`)],
    ...['--workers=2', '--pass-with-no-tests', `--reporter=dot,json,${reporter}`],
  ],
  env: { PLAYWRIGHT_JSON_OUTPUT_NAME: reportOf(part), HARMONYDB_TEST_FILES: JSON.stringify(part.files) },
  count: countPlaywright,
})

async function main() {
  const { options, wanted, parts } = readPlan()
  if (options.help) return console.log(help)
  if (options.list) return console.log(parts.flatMap(listOf).join('\n'))
  if (options.deep) process.env.DEEP = '1'
  const begunMs = performance.now()
  installPackages()
  if (parts.some(part => part.playwright || part.name === 'package')) provideChromium()
  rmSync(reports, { recursive: true, force: true })
  mkdirSync(reports, { recursive: true })
  const counts = await runAll(parts, begunMs)
  showSlowest(parts)
  const total = { passed: 0, failed: 0, skipped: 0 }
  for (const { counted } of counts.values()) for (const key of Object.keys(total)) total[key] += counted[key]
  for (const [part, { counted }] of counts)
    for (const failure of counted.failures) console.log(`\nfailed in ${part}: ${failure}`)
  console.log(`\n${[...counts.values()].map(({ line }) => line).join('\n')}\n${'all'.padEnd(12)} ${seconds(begunMs)}\n`)
  if (!wanted.tiers.includes('extended')) console.log('npm test -- --extended runs the other tests.\n')
  console.log(summary(total))
  process.exitCode = total.failed === 0 && total.passed > 0 ? 0 : 1
}

function readPlan() {
  try {
    return planOf([...(process.env.DEEP === '1' ? ['--deep'] : []), ...process.argv.slice(2)])
  } catch (error) {
    return end(`${error.message}\n\n${help}`, 2)
  }
}

const listOf = ({ name, command, files }) =>
  command ? [name] : files.map(({ project, path }) => `${project.padEnd(14)} test/${path}`)

function showSlowest(parts) {
  const files = parts.flatMap(part => readProgress(progressOf(part)).files).sort((a, b) => b.ms - a.ms)
  const lines = files.map(({ name, ms }) => `${(ms / 1000).toFixed(1).padStart(7)} s  ${name}`)
  if (lines.length === 0) return
  writeFileSync(join(reports, 'durations.txt'), `${lines.join('\n')}\n`)
  console.log('\nThe slowest files (test-results/reports/durations.txt has all):')
  console.log(lines.slice(0, slowestShown).join('\n'))
}

/** Prints whole lines, which a log shows as a terminal does. Returns the function that stops. */
function showProgress(part, begunMs, isAlone) {
  let failuresShown = 0
  const timer = setInterval(() => {
    const { filesInAll, files, passed, failed } = readProgress(progressOf(part))
    const counted = summary({ passed: passed.length, failed: failed.length })
    const state = filesInAll === undefined ? 'running' : `${files.length} of ${filesInAll} files, ${counted}`
    // A part that runs alone is in the middle of its line of dots.
    console.log(`${isAlone ? '\n' : ''}-- ${seconds(begunMs).padStart(8)}  ${part.name}: ${state}`)
    for (const { name } of failed.slice(failuresShown)) console.log(`   failed: ${name}`)
    failuresShown = failed.length
  }, progressEveryMs)
  return () => clearInterval(timer)
}

function end(text, status) {
  console.log(text)
  process.exit(status)
}

function provideChromium() {
  const path = findChromium() ?? installChromium()
  if (path === undefined) end(`${chromiumAdvice}\n\n0 passed, 1 failed`, 1)
  process.env.CHROMIUM_PATH = path
  console.log(`Chromium: ${path}`)
}

/** Each lane takes the next part whose builds are done, until no part is left. */
async function runAll(chosen, begunMs) {
  const waiting = [...chosen]
  const counts = new Map()
  const isReady = part => part.needs.every(build => counts.has(build))
  const lanes = Math.min(lanesMax, availableParallelism(), chosen.length)
  let wake = []
  const lane = async () => {
    while (waiting.length > 0) {
      const at = waiting.findIndex(isReady)
      if (at < 0) {
        await new Promise(resolve => wake.push(resolve))
        continue
      }
      const [part] = waiting.splice(at, 1)
      const partBegunMs = performance.now()
      console.log(`== ${part.name} started (part ${chosen.length - waiting.length} of ${chosen.length})`)
      const stopProgress = showProgress(part, begunMs, lanes === 1)
      const counted = await runPart(part, lanes === 1)
      stopProgress()
      const line = `${part.name.padEnd(12)} ${seconds(partBegunMs).padStart(7)}  ${summary(counted)}`
      counts.set(part.name, { counted, line })
      console.log(`== ${line}`)
      for (const resolve of wake.splice(0)) resolve()
      wake = []
    }
  }
  await Promise.all(Array.from({ length: lanes }, lane))
  return counts
}

async function runPart(part, isAlone) {
  const { command, env, count } = part.vitest ? vitest(part) : part.playwright ? playwright(part) : part
  const [program, ...args] = command
  const variables = { ...env, HARMONYDB_TEST_PROGRESS: progressOf(part) }
  const { status, output } = await run(bin(program), args, variables, isAlone)
  if (count === undefined) return status === 0 ? { ...none, passed: 1 } : oneFailure(`ended with status ${status}`)
  const counted = readReport(reportOf(part), count)
  // A file that cannot be loaded, an error outside any test, or a crashed runner: no test has
  // failed, but the part has.
  if (status !== 0 && counted.failed === 0)
    return { ...oneFailure(`ended with status ${status}${hangNotice(output)}`), passed: counted.passed }
  // Vitest silently leaves out a named file that its configuration does not include.
  const { filesInAll } = readProgress(progressOf(part))
  if (status === 0 && part.vitest && filesInAll !== part.files.length)
    return { ...oneFailure(`ran ${filesInAll} files, but ${part.files.length} were selected`), passed: counted.passed }
  return counted
}

/** What `hang-watch-thread.mjs` printed. */
const hangNotice = output => /\nA test has computed for .*(\n {4}at .*)*/.exec(output)?.[0] ?? ''

/**
 * Node 20 parses all root certificates at each start if extra ones are named, which takes four
 * times as long as the rest of its start. The tests start hundreds of processes, and only npm needs
 * the certificates (`npm.ts`).
 */
function inherited() {
  const { NODE_EXTRA_CA_CERTS: certificates, ...others } = process.env
  return { ...others, HARMONYDB_TEST_CA_CERTS: certificates }
}

const running = new Set()

/** Every part prints a sign for each test, so one that is silent for longer hangs. */
const silentMsMax = () => (process.env.DEEP === '1' ? 120 : 10) * 60_000

/**
 * Runs a command, and ends it if it hangs. Its output is printed when it ends, or at once if no
 * other part runs.
 */
function run(command, args, env, isAlone) {
  // The user at the terminal sees colours, and whether it hangs.
  const isWatched = isAlone && process.stdout.isTTY === true
  return new Promise(resolve => {
    const child = spawn(process.execPath, [command, ...args], {
      cwd: root,
      stdio: ['ignore', isWatched ? 'inherit' : 'pipe', isWatched ? 'inherit' : 'pipe'],
      env: { ...inherited(), ...env },
    })
    running.add(child)
    const output = []
    const end = () => {
      console.error(`${command} printed nothing for ${silentMsMax() / 60_000} minutes and was stopped`)
      child.kill('SIGTERM')
      setTimeout(() => child.kill('SIGKILL'), 5_000).unref()
    }
    const timer = isWatched ? undefined : setTimeout(end, silentMsMax())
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

const summary = ({ passed, failed, skipped }) =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`

const seconds = sinceMs => `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    for (const child of running) child.kill('SIGTERM')
    setTimeout(() => process.exit(1), 5_000).unref()
    const endWithLast = () => running.size === 0 && process.exit(1)
    for (const child of running) child.on('close', endWithLast)
    endWithLast()
  })
}

await main()
