/** The parts of `npm test`, and which of them its options select. */
import { parseArgs } from 'node:util'
import { areas } from './areas.mjs'
import { filesOf, tiers } from './selection.mjs'

/**
 * A part runs a project of Vitest, projects of Playwright, or a command, which counts as one test.
 * Commands are in the extended tier, but a build also runs for a part that needs it.
 * @typedef {object} Part
 * @property {string} [vitest]
 * @property {string[]} [playwright]
 * @property {string[]} [command] A program below `node_modules`, and its arguments.
 * @property {string[]} [needs] The builds in dist/ that it uses.
 * @property {string[]} [among] It runs no other files.
 * @property {Record<string, string>} [env]
 */

/**
 * @typedef {{ project: string, path: string }} TestFile Its path is below `test/`.
 *
 * @typedef {Part & Run} Job One process: a part, with some of its files.
 *
 * @typedef {object} Run
 * @property {string} name
 * @property {TestFile[]} files
 * @property {string} [cwd] Another checkout than this one.
 */

/**
 * The longest parts come first, so that both lanes end at about the same time. But `demo` waits for
 * `browser`, because both have many tabs, which wait more than they compute.
 * @type {Record<string, Part>}
 */
const parts = {
  build: { command: ['tsdown/dist/run.mjs'] },
  page: { command: ['vite/bin/vite.js', 'build', 'demo', '--logLevel', 'warn'], needs: ['build'] },
  simulation: { vitest: 'simulation' },
  browser: { playwright: ['browser'], needs: ['build', 'page'] },
  node: { vitest: 'node', needs: ['build'] },
  demo: { playwright: ['demo'], needs: ['build', 'page'] },
  'other-browsers': { playwright: ['firefox', 'webkit', 'chromium'], needs: ['build', 'page'] },
  apps: { playwright: ['apps-firefox', 'apps-chromium'], needs: ['build'] },
  unit: { vitest: 'unit' },
  package: { vitest: 'package', needs: ['build'] },
  conformance: { vitest: 'conformance' },
  tidy: { vitest: 'tidy' },
  types: { command: ['typescript-native/bin/tsc', '-b'] },
  lint: { command: ['@biomejs/biome/bin/biome', 'check', '--error-on-warnings', '.'] },
  unused: { command: ['knip/bin/knip.js', '--no-progress'] },
  seeds: { vitest: 'simulation', among: ['simulation/raft/cluster.test.ts'], env: { SEEDS: '10' } },
}

const quickParts = ['types', 'lint', 'tidy', 'unit', 'conformance', 'seeds']
/** `seeds` is left out because `simulation` contains it. */
const allParts = Object.keys(parts).filter(part => part !== 'seeds')

const wrapped = names => names.join(', ').replace(/(.{60,}?,) /g, `$1\n${' '.repeat(16)}`)

export const help = `npm test -- [options]

  --basic       run the basic tier, the default: every layer, in about three minutes
  --extended    run the rest, and the checks; with --basic, everything
  --gate        run what CI runs, within 40 minutes: the checks, all but the slow files,
                the releases, the manual's samples, and each browser
  --area NAME   run one feature's folder in each kind of test; repeatable. Areas:
                ${wrapped(areas)}
  --only PART   run one part and the builds that it needs; repeatable. Parts:
                ${wrapped(allParts)}
  --quick       run types, lint, tidy rules, unit and conformance tests and a few simulated
                seeds, in less than three minutes
  --deep        run longer, with new seeds for property tests (or set DEEP=1)
  --record      write the durations of this run to test/runner/durations.json
  --list        name the selected files, and run nothing
  --help        show this help

--area, --only, --quick and --deep take both tiers, unless one is named.
The last line is "N passed, N failed", followed by ", N skipped" if tests were skipped.
Browsers are searched in the usual places; CHROMIUM_PATH, FIREFOX_PATH and WEBKIT_PATH name others.
The tests in Firefox and WebKit are skipped where these are not installed.`

/**
 * @param {string[]} args
 * @throws For an unknown option, part or area, and if the options select nothing.
 */
export function planOf(args) {
  const { values } = parseArgs({
    args,
    options: {
      basic: { type: 'boolean' },
      extended: { type: 'boolean' },
      gate: { type: 'boolean' },
      area: { type: 'string', multiple: true, default: [] },
      only: { type: 'string', multiple: true, default: [] },
      quick: { type: 'boolean' },
      deep: { type: 'boolean' },
      record: { type: 'boolean' },
      list: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  for (const name of values.only) if (!Object.hasOwn(parts, name)) throw new Error(`unknown part ${name}`)
  for (const name of values.area) if (!areas.includes(name)) throw new Error(`unknown area ${name}`)
  if (values.deep && (values.gate || values.record)) throw new Error('--gate and --record do not work with --deep')
  const only = [...values.only, ...(values.quick ? quickParts : [])]
  const named = tiers.filter(tier => values[tier])
  const byDefault = values.deep || values.gate || only.length > 0 || values.area.length > 0 ? tiers : ['basic']
  const wanted = { tiers: named.length > 0 ? named : byDefault, areas: values.area, gate: values.gate }
  const chosen = partsOf(only.length > 0 ? only : allParts, wanted)
  const jobs = values.deep ? chosen.map(job => ({ ...job, env: { ...job.env, DEEP: '1' } })) : chosen
  return { options: values, wanted, jobs }
}

/**
 * Those of the named parts that have something to run, and their builds.
 * @returns {Job[]}
 */
function partsOf(names, wanted) {
  const all = Object.entries(parts).map(([name, part]) => {
    const projects = part.vitest === undefined ? (part.playwright ?? []) : [part.vitest]
    const files = projects.flatMap(project => filesOf(project, wanted, part.among).map(path => ({ project, path })))
    return { needs: [], ...part, name, files }
  })
  const hasCommands = wanted.tiers.includes('extended') && wanted.areas.length === 0
  const chosen = all.filter(part => names.includes(part.name) && (part.command ? hasCommands : part.files.length > 0))
  if (chosen.length === 0) throw new Error('these options select no test')
  return all.filter(part => chosen.some(one => one === part || one.needs.includes(part.name)))
}

/** @param {readonly Job[]} jobs */
export const listOf = jobs =>
  jobs
    .flatMap(({ name, command, files }) =>
      command ? [name] : files.map(({ project, path }) => `${project.padEnd(14)} test/${path}  (${name})`),
    )
    .join('\n')
