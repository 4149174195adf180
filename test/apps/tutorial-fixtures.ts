/** `test` for the tutorials. With `SCREENSHOTS=1`, their tests also replace their pictures. */
import { join } from 'node:path'
import { type BrowserContext, test as base, type Page } from '@playwright/test'
import { root } from '../manual/markdown.ts'
import { type Line, packInto, qualityOf } from './app.ts'
import { Tutorial } from './tutorial.ts'

interface ForTest {
  readonly tutorial: Tutorial
  /** All devices share it. */
  readonly line: Line
  /** An empty tab in a new profile. Its address `/` stays the same when the server restarts. */
  readonly newDevice: () => Promise<Page>
}

export const test = base.extend<ForTest, { readonly tarball: string }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  tarball: [({}, use, { project }) => use(packInto(join(project.outputDir, 'package'))), { scope: 'worker' }],
  tutorial: async ({ tarball }, use) => {
    const tutorial = new Tutorial(tarball)
    await use(tutorial)
    await tutorial.dispose()
  },
  line: async ({ tutorial }, use) => {
    const line = await qualityOf(tutorial)
    await use(line)
    line.stop()
  },
  newDevice: async ({ browser, line }, use) => {
    const contexts: BrowserContext[] = []
    await use(async () => {
      const context = await browser.newContext({ baseURL: line.url, viewport: { width: 416, height: 600 } })
      contexts.push(context)
      context.setDefaultTimeout(90_000)
      return context.newPage()
    })
    for (const context of contexts) await context.close()
  },
})

export async function screenshot(page: Page, name: string): Promise<void> {
  if (process.env.SCREENSHOTS !== '1') return
  await page.mouse.move(0, 0)
  const style = 'body { outline: 1px solid #ccc; outline-offset: -1px }'
  await page.locator('body').screenshot({ path: `${root}docs/tutorials/images/${name}.png`, style })
}
