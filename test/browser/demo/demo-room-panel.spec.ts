/** The demo's cluster page on a phone, on a busy machine, and across a cut. */
import { expect, test } from '@playwright/test'
import { type DemoSite, DemoTab, startSite } from './demo-kit.ts'

test.use({
  launchOptions: async ({ launchOptions }, use) => {
    await use({
      ...launchOptions,
      args: [...(launchOptions.args ?? []), '--host-resolver-rules=MAP phone.test 127.0.0.1'],
    })
  },
})

let site: DemoSite
test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

test('a phone on plain HTTP joins with its data in memory', async ({ browser, context }) => {
  const address = `${site.url}cluster.html?room=phone`
  const laptop = await DemoTab.open(context, address)
  await laptop.settled(1)
  const device = await browser.newContext({ viewport: { width: 390, height: 844 } })
  const phone = await DemoTab.open(device, address.replace('127.0.0.1', 'phone.test'))
  await phone.settled(2)
  await expect(phone.part('storage-line')).toContainText('memory only')
  await expect(phone.part('indexeddb')).toBeDisabled()
  await phone.put('from', '"the phone"')
  await expect(laptop.row('["from"]')).toContainText('the phone')
  await phone.screenshot('demo-plain-http.png')
  await device.close()
})

test('the members follow the status without a timer, while the browser lists no locks', async ({ context }) => {
  const address = `${site.url}cluster.html?room=busy`
  const tabs = [await DemoTab.open(context, address), await DemoTab.open(context, address)] as const
  for (const tab of tabs) await tab.settled(2)
  await tabs[0].page.evaluate(() => {
    navigator.locks.query = () => new Promise(() => {})
    // Every read now seems to take seconds, and a pause after it never ends.
    const [now, later] = [performance.now.bind(performance), setTimeout]
    let skippedMs = 0
    performance.now = () => now() + skippedMs++ * 2000
    Object.assign(window, { setTimeout: (run: () => void, ms = 0) => (ms < 150 ? later(run, ms) : -1) })
  })
  for (const state of ['unreachable', 'connected', 'unreachable']) {
    await tabs[0].part('cut').dispatchEvent('click')
    await expect(tabs[0].page.locator(`[data-testid="member"][data-state="${state}"]`)).toHaveCount(1)
  }
})

test('two tabs that are cut off show no link, until both are back', async ({ context }) => {
  const address = `${site.url}cluster.html?room=cut`
  const tabs = [await DemoTab.open(context, address), await DemoTab.open(context, address)] as const
  for (const tab of tabs) await tab.settled(2)
  for (const tab of tabs) await tab.click('cut')
  for (const tab of tabs) {
    await expect(tab.part('mesh')).toHaveAttribute('aria-label', /linked to 0 of 1/)
    await expect(tab.part('links-line')).toHaveText('In use: no links.')
  }
  await tabs[1].screenshot('demo-both-cut.png')
  for (const tab of tabs) await tab.click('heal')
  for (const tab of tabs) await expect(tab.part('mesh')).toHaveAttribute('aria-label', /linked to 1 of 1/)
})
