/**
 * `peek` on a page: reads the memory shared with the worker if the page is cross-origin isolated,
 * and returns `undefined` otherwise.
 */
import { expect, test } from '@playwright/test'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

let isolated: PageServer
let plain: PageServer

test.beforeAll(async () => {
  isolated = await startPageServer({ isolated: true })
  plain = await startPageServer()
})
test.afterAll(() => Promise.all([isolated.stop(), plain.stop()]))

type Here = typeof import('../open-page.ts')

const call = callsTo<Here>('./open-page.ts')

const puts = process.env.DEEP === '1' ? 5000 : 100

for (const storage of ['memory', 'indexeddb', 'opfs'] as const) {
  test(`answers at once while the worker writes (${storage})`, async ({ page }) => {
    if (process.env.DEEP === '1') test.setTimeout(600_000)
    await page.goto(isolated.url)
    expect(await page.evaluate(() => crossOriginIsolated)).toBe(true)
    await call(page, 'start', { name: 'peek', storage })
    expect(await call(page, 'peek', 'nothing')).toBeNull()
    const found = (await call(page, 'peekWhileWriting', puts)) as Awaited<ReturnType<Here['peekWhileWriting']>>
    if (process.env.VERBOSE !== undefined) console.log(storage, JSON.stringify(found))
    expect(found.wrong).toEqual([])
    await call(page, 'close')
    await expect(call(page, 'peek', 'counter')).rejects.toThrow(/closed/)
  })
}

test('returns undefined for keys that the worker does not have in memory', async ({ page }) => {
  await page.goto(isolated.url)
  await call(page, 'start', { name: 'much', storage: 'indexeddb', cacheBytes: 1024 * 1024 })
  const found = (await call(page, 'peekAtMuch', 4000)) as Awaited<ReturnType<Here['peekAtMuch']>>
  expect(found.wrong).toBe(0)
  expect(found.right).toBeGreaterThan(100)
  expect(found.undefineds).toBeGreaterThan(500)
})

test('returns undefined without shared memory, and reads directly from a core on the page', async ({ page }) => {
  await page.goto(plain.url)
  expect(await page.evaluate(() => crossOriginIsolated)).toBe(false)
  await call(page, 'start', { name: 'apart', storage: 'memory' })
  await call(page, 'put', 'lamp', 3)
  expect(await call(page, 'peek', 'lamp')).toBeUndefined()
  await call(page, 'start', { name: 'here', storage: 'memory' }, 'page')
  await call(page, 'put', 'lamp', 4, 1)
  expect(await call(page, 'peek', 'lamp', 1)).toMatchObject({ key: ['lamp'], value: 4 })
})
