/** Vite apps that choose what their pages preload, and where each file is. */
import { expect, test } from '@playwright/test'
import { type App, pages, publish, stopSites, workerName } from '../vite-site.ts'

test.afterEach(stopSites)

const isWorker = (file: string): boolean => workerName.test(file)

const placed: Record<string, App> = {
  'all but the worker on a CDN': {
    config: cdn => ({ experimental: { renderBuiltUrl: file => (isWorker(file) ? undefined : cdn + file) } }),
    placeOf: file => (file.startsWith('assets/') && !isWorker(file) ? 'cdn' : 'site'),
  },
  'the worker at an address that the page computes': {
    config: cdn => ({
      experimental: {
        renderBuiltUrl: file => (isWorker(file) ? { runtime: `'${cdn}' + '${file}'` } : { relative: true }),
      },
    }),
    placeOf: file => (isWorker(file) ? 'cdn' : 'site'),
  },
}

for (const [title, app] of Object.entries(placed))
  test(`an app with ${title} asks for no missing file`, async ({ page }) => {
    const { url, missed } = await publish(app)
    for (const [at, name] of pages.entries()) {
      await page.goto(url + name)
      expect(await page.evaluate('visits()')).toBe(at + 1)
    }
    expect(missed).toEqual([])
  })

test('an app without preloads gets the database only when it opens it', async ({ page }) => {
  const config = () => ({ build: { modulePreload: { resolveDependencies: () => [] } } })
  const { url, htmlOf } = await publish({ config })
  for (const name of pages) expect(htmlOf(name)).not.toMatch(/modulepreload"|data-worker/)
  await page.goto(url + pages[0])
  expect(await page.evaluate('visits()')).toBe(1)
})
