/** Profiles in which the real code of 0.3 has left a store in OPFS and another in IndexedDB. */
import { expect, type Page, test } from '@playwright/test'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'

const call = callsTo<typeof import('../tabs/slots-page.ts')>('./tabs/slots-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await serveReleasedTab('0.3')
})
test.afterAll(() => server.stop())

/** 0.3 opens the database in each of these ways, and writes the way as the note. */
async function write(page: Page, ...ways: ('indexeddb' | 'opfs' | 'outage')[]): Promise<void> {
  await page.goto(server.url)
  await page.evaluate(async ways => {
    const { openDatabase } = await import(`${location.origin}/released/index.js`)
    for (const way of ways) {
      if (way === 'outage') navigator.storage.getDirectory = () => Promise.reject(new DOMException('', 'UnknownError'))
      const db = await openDatabase({ name: 'shop', ...(way === 'outage' ? { worker: false } : { storage: way }) })
      await db.put('note', way)
      await db.close()
    }
  }, ways)
  await page.reload()
}

const listedSlots = (page: Page): Promise<number[]> =>
  page.evaluate(async () => {
    const { listDatabases } = await import(`${location.origin}/released/index.js`)
    return (await listDatabases()).map(({ slot = 0 }) => slot)
  })

test('the writes of an outage get a slot of their own', async ({ page }) => {
  await write(page, 'opfs', 'outage')
  await call(page, 'start', 'shared')
  expect(await call(page, 'get', 'note')).toBe('opfs')
  await expect.poll(() => call(page, 'otherData')).toEqual([1])
  await call(page, 'start', 'separate')
  expect(await call(page, 'get', 'note')).toBe('outage')
})

test('the source of a move is deleted', async ({ page }) => {
  await write(page, 'indexeddb', 'opfs')
  await call(page, 'start', 'shared')
  expect([await call(page, 'get', 'note'), await listedSlots(page)]).toEqual(['opfs', [0]])
  expect(await page.evaluate(() => indexedDB.databases())).not.toContainEqual({ name: 'harmonydb/shop/0', version: 1 })
})

test('both stores stay if the source of a move was written during an outage', async ({ page }) => {
  await write(page, 'indexeddb', 'opfs', 'outage', 'outage')
  await call(page, 'start', 'shared')
  expect([await call(page, 'get', 'note'), await listedSlots(page)]).toEqual(['outage', [0, 256]])
})
