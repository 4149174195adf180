/** The service worker stores the database's worker so that Chromium keeps its compiled code. */
import { readFileSync, writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { expect, type Page, test } from '@playwright/test'
import type { Plugin } from 'vite'
import { type App, pages, publish, stopSites, workerName } from '../vite-site.ts'

test.afterEach(stopSites)

async function visit(page: Page, app: Partial<App> = {}): Promise<void> {
  const { url } = await publish({ config: () => ({}), ...app }, { serviceWorker: true })
  await page.goto(url + pages[0])
  await expect.poll(() => page.evaluate('navigator.serviceWorker.controller?.state')).toBe('activated')
}

/** Deploys the same files as another build. Returns the state in which its installation ends. */
async function update(page: Page): Promise<string> {
  const registration = await page.evaluateHandle(() => navigator.serviceWorker.ready)
  // The browser looks for updates by itself, too, so the listener comes first.
  const found = await registration.evaluateHandle(registration => {
    const workers: ServiceWorker[] = []
    registration.onupdatefound = () => workers.push(registration.installing!)
    return workers
  })
  const script = test.info().outputPath('app/dist/service-worker.js')
  writeFileSync(script, readFileSync(script, 'utf8').replace('"id":"', '$&0'))
  return registration.evaluate(async (registration, found) => {
    while (found.length === 0) await registration.update()
    const worker = found[0]!
    while (worker.state !== 'activated' && worker.state !== 'redundant')
      await new Promise(resolve => worker.addEventListener('statechange', resolve))
    return worker.state
  }, found)
}

interface TraceEvent {
  readonly args?: { readonly data?: { url?: string; consumedCacheSize?: number; cacheRejected?: boolean } }
}

/** Reloads and opens. Returns how many bytes of each file's compiled code came from the cache. */
async function cachedCodeBytes(page: Page) {
  const browser = page.context().browser()!
  await browser.startTracing(page, { categories: ['v8'] })
  await page.reload()
  await page.evaluate('visits()')
  const events: TraceEvent[] = JSON.parse(`${await browser.stopTracing()}`).traceEvents
  const cached = events.flatMap(({ args }) => args?.data ?? []).filter(({ cacheRejected }) => !cacheRejected)
  const bytesOf = (part: string): number => {
    const ofFile = cached.filter(({ url }) => workerName.exec(`${url}`)?.[2] === part)
    return Math.max(0, ...ofFile.map(one => one.consumedCacheSize ?? 0))
  }
  return { store: bytesOf('store'), rooms: bytesOf('rooms') }
}

/** Chromium stores compiled code only for a script that it has seen before. */
async function untilCached(page: Page, storeBytesMin = 100_000): Promise<void> {
  let bytes = { store: 0, rooms: 0 }
  for (let reloads = 0; reloads < 6 && !(bytes.store && bytes.rooms); reloads++) bytes = await cachedCodeBytes(page)
  expect(bytes.store).toBeGreaterThan(storeBytesMin)
  expect(bytes.rooms).toBeGreaterThan(100_000)
}

test('reloads take the compiled worker from the cache, also offline after an update', async ({ page }) => {
  // Only with the compile hint does the cache have every function of the store.
  const allFunctionsBytes = 1_000_000
  await visit(page)
  await untilCached(page, allFunctionsBytes)
  expect(await update(page)).toBe('activated')
  stopSites()
  await untilCached(page, allFunctionsBytes)
})

test('a worker from a CDN, which another plugin has rewritten, is cached too', async ({ page }) => {
  const banner: Plugin = {
    name: 'banner',
    generateBundle(_, bundle) {
      for (const one of Object.values(bundle))
        if (one.type === 'asset' && workerName.test(one.fileName)) one.source = `/* ™ */${Buffer.from(one.source)}`
    },
  }
  await visit(page, { config: base => ({ base, plugins: [banner] }), placeOf: () => 'both' })
  await untilCached(page)
})

const badAnswers: Record<string, (response: ServerResponse) => void> = {
  'breaks off': response =>
    response.writeHead(200, { 'content-type': 'text/javascript' }).write(' '.repeat(5000), () => response.destroy()),
  'is a fallback page': response => response.writeHead(200, { 'content-type': 'text/html' }).end('<body>'),
  'is missing': response => response.writeHead(404).end(),
}

test('a bad download of either file of the worker fails an update, and changes no cache', async ({ page }) => {
  let answer: (typeof badAnswers)[string] | undefined
  let part: string | undefined
  await visit(page, { intercept: (url, response) => workerName.exec(url)?.[2] === part && answer?.(response) })
  const before = await page.evaluate('caches.keys()')
  for (part of ['store', 'rooms'])
    for (const [fault, bad] of Object.entries(badAnswers)) {
      answer = bad
      expect([await update(page), await page.evaluate('caches.keys()')], fault).toEqual(['redundant', before])
    }
  stopSites()
  await page.reload()
  expect(await page.evaluate('visits()')).toBe(1)
})

const detours: Record<string, Partial<App>> = {
  'through a redirect': {
    intercept: (url, response) => workerName.test(url) && response.writeHead(302, { location: `${url}?moved` }).end(),
  },
  'from the site in place of its CDN': {
    config: base => ({ base }),
    placeOf: file => (workerName.test(file) ? 'site' : 'both'),
  },
}

// A Content Security Policy would check the other address, too.
for (const [detour, app] of Object.entries(detours))
  test(`a worker that came ${detour} has the address that the page asks for`, async ({ page }) => {
    await visit(page, app)
    stopSites()
    await page.reload()
    for (const name of ['data-worker', 'data-rooms']) {
      const address = new URL((await page.locator(`[${name}]`).getAttribute(name))!, page.url()).href
      const answer = await page.evaluate(url => fetch(url).then(one => [one.url, one.redirected]), address)
      expect(answer).toEqual([address, false])
    }
    expect(await page.evaluate('visits()')).toBe(1)
  })
