/** The service worker of `harmonydb/vite`, over deploys and on web hosts that misbehave. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { dirname, extname, join } from 'node:path'
import { expect, type Page, test } from '@playwright/test'
import { type BuildOptions, build, type Rollup } from 'vite'
import { serviceWorkerPlugin } from '../../../integrations/vite/service-worker.ts'
import { listen } from '../../../platform/node/listener.ts'

async function release(version: string, options: BuildOptions = {}): Promise<string> {
  const root = test.info().outputPath(version)
  const files = {
    'index.html': '<body><script type="module" src="/main.js"></script></body>',
    'main.js': `document.title = '${version}'; globalThis.later = () => import('./later.js').then(it => it.default)
      globalThis.library = () => import('./library.js').then(it => it.default)
      globalThis.start = () => new Worker(new URL('./worker.js', import.meta.url))`,
    'worker.js': 'postMessage(crossOriginIsolated)',
    'library.js': `export default 'in each release'`,
    'later.js': `export default '${version}'`,
    'public/assets/menu-weekdays.txt': version,
    'public/host.json': '{}',
  }
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), text)
  }
  await build({ root, configFile: false, logLevel: 'silent', plugins: [serviceWorkerPlugin()], build: options })
  return join(root, 'dist')
}

const types: Record<string, string> = { '.html': 'text/html', '.js': 'text/javascript' }

/** A web host that answers unknown paths with the page. */
async function webHost(folder: string) {
  const site = { folder, hidden: /^$/, late: /^$/, headers: {} }
  const server = http.createServer(({ url = '' }, response) => {
    if (site.hidden.test(url)) return void response.writeHead(404).end()
    const file = url !== '/' && !site.late.test(url) && existsSync(site.folder + url) ? url : '/index.html'
    const type = types[extname(file)] ?? 'text/plain'
    response.writeHead(200, { ...site.headers, 'content-type': type, 'cache-control': 'no-store' })
    response.end(readFileSync(site.folder + file))
  })
  const { local, close } = await listen(server.unref(), '127.0.0.1', 0, 'port')
  return Object.assign(site, { url: `http://${local}/`, close })
}

async function visit(page: Page, url: string): Promise<void> {
  await page.goto(url)
  await expect.poll(() => page.evaluate('navigator.serviceWorker.controller?.state')).toBe('activated')
}

/** Returns the state in which the installation of the deployed worker ends. */
const update = (page: Page) =>
  page.evaluate(async () => {
    const registration = await navigator.serviceWorker.ready
    await registration.update()
    const worker = registration.installing ?? registration.waiting ?? registration.active!
    while (worker.state !== 'activated' && worker.state !== 'redundant')
      await new Promise(resolve => worker.addEventListener('statechange', resolve))
    return worker.state
  })

async function versionsAfterReload(page: Page) {
  await page.reload()
  return page.evaluate(
    `Promise.all([document.title, later(), fetch('/assets/menu-weekdays.txt').then(it => it.text())])`,
  )
}

const plainNames = {
  rollupOptions: { output: { entryFileNames: 'assets/[name].js', chunkFileNames: 'assets/[name].js' } },
}

for (const [names, options] of Object.entries({ hashed: {}, plain: plainNames }))
  test(`a deploy with ${names} names replaces every file, online and offline`, async ({ page }) => {
    const site = await webHost(await release('one', options))
    await visit(page, site.url)
    site.folder = await release('two', options)
    expect(await update(page)).toBe('activated')
    if (names === 'hashed') expect(await page.evaluate('later()')).toBe('one')
    expect(await versionsAfterReload(page)).toEqual(['two', 'two', 'two'])
    site.close()
    expect(await versionsAfterReload(page)).toEqual(['two', 'two', 'two'])
  })

test('an update takes unchanged scripts from the former build', async ({ page }) => {
  const site = await webHost(await release('one'))
  await visit(page, site.url)
  Object.assign(site, { folder: await release('two'), hidden: /library/ })
  expect(await update(page)).toBe('activated')
  site.folder = await release('three')
  expect(await update(page)).toBe('activated')
  site.close()
  expect(await versionsAfterReload(page)).toEqual(['three', 'three', 'three'])
  expect(await page.evaluate('library()')).toBe('in each release')
})

test('an update downloads a script that has changed under its hashed name', async ({ page }) => {
  const site = await webHost(await release('one'))
  await visit(page, site.url)
  const generateBundle: Rollup.Plugin['generateBundle'] = (_, bundle) => {
    for (const one of Object.values(bundle)) if (one.type === 'chunk') one.code = one.code.replace('in each', 'of one')
  }
  site.folder = await release('two', { rollupOptions: { plugins: [{ name: 'late change', generateBundle }] } })
  expect(await update(page)).toBe('activated')
  await page.reload()
  expect(await page.evaluate('library()')).toBe('of one release')
})

test('an unchanged worker gets the headers of the next release', async ({ page }) => {
  const site = await webHost(await release('one'))
  await visit(page, site.url)
  site.folder = await release('two')
  site.headers = { 'cross-origin-opener-policy': 'same-origin', 'cross-origin-embedder-policy': 'require-corp' }
  expect(await update(page)).toBe('activated')
  await page.reload()
  const answer = 'new Promise(end => Object.assign(start(), { onmessage: end, onerror: end })).then(it => it.data)'
  expect(await page.evaluate(answer)).toBe(true)
})

test('a public file that the web host keeps to itself does not stop the installation', async ({ page }) => {
  const site = await webHost(await release('one'))
  site.hidden = /host\.json/
  await visit(page, site.url)
  site.close()
  expect(await versionsAfterReload(page)).toEqual(['one', 'one', 'one'])
})

test('a fallback page is not stored as a script, and the next attempt gets the script', async ({ page }) => {
  const site = await webHost(await release('one'))
  await visit(page, site.url)
  Object.assign(site, { folder: await release('two'), late: /later/ })
  expect(await update(page)).toBe('redundant')
  site.late = /^$/
  expect(await update(page)).toBe('activated')
  site.close()
  expect(await versionsAfterReload(page)).toEqual(['two', 'two', 'two'])
})

test('a stored file answers requests for a range', async ({ page }) => {
  const site = await webHost(await release('0123456789'))
  await visit(page, site.url)
  site.close()
  const part = (url: string, headers: Record<string, string>) =>
    page.evaluate(
      async ({ url, headers }) => {
        const response = await fetch(url, { headers })
        return [response.status, response.headers.get('content-range'), await response.text()]
      },
      { url, headers },
    )
  const [menu, whole] = ['/assets/menu-weekdays.txt', [200, null, '0123456789']]
  for (const [range, expected] of Object.entries({
    '2-4': [206, 'bytes 2-4/10', '234'],
    '8-': [206, 'bytes 8-9/10', '89'],
    '8-99': [206, 'bytes 8-9/10', '89'],
    '-3': [206, 'bytes 7-9/10', '789'],
    '10-': [416, 'bytes */10', ''],
    '0-1,4-5': whole,
  }))
    expect(await part(menu, { range: `bytes=${range}` })).toEqual(expected)
  expect(await part(menu, { range: 'bytes=2-4', 'if-range': '"another"' })).toEqual(whole)
  const hashed = await page.locator('script[type=module]').getAttribute('src')
  expect(await part(hashed!, { range: 'bytes=0-1' })).toEqual([206, expect.any(String), expect.stringMatching(/^..$/)])
})
