/** The demo's page with a witness. */
import { expect, type Page, test } from '@playwright/test'
import { startSite } from './demo-kit.ts'

/** A buyer's name ends in a random number. */
const label = (name: string) => new RegExp(`^Seat ${name.replace('’s', ' \\d+’s')}`)
const seat = (page: Page, name: string) => page.getByRole('button', { name: label(name) })

async function sell(page: Page, number: number): Promise<void> {
  await expect(page.getByTestId('till').last()).toHaveAttribute('data-state', 'ready')
  await seat(page, `${number}, free`).last().click()
  await expect(page.getByTestId('message').last()).toHaveText(`Seat ${number} is yours.`)
}

test('a new till finds the seats of closed ones, beside the bytes of the witness', async ({ page, browser }, info) => {
  const site = await startSite(true, info.outputPath('witness'))
  const phone = await browser.newPage({ viewport: { width: 360, height: 740 }, colorScheme: 'dark' })
  try {
    await page.goto(`${site.url}witness.html`)
    await sell(page, 12)
    await expect(page.getByTestId('stored')).toHaveText(/^[\d,]+ bytes/)
    const newest = page.locator('dd').first()
    await expect(newest).toHaveText(/^(\w\w ){40}/)
    const before = (await newest.textContent())!
    await page.getByTestId('open-till').click()
    await sell(page, 13)
    await expect(newest).not.toHaveText(before)

    await page.getByTestId('close-all').click()
    await expect(page.getByText('All tills are closed')).toBeVisible()
    await expect.poll(() => page.workers().length).toBe(0)
    await page.getByTestId('open-till').click()
    await sell(page, 14)
    await expect(seat(page, '13, Bob’s')).toBeVisible()
    await seat(page, '12, Ada’s').click()
    await expect(page.getByTestId('message')).toHaveText(/^Seat 12: taken by Ada \d+\.$/)
    await page.screenshot({ path: info.outputPath('wide.png'), fullPage: true })

    const address = page.url()
    await page.close()
    await phone.goto(address)
    await sell(phone, 15)
    await expect(seat(phone, '14, Cleo’s')).toBeVisible()
    await expect(phone.locator('dd')).toHaveCount(5)
    await phone.screenshot({ path: info.outputPath('narrow.png'), fullPage: true })
    expect(await phone.evaluate(() => document.documentElement.scrollWidth)).toBe(360)
  } finally {
    await phone.close()
    await site.stop()
  }
})

test('a spectator watches, and says when no till is online and when its link is revoked', async ({
  page,
  browser,
}, info) => {
  const site = await startSite(true, info.outputPath('witness'))
  const phone = await browser.newPage({ viewport: { width: 400, height: 740 }, colorScheme: 'dark' })
  const says = (text: string) => expect(phone.getByRole('status')).toContainText(text)
  const shown = (name: string) => phone.getByRole('img', { name: label(name) })
  const [code, link] = [page.getByTestId('spectator-code'), page.getByTestId('spectator-link')]
  const address = () => link.evaluate((anchor: HTMLAnchorElement) => anchor.href)
  try {
    // As from `npm start -- --lan`, with a name that stays on this machine.
    await page.goto(`${site.url}witness.html?lan=localhost`)
    await sell(page, 12)
    await expect(code).toBeVisible()
    const first = await address()
    expect(first).toMatch(/spectator\.html#guest1_/)
    await phone.goto(first)
    await says('You are watching live.')
    await sell(page, 13)
    for (const name of ['12, Ada’s', '13, Ada’s', '14, free']) await expect(shown(name)).toBeVisible()
    await expect(phone.getByRole('button')).toHaveCount(0)
    await page.screenshot({ path: info.outputPath('owner-wide.png'), fullPage: true })
    await phone.screenshot({ path: info.outputPath('spectator-narrow.png'), fullPage: true })
    expect(await phone.evaluate(() => document.documentElement.scrollWidth)).toBe(400)

    await page.getByTestId('close-all').click()
    await says('No till is online.')
    await expect(page.getByTestId('revoke')).toBeDisabled()
    await phone.reload()
    await says('No till is online.')
    await expect(shown('')).toHaveCount(0)
    await page.getByTestId('open-till').click()
    await sell(page, 14)
    await expect(shown('14, Bob’s')).toBeVisible()

    await page.getByRole('button', { name: 'Revoke this link' }).click()
    await says('This link has been revoked.')
    await expect(code).toBeHidden()
    await sell(page, 15)
    await expect(shown('15, free')).toBeVisible()
    await phone.setViewportSize({ width: 1280, height: 720 })
    await phone.screenshot({ path: info.outputPath('revoked-wide.png'), fullPage: true })
    await phone.reload()
    await says('This link has been revoked.')

    // A reload must not bring the link back.
    await page.reload()
    await page.getByRole('button', { name: 'Make a new link' }).click()
    await expect(code).toBeVisible()
    expect(await address()).not.toBe(first)
    await phone.goto(await address())
    await expect(shown('15, Bob’s')).toBeVisible()
    await page.setViewportSize({ width: 400, height: 740 })
    await page.screenshot({ path: info.outputPath('owner-narrow.png'), fullPage: true })
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(400)

    await phone.goto(`${site.url}spectator.html`)
    await says('This address has no link for spectators.')
  } finally {
    await phone.close()
    await site.stop()
  }
})

test('the first tills of two browsers are different buyers', async ({ page, browser }, info) => {
  const site = await startSite(true, info.outputPath('witness'))
  const other = await browser.newPage()
  try {
    await page.goto(`${site.url}witness.html`)
    await sell(page, 12)
    await other.goto(page.url())
    await sell(other, 13)
    await other.locator('.seat[data-seat="12"][data-state="sold"]').click()
    await expect(other.getByTestId('message')).toHaveText(/^Seat 12: taken by Ada/)
    await expect(seat(page, '12, yours')).toBeVisible()
  } finally {
    await other.close()
    await site.stop()
  }
})

test('a till does not drop a waiting request in silence', async ({ page }, info) => {
  const site = await startSite(true, info.outputPath('witness'))
  try {
    await page.goto(`${site.url}witness.html`)
    await sell(page, 12)
    await page.getByTestId('close').click()
    await page.getByTestId('open-till').click()
    await sell(page, 13)
    await expect(page.getByTestId('undecided')).toBeEmpty()
    await page.getByTestId('unplug').click()
    for (const number of [14, 15]) {
      await seat(page, `${number}, free`).click()
      await expect(seat(page, `${number}, (asked|kept)`)).toBeVisible()
    }

    const asked = page.waitForEvent('dialog')
    await page.close({ runBeforeUnload: true })
    await (await asked).dismiss()

    await page.getByTestId('close').click()
    await expect(page.getByTestId('undecided')).toHaveText(
      /^Bob \d+’s till closed without an answer for seats 14 and 15/,
    )
    await page.screenshot({ path: info.outputPath('undecided.png'), fullPage: true })
  } finally {
    await site.stop()
  }
})

test('on a narrow screen, the buttons of a till stay in one line', async ({ page }, info) => {
  const site = await startSite(true, info.outputPath('witness'))
  try {
    await page.setViewportSize({ width: 360, height: 740 })
    await page.goto(`${site.url}witness.html`)
    await expect(page.getByTestId('leads')).toBeVisible()
    const [plug, close] = await Promise.all(['unplug', 'close'].map(name => page.getByTestId(name).boundingBox()))
    expect(close!.y).toBeLessThan(plug!.y + plug!.height / 2)
    await page.screenshot({ path: info.outputPath('head.png') })
  } finally {
    await site.stop()
  }
})

test('a till that is opened while the server is down names the download, and recovers', async ({ page }, info) => {
  let site = await startSite(true, info.outputPath('witness'))
  try {
    await page.goto(`${site.url}witness.html`)
    await sell(page, 12)
    await page.getByTestId('close-all').click()
    await site.stop()
    await page.getByTestId('open-till').click()
    await expect(page.getByTestId('message')).toContainText('the download of its script has failed, or the browser')
    await page.screenshot({ path: info.outputPath('down.png'), fullPage: true })
    site = await startSite(true, info.outputPath('witness'), Number(new URL(site.url).port))
    await sell(page, 13)
    await expect(seat(page, '12, Ada’s')).toBeVisible()
  } finally {
    await site.stop()
  }
})

for (const [signaling, text] of [
  [true, 'This server has no witness'],
  [false, 'The witness cannot be reached'],
] as const)
  test(`the page says what is missing: ${text}`, async ({ page }) => {
    const site = await startSite(signaling)
    try {
      await page.goto(`${site.url}witness.html`)
      await expect(page.getByTestId('stored')).toContainText(text)
      await expect(page.getByTestId('close-all')).toBeDisabled()
    } finally {
      await site.stop()
    }
  })
