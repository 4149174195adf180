/** What a seed draws changes with the simulator, so the manual's choice is checked here. */
import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { runHere, temporaryFolder } from '../cli-kit.ts'

test("the manual's diagram has a partition, an election, and one leader in each term", async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  const page = readFileSync(new URL('../../../docs/internals/architecture.md', import.meta.url), 'utf8')
  const [, command] = /npx harmonydb (simulate .*--diagram) run\.html/.exec(page)!
  expect(await runHere([...command!.split(' '), folder.in('run.html')])).toMatchObject({ status: 0 })

  const html = readFileSync(folder.in('run.html'), 'utf8')
  expect(html).toMatch(/>(isolate|partition) [^<>]* for /)
  const leaders = html.match(/leader t\d+/g) ?? []
  expect(leaders.length).toBeGreaterThan(1)
  expect(leaders).toEqual([...new Set(leaders)])
})
