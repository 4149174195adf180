/** Only a live result that needs a script waits for it. `alphabetical` came with 0.6. */
import { expect, type Page, test } from '@playwright/test'
import { z } from 'zod'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { temporaryFolder } from '../../node/cli-kit.ts'
import { Site } from '../../released/board-site.ts'
import { callsTo } from '../page-calls.ts'
import { type PageServer, startPageServer } from '../page-server.ts'

const call = callsTo<typeof import('./live-scripts-page.ts')>('./live/live-scripts-page.ts')

let server: PageServer
test.beforeAll(async () => {
  server = await startPageServer()
})
test.afterAll(() => server.stop())

const allSorted = (ids: string) => ({ switched: ids, list: ids, ofFunction: ids, withFallback: ids })

/** Holds all further requests. Returns the function that decides about them. */
async function holdRequests(page: Page): Promise<(verdict: 'continue' | 'abort') => void> {
  let decide = (_: 'continue' | 'abort'): void => {}
  let verdict = new Promise<'continue' | 'abort'>(resolve => (decide = resolve))
  await page.route('**/*', async route => route[await verdict]())
  return next => {
    decide(next)
    verdict = Promise.resolve(next)
  }
}

async function expectOthersToGoOn(page: Page, offline: boolean, host?: string): Promise<void> {
  await page.goto(server.url)
  await call(page, 'start', offline, host)
  if (offline) await call(page, 'draft', 'cy')
  const cy = offline ? ' cy' : ''
  const decide = await holdRequests(page)
  await call(page, 'sortAndAdd')
  if (offline) await call(page, 'draft', 'di')
  const later = offline ? ' cy di' : ''
  await expect
    .poll(() => call(page, 'shown'))
    .toEqual({ ...allSorted('loading'), plain: `Zoe ada bob${later}`, switched: `Zoe ada${cy}` })
  decide('continue')
  expect(await call(page, 'awaitedSwitched')).toBe(`ada bob${later} Zoe`)
  await expect.poll(() => call(page, 'shown')).toMatchObject(allSorted(`ada bob${later} Zoe`))
}

test('other results show commits while the script is on its way', ({ page }) => expectOthersToGoOn(page, false))

test('other results show drafts while the script is on its way', ({ page }) => expectOthersToGoOn(page, true))

test('so do those of a guest', async ({ page }) => {
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  const rules = defineRules({
    version: 1,
    strict: true,
    visitors: true,
    access: 'guest',
    collections: { people: collection({ schema: z.object({ id: z.string() }), key: 'id' }) },
    read: () => ({ people: true }),
    write: { people: { collection: 'people', allow: () => true } },
  })
  try {
    const listener = await site.listen()
    const host = await site.host({ createHost }, 'host', { rules }, listener)
    await host.rooms.create('r')
    await expectOthersToGoOn(page, true, listener.url)
  } finally {
    await page.close()
    await site.close()
    folder.remove()
  }
})

test('a function may await its reads in turn, or the first value of a result that lacks the script', async ({
  page,
}) => {
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  await page.goto(server.url)
  await call(page, 'start', true)
  await call(page, 'draft', 'al')
  const decide = await holdRequests(page)
  await call(page, 'sortIndirectly')
  await call(page, 'draft', 'di')
  await expect
    .poll(() => call(page, 'shown'))
    .toEqual({ plain: 'Zoe ada al cy di', inTurn: 'loading', ofReady: 'loading' })
  decide('continue')
  const ids = 'ada al cy di Zoe'
  await expect.poll(() => call(page, 'shown')).toMatchObject({ inTurn: ids, ofReady: ids })
  expect(errors).toEqual([])
})

test('a function that no longer needs the script stops waiting for it', async ({ page }) => {
  await page.goto(server.url)
  await call(page, 'start', false)
  await holdRequests(page)
  await call(page, 'sortAndAdd')
  expect(await call(page, 'switchBack')).toBe('Zoe ada')
})

test('the results that need a script fail while it cannot be loaded, and then recover', async ({ page }) => {
  await page.goto(server.url)
  await call(page, 'start', false)
  const decide = await holdRequests(page)
  decide('abort')
  await call(page, 'sortAndAdd')
  const plain = 'Zoe ada bob'
  await expect.poll(() => call(page, 'shown')).toEqual({ ...allSorted('TIMEOUT'), plain, withFallback: plain })
  decide('continue')
  await expect.poll(() => call(page, 'shown')).toEqual({ ...allSorted('ada bob Zoe'), plain })
})
