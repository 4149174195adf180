/** `useField` with the keyboard and the input method of Chromium, over a database that is alone. */
import { expect, type Page, test } from '@playwright/test'
import type * as FieldsPage from '../../other-browsers/integrations/fields-page.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

const call = callsTo<typeof FieldsPage>('../other-browsers/integrations/fields-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const sees = (page: Page, wanted: Record<string, unknown>) =>
  expect.poll(() => call(page, 'seen')).toMatchObject(wanted)
const stores = (page: Page, id: string, name: string) => expect.poll(() => call(page, 'stored', id)).toBe(name)

/** The input shows "Town", and has its caret at the start. */
async function showTown(page: Page, library: string, way: FieldsPage.Way): Promise<void> {
  await page.goto(server.url)
  await call(page, 'start')
  await call(page, 'put', 'town', 'Town')
  await call(page, 'mount', library, way)
  await call(page, 'show', 'town')
  await expect(page.locator('input')).toHaveValue('Town')
  await page.press('input', 'Home')
}

for (const library of ['React 19', 'Vue']) {
  for (const way of ['a draft', 'a draft, read by a join', 'a mutator'] as const) {
    test(`${library} keeps the caret and the spaces over ${way}`, async ({ page }) => {
      await showTown(page, library, way)
      for (const key of 'Old ') {
        await page.keyboard.type(key)
        await sees(page, { drafts: 0 })
      }
      await page.keyboard.press('End')
      await page.keyboard.type(' of Bern', { delay: 60 })
      await page.keyboard.type(' in Switzerland ')
      await stores(page, 'town', 'Old Town of Bern in Switzerland')
      await sees(page, { text: 'Old Town of Bern in Switzerland |', drafts: 0 })
      await page.locator('input').blur()
      await expect(page.locator('input')).toHaveValue('Old Town of Bern in Switzerland')
    })
  }

  test(`${library} lets no edit interrupt a composition`, async ({ page }) => {
    await showTown(page, library, 'a draft')
    const session = await page.context().newCDPSession(page)
    const compose = (text: string) =>
      session.send('Input.imeSetComposition', { text, selectionStart: text.length, selectionEnd: text.length })
    await compose('に')
    await stores(page, 'town', 'にTown')
    await call(page, 'put', 'town', 'Village')
    // Without the composition, the edit would show after a second.
    await page.waitForTimeout(1500)
    await compose('にほん')
    await session.send('Input.insertText', { text: '日本' })
    await stores(page, 'town', '日本Town')
    await sees(page, { text: '日本|Town' })
    await call(page, 'put', 'town', 'In 日本Town')
    await sees(page, { text: 'In 日本|Town' })
  })

  test(`${library} takes no text to another document, and asks before a page loses some`, async ({ page }) => {
    await showTown(page, library, 'a draft')
    await call(page, 'put', 'lake', 'Lake')
    await page.fill('input', ' ')
    await sees(page, { text: ' |', error: 'VALIDATION', lost: [] })
    const asked = page.waitForEvent('dialog')
    await page.close({ runBeforeUnload: true })
    await (await asked).dismiss()

    await call(page, 'show', 'lake')
    await expect(page.locator('input')).toHaveValue('Lake')
    await sees(page, { error: '', lost: [' '] })
    await call(page, 'select', 1)
    await call(page, 'put', 'lake', 'A Lake')
    await sees(page, { text: 'A L|ake' })
    await page.keyboard.type('l')
    await stores(page, 'lake', 'A Llake')
    await stores(page, 'town', 'Town')
  })
}
