/** With the plugin's service worker, an app opens without its servers, wherever its files are. */
import { expect, type Page, test } from '@playwright/test'
import { type App, pages, publish, stopSites, workerName } from '../vite-site.ts'

test.afterEach(stopSites)

const assetsOnCdn: App['placeOf'] = file => (file.startsWith('assets/') ? 'cdn' : 'site')

const apps: Record<string, App> = {
  'a path as its base': { config: () => ({}) },
  'a relative base and no preloads': { config: () => ({ base: './', build: { modulePreload: false } }) },
  'a CDN as its base': {
    config: base => ({ base }),
    placeOf: file => (/\.html$|^service-worker/.test(file) ? 'site' : 'cdn'),
  },
  'addresses on a CDN, with a query': {
    config: cdn => ({ experimental: { renderBuiltUrl: file => `${cdn}${file}?v=1` } }),
    placeOf: assetsOnCdn,
  },
  'relative addresses in scripts on a CDN': {
    config: cdn => ({
      experimental: { renderBuiltUrl: (file, { hostType }) => (hostType === 'html' ? cdn + file : { relative: true }) },
    }),
    placeOf: assetsOnCdn,
  },
  'addresses that its scripts compute': {
    config: cdn => ({
      experimental: {
        renderBuiltUrl: (file, { hostType }) =>
          hostType === 'js' ? { runtime: `'${cdn}' + '${file}'` } : { relative: true },
      },
    }),
    placeOf: () => 'both',
  },
}

const untilActivated = (page: Page) =>
  expect.poll(() => page.evaluate('navigator.serviceWorker.controller?.state')).toBe('activated')

async function storedWorkers(): Promise<string[]> {
  const found: string[] = []
  for (const name of await caches.keys()) {
    const cache = await caches.open(name)
    for (const request of await cache.keys())
      if ((await (await cache.match(request))!.blob()).size > 400_000) found.push(request.url)
  }
  return found
}

for (const [title, app] of Object.entries(apps))
  test(`an app with ${title} stores one worker, and opens offline`, async ({ page, context }) => {
    const { url, missed } = await publish(app, { serviceWorker: true })
    await page.goto(url + pages[1])
    await untilActivated(page)
    expect(await page.evaluate(storedWorkers)).toEqual([
      expect.stringMatching(workerName),
      expect.stringMatching(workerName),
    ])
    expect(missed).toEqual([])
    stopSites()
    await context.setOffline(true)
    for (const [at, name] of pages.entries()) {
      await page.goto(url + name)
      expect(await page.evaluate('visits()')).toBe(at + 1)
      await expect(page.locator('body')).toHaveCSS('margin', '7px')
    }
  })

test('a file that cannot be fetched from its CDN is stored from the site', async ({ page }) => {
  const app: App = {
    config: cdn => ({ experimental: { renderBuiltUrl: file => (/\.css$/.test(file) ? cdn + file : undefined) } }),
  }
  const { url, missed } = await publish(app, { serviceWorker: true })
  await page.goto(url + pages[0])
  await untilActivated(page)
  expect(missed).toContainEqual(expect.stringMatching(/^cdn .*\.css$/))
  stopSites()
  await page.reload()
  await expect(page.locator('body')).toHaveCSS('margin', '7px')
})
