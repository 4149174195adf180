/**
 * The examples of README.md and docs/ that are about pages and tabs, against the build in dist/.
 * The others: test/package/examples.test.ts.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { missing, promised, readExamples } from '../../manual/markdown.ts'
import { serveExample } from '../program-site.ts'

/** Lets a page run the example to its end. @returns What it printed. */
async function run(tab: Page, url: string): Promise<string[]> {
  const printed: string[] = []
  const hear = (message: { text(): string }): void => void printed.push(message.text())
  tab.on('console', hear)
  await tab.goto(url)
  await tab.waitForFunction(() => document.title !== 'running')
  tab.off('console', hear)
  expect(await tab.title()).toBe('done')
  return printed
}

const runInAll = (tabs: readonly Page[], url: string): Promise<string[][]> =>
  Promise.all(tabs.map(tab => run(tab, url)))

const openTabs = (context: BrowserContext, count: number): Promise<Page[]> =>
  Promise.all(Array.from({ length: count }, () => context.newPage()))

for (const example of readExamples('ts tab', 'ts tabs')) {
  const { kind, place, text } = example
  test(`${place} does what it says${kind === 'ts tabs' ? ', in two tabs' : ''}`, async ({ context }) => {
    // Two tabs start, and start again: on a busy machine that takes longer than other tests.
    test.slow()
    const { url, stop } = await serveExample(text)
    try {
      const tabs = await openTabs(context, kind === 'ts tabs' ? 2 : 1)
      const printed = await runInAll(tabs, url)
      for (const lines of printed) expect(missing(promised(text), lines), lines.join('\n')).toEqual([])
      if (!place.startsWith('README.md')) return
      // One tab gets the seat, and keeps it however often this is run.
      expect(printed.flat().sort()).toEqual(['the seat is taken', 'the seat is yours'])
      expect((await runInAll(tabs, url)).flat()).toEqual(['the seat is taken', 'the seat is taken'])
    } finally {
      await Promise.all(context.pages().map(tab => tab.close()))
      await stop()
    }
  })
}
