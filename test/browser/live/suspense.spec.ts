/** Live results under React's `Suspense`. */
import { expect, test } from '@playwright/test'
import { serveTabs, tab } from '../open-tabs.ts'
import { callsTo } from '../page-calls.ts'

serveTabs()

const call = callsTo<typeof import('./suspense-page.ts')>('./live/suspense-page.ts')

test('a component with use(live.ready) suspends only for its first result', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'mount')
  await page.click('input')
  const before = await call(page, 'fallbackCount')
  await page.keyboard.type('oat milk')
  await expect(page.locator('output')).toHaveText('oat milk')
  expect(await call(page, 'fallbackCount')).toBe(before)
})
