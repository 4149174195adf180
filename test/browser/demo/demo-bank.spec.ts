/** The demo's bank: the total stays, whatever crashes, now and in the past. */
import { expect, type Page, test } from '@playwright/test'
import { type DemoSite, startSite } from './demo-kit.ts'

let site: DemoSite

test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

/** Counts how often the page shows a wrong total, from now on. */
async function countWrongTotals(page: Page): Promise<() => Promise<number>> {
  await page.getByTestId('total').evaluate(total => {
    const seen = { wrong: 0 }
    Object.assign(globalThis, { seen })
    new MutationObserver(() => {
      if ((total as HTMLElement).dataset.state === 'wrong') seen.wrong++
    }).observe(total, { attributes: true, subtree: true, childList: true, characterData: true })
  })
  return () => page.evaluate(() => (globalThis as unknown as { seen: { wrong: number } }).seen.wrong)
}

test('two tabs move money between two banks, a teller crashes in the middle, and the total stays', async ({
  context,
}) => {
  const page = await context.newPage()
  await page.goto(`${site.url}bank.html`)
  const total = page.getByTestId('total')
  await expect(total).toHaveAttribute('data-state', 'right', { timeout: 60_000 })
  const wrongTotals = await countWrongTotals(page)

  await expect(page.getByTestId('invite-link')).toHaveAttribute('href', /#hl1_/)
  const other = await context.newPage()
  await other.goto((await page.getByTestId('invite-link').getAttribute('href')) ?? '')
  await expect(other.getByTestId('teller')).toContainText(/[1-9]\d* transfers?/, { timeout: 60_000 })
  await expect(other.getByTestId('total')).toHaveAttribute('data-state', 'right')

  await page.bringToFront()
  await page.getByTestId('crash').press('Enter')
  const result = page.getByTestId('crash-result')
  await expect(result).toHaveAttribute('data-state', 'done', { timeout: 60_000 })
  await expect(result).toContainText(/between the two phases .* both banks agree with the book/)
  await expect(page.getByTestId('crash')).toBeFocused()
  await expect(page.getByTestId('sum')).toHaveText('800')

  const slider = page.getByTestId('past')
  await expect(slider).toBeEnabled()
  await slider.focus()
  for (let step = 0; step < 5; step++) await page.keyboard.press('ArrowLeft')
  await expect(page.getByTestId('past-note')).toContainText(/^5 transfers ago: \w+ paid \d+ to \w+\.$/)
  await expect(total).toHaveAttribute('data-when', 'past')
  await page.keyboard.press('Home')
  await expect(page.getByTestId('past-note')).not.toContainText(/^5 transfers/)
  await expect(total).toHaveAttribute('data-state', 'right')
  await page.getByTestId('past-now').click()
  await expect(total).toHaveAttribute('data-when', 'now')
  expect(await wrongTotals()).toBe(0)
})

test('without a mouse, each control is one stop, says what it does, and keeps the focus', async ({ page }) => {
  await page.goto(`${site.url}bank.html`)
  const slider = page.getByTestId('past')
  // It reaches back as far as the transfers so far.
  await expect.poll(async () => Number(await slider.getAttribute('max')), { timeout: 60_000 }).toBeGreaterThan(2)
  await page.getByRole('link', { name: 'Engine' }).focus()
  for (const next of ['crash', 'run', 'past']) {
    await page.keyboard.press('Tab')
    await expect(page.getByTestId(next)).toBeFocused()
  }
  await expect(slider).toHaveAttribute('aria-valuetext', 'Now')
  for (const distance of ['One transfer ago', '2 transfers ago']) {
    await page.keyboard.press('ArrowLeft')
    await expect(slider).toHaveAttribute('aria-valuetext', distance)
  }
  await expect(page.getByTestId('past-note')).toContainText(/^2 transfers ago: \w+ paid/)
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await expect(slider).toHaveAttribute('aria-valuetext', 'Now')
  await expect(page.getByRole('button', { name: 'Back to now', disabled: true })).toBeFocused()
  for (const key of ['Shift+Tab', 'Shift+Tab', 'Space']) await page.keyboard.press(key)
  await expect(page.getByRole('switch', { name: 'Money moves', checked: false })).toBeFocused()
})
