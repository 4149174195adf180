/** The demo's pages, opened by a link that has lost a part on its way. */
import { expect, test } from '@playwright/test'
import { publicSecret } from '../../../demo/page/settings.ts'
import { encodeLink } from '../../../src/kv/encoding/link.ts'
import { type DemoSite, startSite } from './demo-kit.ts'

let site: DemoSite

test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

for (const file of ['bank.html', 'witness.html', 'index.html'])
  test(`${file} says that its link is damaged, and shows no data`, async ({ page }) => {
    const link = encodeLink({ room: 'bank-12345678', secret: publicSecret, signaling: [site.signalUrl] })
    for (const damaged of [link.slice(0, -5), link.slice(2)]) {
      await page.goto('about:blank')
      await page.goto(`${site.url}${file}#${damaged}`)
      await expect(page.getByRole('main')).toHaveText(/^This link is damaged or incomplete.*without a link\.$/)
      expect(page.workers()).toEqual([])
    }
    await page.getByRole('link', { name: 'start without a link' }).click()
    await expect(page.getByTestId('source')).toContainText('harmonydb')

    // Pasted into the open page, a link changes only what is behind the `#`.
    await page.goto(`${site.url}${file}#${link.slice(0, -5)}`)
    await expect(page.getByRole('main')).toContainText('This link is damaged')
  })
