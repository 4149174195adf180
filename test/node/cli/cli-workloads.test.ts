/**
 * `harmonydb simulate --workload`: its report, a history for `harmonydb check`, stored plans and
 * exit statuses. Several processes give the same result as one.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { transactionMutations } from '../../simulation/transactions/transaction-mutations.ts'
import { mutating } from '../../support/mutated-bundle.ts'
import { type Bundle, bundle, bundleWith, linesOf, run, runHere, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
let built: Bundle
beforeAll(async () => {
  built = await bundle()
})
afterAll(() => folder.remove())

const short = ['--duration', '2', '--peers', '3']

test('one seed: a report, and a history on which check agrees with the run', async () => {
  const history = folder.in('history')
  const level = ['--workload', 'list-append', '--isolation', 'read-committed']
  const first = await runHere(['simulate', ...level, '--seed', '2', '--duration', '6', '--history', history])
  expect(first).toMatchObject({ status: 0, err: '' })
  expect(first.out).toMatch(/^seed 2, list-append, read-committed: clean\n\d+ calls: \d+ answered/)
  expect(linesOf(readFileSync(history, 'utf8')).length).toBeGreaterThan(50)
  const asked = ['check', history, '--model', 'list-append', '--level']
  expect(await runHere([...asked, 'read-committed'])).toMatchObject({ status: 0 })
  // The run has an anomaly that its level allows and a stronger one forbids.
  expect(first.out).toContain('lost-update')
  expect(await runHere([...asked, 'snapshot'])).toMatchObject({ status: 1 })
})

test('two processes give the same result as one, at all levels', async () => {
  const range = ['simulate', '--workload', 'counter', '--from', '5', '--seeds', '2', ...short, '--json']
  const alone = await runHere(range)
  const shared = await run(built.cli, [...range, '--jobs', '2'])
  expect(shared.status).toBe(0)
  expect(linesOf(alone.out)).toHaveLength(6)
  expect(linesOf(shared.out).sort()).toEqual(linesOf(alone.out).sort())
})

test('a stored plan runs again', async () => {
  const level = ['--workload', 'bank', '--isolation', 'serializable', '--json']
  const first = JSON.parse((await runHere(['simulate', ...level, '--seed', '2', ...short])).out)
  writeFileSync(folder.in('plan.json'), JSON.stringify(first.plan))
  const again = JSON.parse((await runHere(['simulate', ...level, '--schedule', folder.in('plan.json')])).out)
  expect(again).toEqual(first)
})

test('a violated guarantee: status 1, and the command that replays and shrinks it', async () => {
  const mistake = transactionMutations.find(({ name }) => name === 'the first committer does not win')!
  const broken = await bundleWith([mutating(mistake)])
  const level = ['simulate', '--workload', 'counter', '--isolation', 'snapshot', ...short]
  const several = await run(broken.cli, [...level, '--seeds', '1'])
  expect(several.status).toBe(1)
  const again = /again: harmonydb (.*)/.exec(several.out)?.[1]?.split(' ')
  expect(again).toBeDefined()
  const replayed = await run(broken.cli, again!)
  expect(replayed.status).toBe(1)
  expect(replayed.out).toMatch(/BROKEN\n {2}out-of-bounds/)
  // The violation needs no fault.
  expect(replayed.out).toContain('"schedule":[]')
})

test.each([
  [['--isolation', 'snapshot'], '--isolation needs --workload'],
  [['--workload', 'bank', '--trace', 'x'], '--trace and --diagram cannot be combined with --workload'],
  [['--workload', 'bank', '--shrink'], '--seed or --schedule'],
  [['--workload', 'bank', '--seed', '1', '--seeds', '2'], '--seeds cannot be combined'],
  [['--workload', 'bank', '--seed', '1', '--history', 'x'], 'a single --isolation'],
  [['--workload', 'nothing'], 'nothing'],
])('%j is a mistake of usage', async (args, said) => {
  const { status, err } = await runHere(['simulate', ...args])
  expect(status).toBe(2)
  expect(err).toContain(said)
})
