/** What the gate runs, and when its jobs start. */
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { areas, areasOf, areasOfPaths } from '../runner/areas.mjs'
import { nameOf } from '../runner/durations.mjs'
import { inLanes } from '../runner/lanes.mjs'
import { type Job, planOf } from '../runner/plan.mjs'
import { isGated, wordsOf } from '../runner/selection.mjs'

const { jobs: all } = planOf(['--basic', '--extended'])
const namesIn = (jobs: readonly Job[]): string[] => jobs.flatMap(({ files }) => files.map(nameOf))

describe('the gate', () => {
  const { jobs } = planOf(['--gate'])
  const gated = namesIn(jobs)

  it('runs every part, npm test, kept plans, what the releases have recorded, and each browser', () => {
    const { jobs: basic } = planOf([])
    expect(jobs.map(({ name }) => name)).toEqual(all.map(({ name }) => name))
    const besideLast = /beside-last-(hosts|peers|tabs|witnesses)\.|releases\/(upgrades|loads\/gate)\./
    const kept = namesIn(all).filter(
      name => /last-(types|examples)|releases\/stored-|lifetime-plans/.test(name) || besideLast.test(name),
    )
    const wanted = [...namesIn(basic), ...kept]
    expect(wanted.filter(name => !gated.includes(name))).toEqual([])
    for (const engine of ['chromium', 'firefox', 'webkit'])
      expect(gated).toContain(`${engine} other-browsers/tabs/tabs.spec.ts`)
  })

  it.each([
    'simulation simulation/storage/crash-points.test.ts',
    'simulation simulation/transactions/commit-kills.test.ts',
    'simulation simulation/transactions/hot-lists.test.ts',
    'simulation simulation/transactions/transactions.test.ts',
    'simulation simulation/cluster/operator.test.ts',
    'simulation simulation/demo/engine-scenes.test.ts',
    'firefox other-browsers/storage/storage.spec.ts',
    'conformance conformance/ways/ways.test.ts',
    'package package/examples.test.ts',
    'browser browser/examples/examples.spec.ts',
  ])('runs %s, although it is slow', name => {
    expect(gated).toContain(name)
  })

  it('leaves out only tests that an area runs', () => {
    const tests = all.flatMap(({ files }) => files.filter(file => !isGated(file)).map(({ path }) => `test/${path}`))
    const lost = tests.filter(path => areasOf(path).length === 0)
    expect(lost, 'test/runner/areas.mjs').toEqual([])
    expect(areas).toEqual(expect.arrayContaining(Object.values(areasOfPaths).flatMap(wordsOf)))
  })
})

describe('two lanes', () => {
  async function storyOf(jobs: Record<string, Partial<Job>>): Promise<string> {
    const story: string[] = []
    const run = async ({ name }: Job): Promise<void> => {
      story.push(`+${name}`)
      await setImmediate()
      story.push(`-${name}`)
    }
    const whole = Object.entries(jobs).map(([name, job]) => ({ name, files: [], ...job }))
    await inLanes(whole, 2, run)
    return story.join(' ')
  }

  it('start a job after its build', async () => {
    expect(await storyOf({ a: {}, b: { needs: ['a'] }, c: {}, d: {} })).toBe('+a +c -a +b -c +d -b -d')
  })

  it('run one job of a Playwright project at a time', async () => {
    expect(await storyOf({ a: { playwright: ['demo'] }, b: { playwright: ['demo'] } })).toBe('+a -a +b -b')
  })
})
