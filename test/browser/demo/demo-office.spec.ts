/** The demo's first page, the box office, as visitors on a computer and on a phone see it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { chromium, expect, type Locator, type Page, test } from '@playwright/test'
import { publicSecret } from '../../../demo/page/settings.ts'
import { type DemoSite, harmonydb, startSite } from './demo-kit.ts'

let site: DemoSite

test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

const till = (page: Page, name: string): Locator => page.locator(`[data-testid="till"][data-name="${name}"]`)
const told = (page: Page, kind: string): Locator => page.locator(`[data-testid="message"][data-kind="${kind}"]`)
const act = (page: Page, name: 'both' | 'away' | 'close'): Promise<void> => page.getByTestId(`act-${name}`).click()

async function ready(page: Page, tills: number): Promise<void> {
  await expect(page.locator('[data-testid="till"][data-state="ready"]')).toHaveCount(tills)
}

/** Waits until all tills show the same holders of this many seats. */
async function agreed(page: Page, sold: number): Promise<void> {
  const seats = () =>
    page
      .getByTestId('till')
      .evaluateAll(all =>
        all.map(one => [...one.querySelectorAll<HTMLElement>('.seat')].map(seat => seat.dataset.person).join()),
      )
  await expect.poll(async () => new Set(await seats()).size).toBe(1)
  await expect(page.getByTestId('total')).toHaveAttribute('data-sold', String(sold))
}

test('no seat is sold twice: at the same moment, after an absence, and when the leader crashes', async ({ page }) => {
  await page.goto(site.url)
  await ready(page, 3)
  await act(page, 'both')
  await expect(told(page, 'refused')).toHaveText(/^Seat 12: taken by (Ada|Bob|Cleo)\.$/)
  await expect(told(page, 'sold')).toHaveText('Seat 12 is yours.')
  await agreed(page, 1)

  await act(page, 'away')
  await expect(page.locator('.seat[data-state="waiting"]')).toHaveCount(3)
  await expect(told(page, 'refused')).toHaveText(/^Seat 35: taken by (Ada|Bob|Cleo) while you were away\.$/)
  await agreed(page, 4)

  // Without the check, both customers believe that they have the seat.
  await page.getByTestId('careless').check()
  await act(page, 'both')
  await expect(told(page, 'void')).toContainText('was sold twice')
  await page.getByTestId('careless').uncheck()
  await agreed(page, 5)

  await act(page, 'close')
  await expect(page.locator('[data-testid="till"][data-state="closed"]')).toHaveCount(1)
  await expect(page.getByTestId('total')).toHaveAttribute('data-sold', '6')
  await page.getByRole('button', { name: /^Open .* till$/ }).click()
  await ready(page, 3)
  await agreed(page, 6)

  // What an unplugged till was asked for outlives the page.
  const cleo = till(page, 'Cleo')
  await cleo.getByTestId('unplug').click()
  await cleo.getByRole('button', { name: 'Seat 60, free' }).click()
  await expect(cleo.getByRole('button', { name: 'Seat 60, kept' })).toBeVisible()
  await page.addInitScript(() => {
    const said: string[] = []
    Object.assign(globalThis, { said })
    new MutationObserver(() => {
      const text = document.querySelector('[data-testid="total"]')?.textContent ?? ''
      if (text !== '' && text !== said.at(-1)) said.push(text)
    }).observe(document, { childList: true, characterData: true, subtree: true })
  })
  await page.reload()
  await ready(page, 3)
  await agreed(page, 7)
  const said = await page.evaluate(() => (globalThis as unknown as { said: string[] }).said)
  expect(said.join()).not.toContain('free')
})

test('without a majority, a chosen seat waits, and does not count as sold', async ({ page }) => {
  await page.goto(site.url)
  await page.keyboard.press('Shift')
  await ready(page, 3)
  const ada = till(page, 'Ada')
  for (const name of ['Ada', 'Bob', 'Cleo']) await till(page, name).getByTestId('unplug').click()
  await ada.getByRole('button', { name: 'Seat 1, free' }).click()
  await expect(ada.getByRole('button', { name: 'Seat 1, kept' })).toBeVisible()
  await ada.getByTestId('unplug').click()
  await expect(ada.getByTestId('message')).toHaveText('No leader in reach. What you choose now waits.')
  await expect(page.getByTestId('total')).toHaveAttribute('data-sold', '0')
  for (const name of ['Bob', 'Cleo']) await till(page, name).getByTestId('unplug').click()
  await agreed(page, 1)
})

test('without a majority, a sale without the check waits too, and the hall cannot be emptied', async ({ page }) => {
  await page.goto(site.url)
  await page.getByTestId('careless').check()
  await ready(page, 3)
  const ada = till(page, 'Ada')
  await expect(ada.getByTestId('message')).toHaveText('Choose a seat.')
  await ada.getByRole('button', { name: 'Seat 1, free' }).click()
  await agreed(page, 1)
  for (const name of ['Bob', 'Cleo']) await till(page, name).getByTestId('unplug').click()
  await expect(ada.getByTestId('message')).toHaveText('No leader in reach. What you choose now waits.')
  await ada.getByRole('button', { name: 'Seat 2, free' }).click()
  await expect(ada.getByRole('button', { name: 'Seat 2, kept' })).toBeVisible()
  await expect(page.getByTestId('empty')).toBeDisabled()
  await expect(page.getByTestId('empty')).toHaveAccessibleDescription('That needs a leader.')
  for (const name of ['Bob', 'Cleo']) await till(page, name).getByTestId('unplug').click()
  await agreed(page, 2)
  await page.getByTestId('empty').click()
  await agreed(page, 0)
  await expect(page.getByTestId('empty-note')).toBeEmpty()
})

test('nothing is sold unasked to a visitor who has pressed a key while the tills opened', async ({ page }) => {
  await page.clock.install()
  await page.goto(site.url)
  await page.keyboard.press('Shift')
  await ready(page, 3)
  await page.clock.runFor(7_000)
  await till(page, 'Ada').getByRole('button', { name: 'Seat 1, free' }).click()
  await expect(told(page, 'sold')).toHaveText(['Seat 1 is yours.'])
  await agreed(page, 1)
})

test('a visitor who only looks sees a refusal, and a phone joins the hall by its link', async ({
  page,
  launchOptions,
}) => {
  await page.goto(`${site.url}?lan=127.0.0.1`)
  await expect(told(page, 'refused')).toHaveCount(1, { timeout: 60_000 })
  await expect(page.getByTestId('invite-code')).toBeVisible()
  await expect(page.getByTestId('invite-link')).toHaveAttribute('href', /#hl1_/)
  const link = (await page.getByTestId('invite-link').getAttribute('href')) ?? ''
  const elsewhere = await chromium.launch(launchOptions)
  try {
    const phone = await elsewhere.newPage({ viewport: { width: 390, height: 844 } })
    await phone.goto(link)
    await ready(phone, 1)
    await expect(phone.getByTestId('total')).toHaveAttribute('data-sold', '1')
    // With the keyboard alone: the seats are one stop, and the arrows move among them.
    await phone.getByRole('button', { name: 'Seat 1, free' }).focus()
    for (const key of ['ArrowRight', 'ArrowDown', 'Enter']) await phone.keyboard.press(key)
    await expect(told(phone, 'refused')).toHaveText(/^Seat 12: taken by/)
    for (const key of ['ArrowRight', 'Enter']) await phone.keyboard.press(key)
    await expect(told(phone, 'sold')).toHaveText('Seat 13 is yours.')
    await expect(till(page, 'Ada').getByRole('button', { name: /^Seat 13, Guest/ })).toBeVisible()
  } finally {
    await elsewhere.close()
  }
})

test('a visitor without the secret is refused what the rules do not allow', async ({ page }) => {
  const dir = await mkdtemp(join(tmpdir(), 'harmonydb-office-'))
  const root = fileURLToPath(new URL('../../..', import.meta.url))
  const where = ['--dir', dir, '--port', '0', '--web', 'dist/demo', '--room', 'demo', '--secret', publicSecret]
  const command = ['dist/node/cli.js', 'serve', ...where, '--rules', 'demo/office/rules.mjs']
  await harmonydb('init', '--dir', dir, '--room', 'demo')
  const server = spawn(process.execPath, command, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(server, 'exit')
  try {
    let said = ''
    for await (const text of server.stdout) {
      said += text
      if (said.includes('joined room')) break
    }
    await harmonydb('put', '["ticket",12]', '"Ada"', '--dir', dir)
    await page.goto(/address +(\S+)/.exec(said)?.[1] ?? '')
    const attempt = async (name: string): Promise<string> => {
      await page.getByRole('button', { name }).press('Enter')
      const answer = page.locator('li', { has: page.getByRole('button', { name }) }).locator('output')
      await expect(answer).toHaveAttribute('data-kind', 'refused')
      await expect(page.getByRole('button', { name })).toBeFocused()
      return (await answer.textContent()) ?? ''
    }
    expect(await attempt('Take Ada’s ticket')).toContain('rule "tickets": it is Ada’s')
    expect(await attempt('Read her phone number')).toContain('do not let guests')
    expect(await attempt('Remove the server')).toContain('only peers')
    expect(await attempt('Write 10,000 times')).toContain('limit writesPerSecond')
    // The tills do not need the server, and go on.
    await ready(page, 3)
  } finally {
    server.kill('SIGTERM')
    await ended
    await rm(dir, { recursive: true, force: true })
  }
})
