/** SHARE4, with the real code of a release that this build no longer works beside. */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'

const call = callsTo<typeof import('./too-old-page.ts')>('./releases/too-old-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await serveReleasedTab('0.10')
})
test.afterAll(() => server.stop())

async function start(context: BrowserContext, build: 'released' | 'current'): Promise<Page> {
  const page = await context.newPage()
  await page.goto(server.url)
  await call(page, 'start', build)
  return page
}

async function expectDismissed(old: Page): Promise<void> {
  const told = { side: 'self', message: expect.stringContaining('reload this page') }
  await expect.poll(() => call(old, 'outdated')).toMatchObject([told])
  expect(await call(old, 'put', 'late', 1)).toBe('VERSION_MISMATCH')
}

test('a holder of 0.10 and its client close, and a tab of this build takes over with their data', async ({
  context,
}) => {
  const olds = [await start(context, 'released'), await start(context, 'released')]
  await call(olds[1]!, 'put', 'key', 'of 0.10')
  const fresh = await start(context, 'current')
  for (const old of olds) await expectDismissed(old)
  expect(await call(fresh, 'outdated')).toMatchObject([{ side: 'other', message: expect.stringContaining('reload') }])
  expect([await call(fresh, 'get', 'key'), await call(fresh, 'get', 'late')]).toEqual(['of 0.10', undefined])
})

test('a holder of 0.10 whose page is busy is reported once', async ({ context }) => {
  const old = await start(context, 'released')
  const fresh = await context.newPage()
  await fresh.goto(server.url)
  await call(fresh, 'outdated')
  // The page of the old tab stands still in the dialog, while its worker goes on answering.
  void old.evaluate(() => alert())
  const dialog = await old.waitForEvent('dialog')
  const starting = call(fresh, 'start', 'current')
  await call(fresh, 'untilSought', 3)
  await dialog.dismiss()
  await starting
  await expectDismissed(old)
  expect(await call(fresh, 'outdated')).toHaveLength(1)
})

test('a tab of 0.10 does not open beside a holder of this build, which goes on', async ({ context }) => {
  const holder = await start(context, 'current')
  await call(holder, 'put', 'key', 1)
  await expect(start(context, 'released')).rejects.toThrow('reload this page')
  expect(await call(holder, 'put', 'key', 2)).toBeUndefined()
  expect(await call(await start(context, 'current'), 'get', 'key')).toBe(2)
})
