/** The manual as `npm run docs` builds it. */
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, posix } from 'node:path'
import { expect, test } from '@playwright/test'
import express from 'express'
import { root } from '../../manual/markdown.ts'
import { npm } from '../../support/npm.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const all = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(match => match[1]!)

let server: Server | undefined
let site: string

// After a failure, the next test would build the site again.
test.describe.configure({ mode: 'serial' })

test.beforeAll(async () => {
  test.setTimeout(900_000)
  npm(['run', 'docs'], root)
  server = express()
    .use(express.static(join(root, 'site/dist')))
    .listen(0, '127.0.0.1')
  await once(server, 'listening')
  site = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
})

test.afterAll(() => {
  server?.closeAllConnections()
  server?.close()
})

test('the site has the path, the search and the linked code', async ({ page }) => {
  await page.goto(`${site}/docs/`, { waitUntil: 'networkidle' })
  await expect(page.locator('aside h2')).toHaveText(all(read('docs/README.md'), /^## (.*)/gm))
  await page.getByRole('button', { name: 'Search' }).click()
  await page.getByRole('searchbox').fill('latch coupling')
  await page.getByRole('link', { name: 'HarmonyDB > The engine' }).click()
  await page.getByRole('link', { name: 'latch-coupling.ts' }).click()
  await expect(page.locator('main h1')).toContainText('latch-coupling.ts')
  await expect(page.locator('main pre')).toContainText('export')
})

test('two clicks lead to a call and its example', async ({ page }) => {
  const examples = { openDatabase: "openDatabase('notes')", find: 'tasks.find({', 'db.draft': 'db.draft.tasks.update(' }
  for (const [name, hasText] of Object.entries(examples)) {
    await page.goto(site, { waitUntil: 'networkidle' })
    await page.getByRole('banner').getByRole('link', { name: 'API', exact: true }).click()
    await expect(page.locator('main h1')).toContainText('API reference')
    await page.locator('main').getByRole('link', { name, exact: true }).click()
    await expect(page.locator('main pre', { hasText })).toBeInViewport()
  }
})

test('the API reference has each import, and is searched', async ({ page }) => {
  await page.goto(`${site}/api/`, { waitUntil: 'networkidle' })
  const imports = Object.keys(JSON.parse(read('package.json')).exports)
    .filter(path => !['./worker', './package.json'].includes(path))
    .map(path => posix.join('harmonydb', path))
  expect((await page.locator('aside h2').allTextContents()).sort()).toEqual(imports.sort())
  await page.getByRole('button', { name: 'Search' }).click()
  await page.getByRole('searchbox').fill('takeOverBackup')
  await page.getByRole('link', { name: 'Host > Methods > takeOverBackup()', exact: true }).click()
  await expect(page).toHaveURL(/Host\.html#takeoverbackup$/)
})

test('links within the API reference lead to their headings', () => {
  const links = readdirSync(join(root, 'site/dist/api'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.html'))
    .flatMap(path =>
      all(read(`site/dist/api/${path}`), /href="(\.[^"]*#[^"]+)"/g).map(to => new URL(to, `${site}/api/${path}`)),
    )
  expect(links.length).toBeGreaterThan(100)
  const broken = links.filter(({ pathname, hash }) => !read(`site/dist${pathname}`).includes(`id="${hash.slice(1)}"`))
  expect(broken.map(String)).toEqual([])
})

test('on a phone, no table needs sideways scrolling, and a cell names its column', async ({ page }) => {
  await page.setViewportSize({ width: 400, height: 800 })
  await page.goto(`${site}/docs/rooms/rooms.html`, { waitUntil: 'networkidle' })
  const cell = page.locator('td', { hasText: '--secret-file' })
  expect(await cell.evaluate(one => getComputedStyle(one, '::before').content)).toContain('flag of serve:')

  // Loading each page would take minutes, so this one shows the tables of all.
  const tables = readdirSync(join(root, 'site/dist'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.html'))
    .flatMap(path => all(read(`site/dist/${path}`), /(<table.*?<\/table>)/gs))
  expect(tables.length).toBeGreaterThan(100)
  const tooWide = await page.locator('main .vp-doc').evaluate((text, html) => {
    text.innerHTML = html
    return Array.from(text.querySelectorAll('table'))
      .filter(table => table.scrollWidth > text.clientWidth)
      .map(table => table.querySelector('tr')?.textContent)
  }, tables.join(''))
  expect(tooWide).toEqual([])
})

test('llms.txt links to Markdown pages, and llms-full.txt has their text', async ({ request }) => {
  const get = async (path: string) => (await request.get(site + path, { failOnStatusCode: true })).text()
  const [index, full] = [await get('/llms.txt'), await get('/llms-full.txt')]
  expect(index).toMatch(/^# HarmonyDB\n\n> .+\n\n## /)
  const links = all(index, /^- \[.+?\]\((.+?)\)/gm)
  expect(links).toEqual(expect.arrayContaining(['/docs/tutorials/first-app.md', '/api/index.md']))
  for (const link of [...links, '/api/harmonydb/functions/openDatabase.md']) {
    const [title] = (await get(link)).split('\n')
    expect(title, link).toMatch(/^# /)
    expect(full.includes(`Source: ${link}\n\n${title}`), link).toBe(true)
  }
})
