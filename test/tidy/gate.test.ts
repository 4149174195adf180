/** What the gate always runs, and how it spends the rest of its time. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { areas, areasOf, areasOfPaths } from '../runner/areas.mjs'
import { nameOf, secondsOf } from '../runner/durations.mjs'
import { gateJobs, newestCommits } from '../runner/gate.mjs'
import { inLanes } from '../runner/lanes.mjs'
import { type Job, planOf } from '../runner/plan.mjs'
import { isGated, root, wordsOf } from '../runner/selection.mjs'

const { jobs: all } = planOf(['--basic', '--extended'])
const namesIn = (jobs: readonly Job[]): string[] => jobs.flatMap(({ files }) => files.map(nameOf))
const filling = (...commits: string[][]): Job[] => gateJobs(all, commits).filter(job => job.startByMs !== undefined)

describe('the gate', () => {
  const always = namesIn(gateJobs(all, []))

  it('always runs every part, npm test, the kept plans, the released stores and each browser', () => {
    const { jobs: basic } = planOf([])
    expect(gateJobs(all, []).map(({ name }) => name)).toEqual(all.map(({ name }) => name))
    const withoutStores = /released-(command|mixed|new-server|queries|sync|tickets|upgrade|words)\./
    const kept = namesIn(all).filter(name => /released|lifetime-plans/.test(name) && !withoutStores.test(name))
    const wanted = [...namesIn(basic), ...kept]
    expect(wanted.filter(name => !always.includes(name))).toEqual([])
    for (const engine of ['chromium', 'firefox', 'webkit'])
      expect(always).toContain(`${engine} engines/tabs/tabs.spec.ts`)
  })

  it('adds the other files of the areas that the commits touch', () => {
    const area = namesIn(planOf(['--area', 'timers']).jobs).filter(name => !always.includes(name))
    expect(area).not.toEqual([])
    expect(namesIn(filling(['src/timers/job.ts'], ['LICENSE'])).sort()).toEqual(area.sort())
  })

  it('starts with a test that has changed', () => {
    const [first] = namesIn(filling(['src/timers/job.ts'], ['test/node/threads/threads.test.ts']))
    expect(first).toBe('node node/threads/threads.test.ts')
  })

  it('takes no moved file for a changed one', () => {
    const cwd = mkdtempSync(join(tmpdir(), 'harmonydb-gate-'))
    onTestFinished(() => rmSync(cwd, { recursive: true }))
    const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'].flatMap(one => [
      '-c',
      one,
    ])
    const git = (...args: string[]) => execFileSync('git', [...settings, ...args], { cwd, stdio: 'pipe' })
    git('init')
    writeFileSync(join(cwd, 'first.ts'), 'text')
    git('add', '.')
    git('commit', '-m', 'Add')
    git('mv', 'first.ts', 'second.ts')
    git('commit', '-m', 'Move')
    expect(newestCommits(cwd).flat()).toEqual(['first.ts'])
  })

  it('starts no added job that would end after 30 minutes', () => {
    const ends = filling(['src/drafts/drafts.ts']).map(job => job.startByMs! + 1000 * secondsOf(job.files))
    expect(ends).not.toEqual([])
    expect(Math.max(...ends)).toBeLessThan(30 * 60_000)
  })

  it('knows an area for each source file and each test that it may leave out', () => {
    const sources = ['src', 'platform', 'tools', 'integrations']
      .flatMap(top => readdirSync(join(root, top), { recursive: true }).map(path => `${top}/${path}`))
      .map(path => path.replaceAll(sep, '/'))
      .filter(path => path.endsWith('.ts'))
    const tests = all.flatMap(({ files }) => files.filter(file => !isGated(file)).map(({ path }) => `test/${path}`))
    const lost = [...sources, ...tests].filter(path => areasOf(path).length === 0)
    expect(lost, 'test/runner/areas.mjs').toEqual([])
    expect(areas).toEqual(expect.arrayContaining(Object.values(areasOfPaths).flatMap(wordsOf)))
  })
})

describe('two lanes', () => {
  /** The clock counts the jobs that have ended. */
  async function storyOf(jobs: Record<string, Partial<Job>>): Promise<string> {
    const story: string[] = []
    let ended = 0
    const run = async ({ name }: Job): Promise<void> => {
      story.push(`+${name}`)
      await setImmediate()
      story.push(`-${name}`)
      ended++
    }
    const whole = Object.entries(jobs).map(([name, job]) => ({ name, files: [], ...job }))
    await inLanes(whole, 2, run, () => ended)
    return story.join(' ')
  }

  it('start a job after its build', async () => {
    expect(await storyOf({ a: {}, b: { needs: ['a'] }, c: {}, d: {} })).toBe('+a +c -a +b -c +d -b -d')
  })

  it('run one job of a Playwright project at a time', async () => {
    expect(await storyOf({ a: { playwright: ['demo'] }, b: { playwright: ['demo'] } })).toBe('+a -a +b -b')
  })

  it('leave out a job that is too late, and take the next', async () => {
    expect(await storyOf({ a: {}, b: {}, c: { startByMs: 0 }, d: { startByMs: 1 } })).toBe('+a +b -a +d -b -d')
  })
})
