/** Pages with live results that were written for 0.5, on that release and on this build. */
import { expect, test } from '@playwright/test'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'

const call = callsTo<typeof import('./released-live-page.ts')>('./releases/released-live-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await serveReleasedTab('0.5')
})
test.afterAll(() => server.stop())

for (const build of ['released', 'current'] as const)
  test(`a component with use(live.ready) suspends only for its first result, on the ${build} build`, async ({
    page,
  }) => {
    await page.goto(server.url)
    await call(page, 'mount', build)
    await page.click('input')
    const before = await call(page, 'fallbackCount')
    await page.keyboard.type('oat milk')
    await expect(page.locator('output')).toHaveText('oat milk')
    expect(await call(page, 'fallbackCount')).toBe(before)
  })
