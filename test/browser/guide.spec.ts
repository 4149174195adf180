/** The app that docs/tutorials/first-app.md builds, exactly as it stands there, in three tabs. */
import { expect, type Page, test } from '@playwright/test'
import { startSignalingServer } from '../../platform/node/entry.ts'
import { readExamples } from '../examples/markdown.ts'
import { serveApp } from './program-site.ts'

const linesMax = 60

const seat = (tab: Page, id: number) => tab.locator('button').nth(id - 1)

/** With one click after the other, the last tab may already know that the seat is taken. */
async function clickTogether(tabs: readonly Page[], id: number): Promise<void> {
  for (const tab of tabs) {
    await seat(tab, id).evaluate((button: HTMLButtonElement) => {
      new BroadcastChannel('click').onmessage = () => button.click()
    })
  }
  await tabs[0]!.evaluate(() => new BroadcastChannel('click').postMessage(undefined))
}

test('the guide builds a booking app that sells each seat once', async ({ browser, context }, info) => {
  test.slow()
  const [guide] = readExamples('ts guide')
  const { text } = guide!
  expect(text.split('\n').filter(line => line.trim() !== '').length).toBeLessThanOrEqual(linesMax)
  const signaling = await startSignalingServer({ port: 0, witness: { dir: info.outputPath('witness') } })
  const { url, stop } = await serveApp(text.replace('ws://localhost:8787', signaling.url))
  const elsewhere = await browser.newContext()
  const third = await browser.newContext()
  try {
    const tabs = await Promise.all([0, 1, 2].map(() => context.newPage()))
    await Promise.all(tabs.map(tab => tab.goto(url)))
    for (const tab of tabs) await expect(tab).toHaveTitle('done')
    await clickTogether(tabs, 7)
    // Two of the three read which visitor was first.
    const news = tabs.map(tab => tab.locator('p'))
    for (const one of news)
      await expect(one.locator('button')).toHaveText([/^seat 7 is taken by guest \d+: OK$/, /^seat 7/])
    const [holder] = /guest \d+/.exec((await news[0]!.textContent())!)!
    for (const tab of tabs) await expect(seat(tab, 7)).toHaveText(`7: ${holder}`)
    await news[0]!.locator('button').first().click()
    for (const one of news) await expect(one.locator('button')).toHaveCount(1)
    await tabs[0]!.close()
    await seat(tabs[1]!, 3).click()
    await expect(seat(tabs[2]!, 3)).toHaveText(/^3: guest/)
    await tabs[1]!.reload()
    await expect(seat(tabs[1]!, 7)).toHaveText(`7: ${holder}`)

    // Another device has booked by itself, and then opens the invitation.
    const phone = await elsewhere.newPage()
    await phone.goto(url)
    await seat(phone, 9).click()
    await expect(seat(phone, 9)).toHaveText(/^9: guest/)
    await tabs[2]!.getByRole('button', { name: 'Invite' }).click()
    await expect(tabs[2]!.locator('body')).toContainText('#hl1_')
    const [invitation] = /http:\S+#hl1_[\w-]+/.exec((await tabs[2]!.locator('body').textContent())!)!
    const invited = await elsewhere.newPage()
    await invited.goto(invitation)
    await expect(seat(tabs[1]!, 9)).toHaveText(/^9: guest/)
    for (const tab of [phone, invited]) await expect(seat(tab, 7)).toHaveText(`7: ${holder}`)
    await Promise.all([phone.close(), invited.close()])
    const later = await elsewhere.newPage()
    await later.goto(url)
    await seat(later, 11).click()
    await expect(seat(tabs[1]!, 11)).toHaveText(/^11: guest/)

    // A new device finds the seats while all others are off.
    await Promise.all([later, ...context.pages()].map(tab => tab.close()))
    const alone = await third.newPage()
    await alone.goto(invitation)
    await expect(seat(alone, 11)).toHaveText(/^11: guest/)
  } finally {
    await elsewhere.close()
    await third.close()
    await signaling.close()
    await Promise.all(context.pages().map(tab => tab.close()))
    stop()
  }
})
