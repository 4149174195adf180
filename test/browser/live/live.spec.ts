/** What live queries cost the thread of the page. */
import { type Browser, expect, type Page, test } from '@playwright/test'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const call = callsTo<typeof import('./live-page.ts')>('./live/live-page.ts')
const commits = 200
const rounds = 12

test('live results add no message to a commit of their page', async ({ page }) => {
  await page.goto(server.url)
  await call(page, 'fill', 100)
  const without = await call(page, 'messages', 50)
  expect(without).toBeGreaterThanOrEqual(50)
  await call(page, 'show')
  await call(page, 'change', 50)
  expect(await call(page, 'messages', 50)).toBeLessThan(1.2 * (without as number))
})

test('100 live queries over 10,000 documents cost less than 0.2 ms for each commit', async ({ browser }) => {
  test.skip(process.env.DEEP !== '1')
  test.setTimeout(600_000)
  const [without, all] = [await opened(browser), await opened(browser)] as const
  expect(await call(all.page, 'show')).toBe(100)
  for (const { page } of [without, all]) await call(page, 'change', 1500)
  const differences: number[] = []
  // In turns, because other processes make a thread slower, too.
  for (let round = 0; round < rounds; round++) {
    const first = round % 2 === 0 ? await without.microseconds() : undefined
    const withAll = await all.microseconds()
    differences.push(withAll - (first ?? (await without.microseconds())))
  }
  const each = differences.sort((a, b) => a - b)[rounds / 2] as number
  console.log(`a commit takes ${each.toFixed(0)} µs of the page's thread for 100 live queries`)
  expect(await call(all.page, 'wrong')).toBe(0)
  expect(each).toBeLessThan(200)
})

/** A page in a process of its own, and the processor time that its thread needs for a commit. */
async function opened(browser: Browser): Promise<{ readonly page: Page; microseconds(): Promise<number> }> {
  const page = await (await browser.newContext()).newPage()
  await page.goto(server.url)
  const session = await page.context().newCDPSession(page)
  await session.send('Performance.enable', { timeDomain: 'threadTicks' })
  const seconds = async (): Promise<number> => {
    const { metrics } = await session.send('Performance.getMetrics')
    return metrics.find(({ name }) => name === 'TaskDuration')?.value ?? 0
  }
  await call(page, 'fill', 10_000)
  return {
    page,
    async microseconds() {
      const before = await seconds()
      await call(page, 'change', commits)
      return (((await seconds()) - before) * 1e6) / commits
    },
  }
}
