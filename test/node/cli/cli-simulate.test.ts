/**
 * `harmonydb simulate`: its report, files and exit status. Several processes give the same result
 * as one.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { TraceLine } from '../../../platform/simulation/trace.ts'
import { diagram } from '../../../tools/runs/diagram/diagram.ts'
import { mutations } from '../../simulation/raft/mutations.ts'
import { likelyFirst } from '../../simulation/seeds.ts'
import { mutating } from '../../support/mutated-bundle.ts'
import { type Bundle, bundle, bundleWith, linesOf, run, runHere, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
let built: Bundle
beforeAll(async () => {
  built = await bundle()
})
afterAll(() => folder.remove())

const short = ['--duration', '3', '--peers', '3']

test('one seed: a report, a trace and a history, the same each time', async () => {
  const files = ['--trace', folder.in('trace'), '--history', folder.in('history')]
  const first = await runHere(['simulate', '--seed', '2', ...short, ...files])
  expect(first).toMatchObject({ status: 0, err: '' })
  expect(first.out).toMatch(/^seed 2: clean\n\d+ operations/)
  const trace = readFileSync(folder.in('trace'), 'utf8')
  expect(linesOf(trace).map(line => JSON.parse(line).n)).toEqual(linesOf(trace).map((_, at) => at + 1))
  const history = readFileSync(folder.in('history'), 'utf8')
  const checked = await runHere(['check', folder.in('history')])
  expect(checked).toMatchObject({ status: 0, out: expect.stringMatching(/^holds: key-value, \d+ calls/) })
  // In the order of the events, and with the trace's values.
  const calls = linesOf(history).map(line => JSON.parse(line))
  expect(calls.length).toBeGreaterThan(50)
  const traced = linesOf(trace).map(line => JSON.parse(line))
  const happened = traced.filter(({ event }) => ['invoke', 'ok', 'fail', 'info'].includes(event))
  expect(calls.map(({ client, type, time, op, key, value }) => [client, type, time, op, key, value])).toEqual(
    happened.map(({ client, event, ms, op, key, value }) => [client, event, ms, op, key, value]),
  )
  expect(await runHere(['simulate', '--seed', '2', ...short, ...files])).toEqual(first)
  expect(readFileSync(folder.in('trace'), 'utf8')).toBe(trace)
})

test("a diagram shows the requested span with the trace's lines", async () => {
  const [file, trace] = [folder.in('run.html'), folder.in('run.jsonl')]
  const where = ['--diagram-from', '4.5', '--diagram-for', '0.5']
  const files = ['--diagram', file, ...where, '--trace', trace]
  expect(await runHere(['simulate', '--seed', '2', ...short, ...files])).toMatchObject({ status: 0, err: '' })
  const html = readFileSync(file, 'utf8')
  const lines = linesOf(readFileSync(trace, 'utf8')).map(line => JSON.parse(line) as TraceLine)
  expect(diagram(lines, { fromMs: 4500, toMs: 5000 }, 'harmonydb simulate: seed 2, clean')).toBe(html)
  expect(html).toContain('4.500 s to 5.000 s')
  // By default the diagram begins at the first fault.
  const { atMs } = lines.find(({ event }) => event === 'fault') as TraceLine & { atMs: number }
  const plan = JSON.parse((await runHere(['simulate', '--seed', '2', ...short, '--json'])).out)
  await runHere(['simulate', '--seed', '2', ...short, '--diagram', file])
  const begins = ((plan.faultsFromMs + atMs - 200) / 1000).toFixed(3)
  expect(readFileSync(file, 'utf8')).toContain(`${begins} s to `)
})

test('two processes give the same result as one', async () => {
  const range = ['simulate', '--from', '5', '--seeds', '4', ...short, '--json']
  const alone = await runHere(range)
  const shared = await run(built.cli, [...range, '--jobs', '2'])
  expect(shared.status).toBe(0)
  expect(linesOf(alone.out)).toHaveLength(4)
  expect(linesOf(shared.out).sort()).toEqual(linesOf(alone.out).sort())
})

test('a stored plan runs again', async () => {
  const first = JSON.parse((await runHere(['simulate', '--seed', '2', ...short, '--json'])).out)
  writeFileSync(folder.in('plan.json'), JSON.stringify(first.plan))
  const again = JSON.parse((await runHere(['simulate', '--schedule', folder.in('plan.json'), '--json'])).out)
  expect(again).toEqual(first)
})

test('a violated guarantee: status 1, and the command that replays it', async () => {
  // Like the mutation of the next test, it shows in nearly every seed.
  const mistake = mutations.find(({ name }) => name === 'a minority elects')!
  const broken = await bundleWith([mutating(mistake)])
  const several = await run(broken.cli, ['simulate', '--from', '5', '--seeds', '2'])
  expect(several.status).toBe(1)
  expect(several.out).toMatch(/\d BROKEN[\s\S]*\nagain: harmonydb simulate --seed \d+ --shrink\n$/)
  const [, seed] = several.out.match(/--seed (\d+) --shrink/)!
  const html = folder.in('broken.html')
  const single = await run(broken.cli, ['simulate', '--seed', seed!, '--diagram', html])
  expect(single.status).toBe(1)
  // The seed decides which guarantee is violated first.
  const [, promise] = single.out.match(
    /^seed \d+: BROKEN\n {2}(election safety|leader completeness|state machine safety): /,
  )!
  // The events before the violation, in words. The diagram ends with the same events.
  expect(single.out).toMatch(
    /\nEvents before the violation [^\n]*\n( {2} +\d+\.\d{4} {2}p\d [^\n]*\n|[^\n]*\n)* {2} +\d+\.\d{4} {2}BROKEN: /,
  )
  const [, told] = single.out.match(/ {2}BROKEN: (.*)\n/)!
  expect(readFileSync(html, 'utf8')).toContain(`</a> ${told}</li>`)
  // The printed plan violates the same guarantee.
  const plan = linesOf(single.out).at(-1)!
  writeFileSync(folder.in('broken.json'), plan)
  const again = await run(broken.cli, ['simulate', '--schedule', folder.in('broken.json'), '--json'])
  expect(again.status).toBe(1)
  expect(JSON.parse(again.out).violations[0]).toContain(`${promise}: `)
})

test('check rejects the history of a run that is not linearizable', async () => {
  const mistake = mutations.find(({ name }) => name === 'every read is local')!
  const broken = await bundleWith([mutating(mistake)])
  const history = folder.in('broken.jsonl')
  let key: string | undefined
  for (const seed of likelyFirst(1, 10)) {
    const one = await run(broken.cli, ['simulate', '--seed', `${seed}`, ...short, '--history', history])
    key = /linearizability: key ("\w")/.exec(one.out)?.[1]
    if (key !== undefined) break
  }
  expect(key).toBeDefined()
  const checked = await runHere(['check', history])
  expect(checked).toMatchObject({ status: 1, err: '' })
  expect(checked.out).toContain(`key ${key}: no order explains`)
})

test('refuses an invalid plan', async () => {
  const plan = { seed: 1, peers: 3, faultMs: 1000, checkpointBytes: 1024, messageBytesMax: 0 }
  writeFileSync(folder.in('wrong.json'), JSON.stringify({ ...plan, schedule: 'none' }))
  const wrong = await runHere(['simulate', '--schedule', folder.in('wrong.json')])
  expect(wrong.status).toBe(2)
  expect(wrong.err).toContain('schedule is a list')
})

test.each([
  ['--trace', folder.in('x')],
  ['--seed', '1', '--seeds', '2'],
  ['--seed', 'x'],
  ['--schedule', folder.in('nowhere')],
  ['--shrink'],
  ['--diagram', folder.in('x')],
  ['--seed', '1', '--diagram-for', '1'],
  ['--seed', '1', '--diagram', folder.in('x'), '--diagram-from', '-1'],
  ['--seed', '1', '--diagram', folder.in('x'), '--workload', 'bank'],
  ['--seed', '1', ...short, '--diagram', folder.in('nowhere/x')],
])('refused: %s %s', async (...args) => {
  expect((await runHere(['simulate', ...args])).status).toBeGreaterThan(0)
})
