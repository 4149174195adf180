/** The options of `npm test` lose no test, and run none twice. */
import { describe, expect, it } from 'vitest'
import { areas } from '../runner/areas.mjs'
import { planOf } from '../runner/plan.mjs'
import { filesOf, isGated, isNamedBy, projects, testFiles, wordsOf } from '../runner/selection.mjs'
import { basic, gated } from '../runner/tiers.mjs'

const partsOf = (...args: string[]): string[] => planOf(args).jobs.map(({ name }) => name)

/** Each file that these options run, with its project. */
const runBy = (...args: string[]): string[] =>
  planOf(args)
    .jobs.flatMap(({ files }) => files.map(({ project, path }) => `${project} ${path}`))
    .sort()

const everything = projects.flatMap(project => filesOf(project).map(path => `${project} ${path}`)).sort()

describe('the tiers', () => {
  it('run every test file, once in each of its projects', () => {
    expect(testFiles).toContain('tidy/tiers.test.ts')
    expect(new Set(projects.flatMap(project => filesOf(project)))).toEqual(new Set(testFiles))
    expect([...runBy(), ...runBy('--extended')].sort()).toEqual(everything)
    expect(runBy('--basic', '--extended')).toEqual(everything)
  })

  it('leave no part out, and give the checks to the extended tier', () => {
    expect(partsOf('--extended')).toEqual(partsOf('--basic', '--extended'))
    expect(partsOf().filter(part => ['types', 'lint', 'tidy', 'unused'].includes(part))).toEqual([])
  })

  it('let npm test touch every feature, Chromium, and three real peers', () => {
    const untouched = areas.filter(area =>
      projects.every(project => filesOf(project, { tiers: ['basic'], areas: [area] }).length === 0),
    )
    expect(untouched).toEqual(['bench', 'examples', 'laws', 'lifetime'])
    expect(runBy()).toEqual(
      expect.arrayContaining(['browser browser/api/conformance.spec.ts', 'node node/cluster/open-cluster.test.ts']),
    )
  })

  it('add a new file to npm test only by choice, and to the gate unless it needs a browser', () => {
    expect(Object.values(basic).join()).not.toContain('*')
    expect(filesOf('unit', { tiers: ['basic'] }, ['unit/a/new-file.test.ts'])).toEqual([])
    expect(isGated({ project: 'unit', path: 'unit/a/new-file.test.ts' })).toBe(true)
    expect(isGated({ project: 'webkit', path: 'other-browsers/new-file.spec.ts' })).toBe(false)
  })

  it('list only files that exist', () => {
    expect(projects).toEqual(expect.arrayContaining(Object.keys({ ...basic, ...gated })))
    for (const project of projects) {
      const files = filesOf(project)
      const patterns = [basic[project] ?? '', ...Object.values(gated[project] ?? {})].flatMap(wordsOf)
      const stale = patterns.filter(pattern => !files.some(path => isNamedBy(pattern, project, path)))
      expect(stale, `${project} in test/runner/tiers.mjs`).toEqual([])
    }
  })
})

describe('an area', () => {
  it('has all kinds of tests of its feature, from both tiers', () => {
    const files = runBy('--area', 'drafts')
    expect(files).toEqual(everything.filter(file => file.includes('/drafts/')))
    expect(partsOf('--area', 'drafts')).toEqual(expect.arrayContaining(['build', 'unit', 'simulation', 'browser']))
  })

  it('is the folder of each test of the large kinds', () => {
    const tests = testFiles.filter(path => /^(unit|simulation|node|browser|other-browsers)\//.test(path))
    const folders = new Set(tests.map(path => path.split('/')[1]))
    expect([...folders].sort(), 'test/runner/areas.mjs').toEqual(areas)
  })
})

it('--only, --quick and --deep take both tiers', () => {
  expect(partsOf('--only', 'node')).toEqual(['build', 'node'])
  expect(runBy('--only', 'node')).toEqual(everything.filter(file => file.startsWith('node ')))
  expect(runBy('--quick')).toEqual(
    everything.filter(file => /^(unit|conformance|tidy) |simulation\/raft\/cluster\.test/.test(file)),
  )
  expect(runBy('--deep')).toEqual(everything)
})

it.each([
  [['--area', 'nothing'], 'unknown area nothing'],
  [['--only', 'nothing'], 'unknown part nothing'],
  [['--gate', '--deep'], 'do not work with --deep'],
  [['--nothing'], '--nothing'],
  [['--only', 'lint', '--basic'], 'select no test'],
])('%j is refused', (args, message) => {
  expect(() => planOf(args)).toThrow(message)
})
