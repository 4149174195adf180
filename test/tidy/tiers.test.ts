/** The options of `npm test` lose no test, and run none twice. */
import { describe, expect, it } from 'vitest'
import { areas } from '../runner/areas.mjs'
import { planOf } from '../runner/plan.mjs'
import { filesOf, hasTerm, isNamedBy, projects, testFiles, tiers, wordsOf } from '../runner/selection.mjs'
import { gated, split } from '../runner/tiers.mjs'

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

  it('leave no part out of npm test, and repeat no check', () => {
    expect(partsOf()).toEqual(partsOf('--basic', '--extended'))
    expect(partsOf('--extended').filter(part => ['types', 'lint', 'tidy'].includes(part))).toEqual([])
  })

  it('take a file that no list names', () => {
    const tiersOf = (project: string, path: string) =>
      tiers.filter(tier => filesOf(project, { tiers: [tier] }, [path]).length > 0)
    expect(tiersOf('unit', 'unit/a/new-file.test.ts')).toEqual(['basic'])
    expect(tiersOf('webkit', 'engines/new-file.spec.ts')).toEqual(['extended'])
  })

  it('list only files that exist', () => {
    for (const [project, lists] of Object.entries(split)) {
      expect(projects).toContain(project)
      expect(tiers, `${project} lists one tier`).toContain(Object.keys(lists).join())
      const files = filesOf(project)
      const patterns = [...Object.values(lists), gated[project] ?? ''].flatMap(wordsOf)
      const stale = patterns.filter(pattern => !files.some(path => isNamedBy(pattern, project, path)))
      expect(stale, `${project} in test/runner/tiers.mjs`).toEqual([])
    }
  })
})

describe('an area', () => {
  it('has all kinds of tests of its feature, from both tiers', () => {
    const files = runBy('--area', 'drafts')
    expect(files).toEqual(expect.arrayContaining(everything.filter(file => file.includes('draft'))))
    expect(files.filter(file => file.includes('/raft/'))).toEqual([])
    expect(partsOf('--area', 'drafts')).toEqual(expect.arrayContaining(['build', 'unit', 'simulation', 'browser']))
  })

  it('has only terms that name a file', () => {
    const terms = Object.values(areas).flatMap(wordsOf)
    const stale = terms.filter(term => !testFiles.some(path => hasTerm(term, path)))
    expect(stale, 'test/runner/areas.mjs').toEqual([])
  })
})

it('--only, --quick and --deep take both tiers', () => {
  expect(partsOf('--only', 'node')).toEqual(['build', 'node'])
  expect(runBy('--only', 'node')).toEqual(everything.filter(file => file.startsWith('node ')))
  expect(runBy('--quick')).toEqual(
    everything.filter(file => /^(unit|conformance|tidy) |simulation\/cluster\.test/.test(file)),
  )
  expect(runBy('--deep')).toEqual(everything)
})

it.each([
  [['--area', 'nothing'], 'unknown area nothing'],
  [['--only', 'nothing'], 'unknown part nothing'],
  [['--gate', '--deep'], 'do not work with --deep'],
  [['--nothing'], '--nothing'],
  [['--only', 'lint', '--extended'], 'select no test'],
])('%j is refused', (args, message) => {
  expect(() => planOf(args)).toThrow(message)
})
