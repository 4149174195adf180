/** The demo's bank tells the truth when tabs close, tellers crash, or the machine is slow. */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { type DemoSite, startSite } from './demo-kit.ts'

let site: DemoSite

test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

async function openBank(context: BrowserContext, address = `${site.url}bank.html`): Promise<Page> {
  const page = await context.newPage()
  await page.goto(address)
  await expect(page.getByTestId('total')).toHaveAttribute('data-state', 'right', { timeout: 60_000 })
  return page
}

async function linkOf(page: Page): Promise<string> {
  await expect(page.getByTestId('invite-link')).toHaveAttribute('href', /#hl1_/)
  return (await page.getByTestId('invite-link').getAttribute('href'))!
}

const amounts = (page: Page) => page.locator('.accounts .mono')

/** Waits until the balances have changed three times. */
async function moves(page: Page): Promise<void> {
  const seen = new Set<string>()
  const look = async () => seen.add((await amounts(page).allTextContents()).join()).size
  await expect.poll(look, { timeout: 60_000 }).toBeGreaterThan(3)
}

async function rests(page: Page): Promise<void> {
  await expect(page.getByTestId('run')).not.toBeChecked()
  await expect(page.getByTestId('teller').filter({ hasNotText: 'rests' })).toHaveCount(0)
}

test('tabs that came by the link go on when the first tab closes, also after a reload', async ({ context }) => {
  const first = await openBank(context)
  const link = await linkOf(first)
  const tabs = [await openBank(context, link), await openBank(context, link)]
  await first.close()
  for (const tab of tabs) await moves(tab)
  for (const tab of tabs) await tab.reload()
  for (const tab of tabs) {
    await expect(tab.getByTestId('sum')).toHaveText('800')
    await moves(tab)
  }
})

test('another browser says that it has no leader, and shows no zeros', async ({ context, browser }, info) => {
  const first = await openBank(context)
  const link = await linkOf(first)
  const [elsewhere, unused] = [await browser.newContext(), await browser.newContext()]
  try {
    const visitor = await openBank(elsewhere, link)
    await first.close()
    await expect(visitor.getByTestId('total')).toHaveAttribute('data-state', 'stale')
    await expect(visitor.getByTestId('hint')).toContainText('No leader in reach')
    await expect(visitor.getByTestId('past-note')).not.toContainText('Now')
    await visitor.setViewportSize({ width: 375, height: 740 })
    await visitor.screenshot({ path: info.outputPath('stale-narrow.png'), fullPage: true })
    await visitor.goto('about:blank')

    const newcomer = await unused.newPage()
    await newcomer.goto(link)
    await expect(newcomer.getByTestId('hint')).toContainText('No leader in reach')
    await expect(amounts(newcomer)).toHaveText(Array(8).fill('–'))
    await openBank(context)
    await moves(newcomer)
    await expect(newcomer.getByTestId('hint')).not.toContainText('No leader')
  } finally {
    await elsewhere.close()
    await unused.close()
  }
})

test('while no money moves, a teller still crashes between the phases, each time', async ({ context }, info) => {
  const page = await openBank(context)
  const result = page.getByTestId('crash-result')
  const crashed = /between the two phases of a transfer of (\d+) from (\w+) to (\w+)\. Another .* agree with the book/
  const balances = async () => (await amounts(page).allTextContents()).map(Number)
  await page.getByTestId('run').click()
  await rests(page)
  let before: number[] | undefined
  for (let round = 0; round < 3; round++) {
    await expect(page.locator('[data-testid="teller"][data-state="ready"]')).toHaveCount(3)
    await page.getByTestId('crash').click()
    await expect(result).toHaveText(crashed, { timeout: 60_000 })
    const amount = Number(crashed.exec((await result.textContent())!)![1])
    const after = await balances()
    const changes = before?.map((balance, i) => after[i]! - balance).filter(change => change !== 0)
    if (changes !== undefined) expect(changes.sort((a, b) => a - b)).toEqual([-amount, amount])
    before = after
  }
  await page.screenshot({ path: info.outputPath('crash-wide.png'), fullPage: true })
})

test('the balances move in a tab that is too slow to win a transaction', async ({ context }) => {
  const slow = await openBank(context, await linkOf(await openBank(context)))
  await slow.evaluate(() => {
    const { postMessage } = Worker.prototype
    Worker.prototype.postMessage = function (...given: unknown[]) {
      setTimeout(() => Reflect.apply(postMessage, this, given), 1_500)
    }
  })
  await moves(slow)
})

test('the switch stops and starts the tellers of all tabs', async ({ context }) => {
  const first = await openBank(context)
  const extra = await openBank(context, await linkOf(first))
  await extra.getByTestId('run').click()
  for (const tab of [first, extra]) await rests(tab)
  await first.bringToFront()
  await first.getByTestId('run').click()
  await expect(extra.getByTestId('run')).toBeChecked()
  await moves(extra)
})

test('an extra tab says why it cannot crash its teller', async ({ context }) => {
  const extra = await openBank(context, await linkOf(await openBank(context)))
  await expect(extra.getByTestId('crash')).toBeDisabled()
  await expect(extra.getByTestId('crash')).toHaveAccessibleDescription(/needs two tellers in this tab/)
})

test('payer and payee are different customers', async ({ context }) => {
  const page = await openBank(context)
  const slider = page.getByTestId('past')
  const steps = 30
  await expect.poll(async () => Number(await slider.getAttribute('max')), { timeout: 120_000 }).toBeGreaterThan(steps)
  await slider.focus()
  for (let ago = 1; ago <= steps; ago++) {
    await page.keyboard.press('ArrowLeft')
    await expect(page.getByTestId('past-when')).toHaveText(ago === 1 ? 'One transfer ago:' : `${ago} transfers ago:`)
    expect(await page.getByTestId('past-transfer').textContent()).toMatch(/^(\w+) paid \d+ to (?!\1)\w+\.$/)
  }
})
