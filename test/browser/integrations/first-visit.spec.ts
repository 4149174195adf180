/** On a first visit, the service worker leaves the line to the page. */
import { expect, test } from '@playwright/test'
import { holderLockName } from '../../../platform/browser/tabs/names.ts'
import { pages, publish, stopSites } from '../vite-site.ts'

test.afterEach(stopSites)

const state = 'navigator.serviceWorker.controller?.state'

test('the service worker is installed only after a slow opening', async ({ page }) => {
  const asked: string[] = []
  const intercept = (url: string) => void asked.push(url)
  const { url } = await publish({ config: () => ({}), intercept }, { serviceWorker: true })
  await page.goto(url + pages[0])
  // The opening waits for a holder that never answers, until this lock is released.
  await page.evaluate(name => {
    const promise = new Promise(release => Object.assign(globalThis, { release }))
    return new Promise<void>(held => navigator.locks.request(name, () => Promise.all([held(), promise])))
  }, holderLockName('app'))
  const visiting = page.evaluate('visits()')
  // Longer than an idle page waits.
  await page.waitForTimeout(4000)
  expect(await page.evaluate('navigator.serviceWorker.getRegistration()')).toBeUndefined()
  expect(asked).not.toContain('/app/service-worker.js')

  await page.evaluate('release()')
  expect(await visiting).toBe(1)
  await expect.poll(() => page.evaluate(state)).toBe('activated')
})

test('a page that opens no database installs it once it is idle', async ({ page }) => {
  const { url } = await publish({ config: () => ({}) }, { serviceWorker: true })
  await page.goto(url + pages[0])
  await expect.poll(() => page.evaluate(state)).toBe('activated')
  expect(await page.evaluate(`performance.getEntriesByName('harmonydb opening')`)).toEqual([])
})
