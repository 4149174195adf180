/**
 * A visible page takes a free holder's lock without the frame of `awake-locks.ts`. So it must not
 * stop other tabs from Chromium's back/forward cache, even if it is left during that request.
 */
import { expect, type Page, test } from '@playwright/test'
import { findChromium } from '../find-chromium.mjs'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

const call = callsTo<typeof import('../../other-browsers/tabs/shared-page.ts')>('../other-browsers/tabs/shared-page.ts')

test.use({ launchOptions: { executablePath: findChromium()!, ignoreDefaultArgs: ['--disable-back-forward-cache'] } })

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const isLeft = (page: Page) => page.waitForURL(/\?next$/)

for (const moment of ['before it is left', 'as it is left'] as const)
  test(`a page that asks for the lock ${moment} stops no tab`, async ({ context, page }) => {
    await page.goto(server.url)
    await page.evaluate(isLate => {
      const request = LockManager.prototype.request as (...given: unknown[]) => Promise<unknown>
      LockManager.prototype.request = function (this: LockManager, ...given: unknown[]) {
        if (given[0] !== 'harmonydb/notes/holder') return request.apply(this, given)
        localStorage.setItem('asked', JSON.stringify(given[1]))
        location.search = 'next'
        if (!isLate) return request.apply(this, given)
        return new Promise<unknown>(answer =>
          addEventListener('pagehide', () => answer(request.apply(this, given)), true),
        )
      } as LockManager['request']
    }, moment === 'as it is left')
    await call(page, 'startLater')
    await isLeft(page)
    const other = await context.newPage()
    await other.goto(server.url)
    expect(await other.evaluate(() => localStorage.getItem('asked'))).toBe('{"ifAvailable":true}')
    await call(other, 'start')
    expect(await call(other, 'tryPut')).toBe('done')
  })

test('a holder adds no frame, stops no tab from the cache, and goes on after it', async ({ context, page }) => {
  await page.goto(server.url)
  await call(page, 'start')
  await call(page, 'put', 'note', 'milk')
  expect(await page.evaluate(() => document.documentElement.childElementCount)).toBe(2)
  await page.evaluate(() => {
    // Playwright cannot call into a page that has come back from the cache.
    addEventListener('pageshow', async () => {
      const module = '../other-browsers/tabs/shared-page.ts'
      const { put, get } = await import(module)
      await put('answer', await get('note'))
    })
    location.search = 'next'
  })
  await isLeft(page)
  const other = await context.newPage()
  await other.goto(server.url)
  await call(other, 'start')
  await call(other, 'put', 'note', 'tea')
  await page.evaluate(() => void setTimeout(() => history.back()))
  await expect.poll(() => call(other, 'get', 'answer')).toBe('tea')
})
