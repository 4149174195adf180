/**
 * Imports under each quota from too small to large enough. The profile is on the disk, because only
 * there does Chromium grant quota to each file in powers of two.
 */
import { test as base, expect, type Page } from '@playwright/test'
import { contentsOf, type Shape } from '../../support/tagged-rows.ts'
import { callsTo } from '../page-calls.ts'
import { startPageServer } from '../page-server.ts'

const call = callsTo<typeof import('./import-space-page.ts')>('./storage/import-space-page.ts')

const mebibyte = 2 ** 20
const quotaMin = 7
const old: Shape = { rows: 20, valueBytes: 10_000, spaces: [] }
const plain: Shape = { rows: 500, valueBytes: 10_000, spaces: [] }
const withSpaces: Shape = { rows: 170, valueBytes: 10_000, spaces: ['a', 'b'] }

interface Site {
  readonly page: Page
  /** Chromium notices a reduced quota only after half a minute, so a test only raises it. */
  allow(mebibytes: number): Promise<unknown>
  usedMebibytes(): Promise<number>
}

const test = base.extend<{ site: Site }>({
  async site({ playwright, launchOptions }, use, info) {
    const profile = await playwright.chromium.launchPersistentContext(info.outputPath('profile'), launchOptions)
    const server = await startPageServer()
    const page = await profile.newPage()
    const tools = await profile.newCDPSession(page)
    const { origin } = new URL(server.url)
    const allow = (mebibytes: number) =>
      tools.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: mebibytes * mebibyte })
    const usedMebibytes = async () => (await tools.send('Storage.getUsageAndQuota', { origin })).usage / mebibyte
    await allow(quotaMin)
    await page.goto(server.url)
    await use({ page, allow, usedMebibytes })
    await profile.close()
    await server.stop()
  },
})

for (const [title, file, replace, storage] of [
  ['one commit, with replace', plain, true, 'opfs'],
  ['spaces, with replace', withSpaces, true, 'opfs'],
  ['spaces, as a stream', withSpaces, false, 'opfs'],
  ['one commit, with replace, in IndexedDB', plain, true, 'indexeddb'],
  ['spaces, with replace, in IndexedDB', withSpaces, true, 'indexeddb'],
  ['spaces, as a stream, in IndexedDB', withSpaces, false, 'indexeddb'],
] as const) {
  test(`IMPORT5 each quota ends with all old or all new data: ${title}`, async ({ site }) => {
    test.setTimeout(180_000)
    const { page, allow, usedMebibytes } = site
    await call(page, 'open', replace ? old : undefined, storage)
    await call(page, 'makeFile', file)
    const outcomes: unknown[] = []
    for (let quota = quotaMin; outcomes.at(-1) !== 'new' && quota < 100; quota = Math.ceil(quota * 1.25)) {
      await allow(quota)
      const usedBefore = await usedMebibytes()
      const outcome = await call(page, 'restore', replace)
      outcomes.push(outcome)
      // A file of known size is refused before it takes anything.
      if (outcome === 'old' && replace) expect(await usedMebibytes()).toBeLessThan(usedBefore + 1)
      const contents = outcome === 'new' ? contentsOf('new', file) : replace ? contentsOf('old', old) : {}
      expect(await call(page, 'use'), `${quota} MiB`).toEqual({ contents, pauses: 0 })
    }
    expect([outcomes[0], outcomes.at(-1)]).toEqual(['old', 'new'])
  })
}

for (const [phase, entries] of [
  ['staging', 100],
  ['commit', 3 * withSpaces.rows],
] as const) {
  test(`IMPORT5 a reload near the ${phase} leaves whole data, and no reserve`, async ({ site: { page, allow } }) => {
    await allow(40)
    await call(page, 'open', old)
    await call(page, 'makeFile', withSpaces)
    await call(page, 'restoreUpTo', entries)
    await page.reload()
    await call(page, 'open')
    // The parts and the data take up to 5.3 MB each, and their reserve 11.2 MB.
    expect(await call(page, 'pageFileBytes')).toBeLessThan(10_900_000)
    const whole = [contentsOf('old', old), contentsOf('new', withSpaces)]
    expect(whole.map(contents => ({ contents, pauses: 0 }))).toContainEqual(await call(page, 'use'))
  })
}

test('PAGE11 an opening deletes the ballast of a trial that its page did not end', async ({ site: { page } }) => {
  await call(page, 'open', old, 'indexeddb')
  expect(await call(page, 'ballast', 'add')).toBe(1)
  await page.reload()
  await call(page, 'open', undefined, 'indexeddb')
  expect(await call(page, 'ballast')).toBe(0)
  expect(await call(page, 'use')).toEqual({ contents: contentsOf('old', old), pauses: 0 })
})

test('PAGE11 the space that a refusal names is enough', async ({ site: { page, allow, usedMebibytes } }) => {
  await call(page, 'open', old, 'indexeddb')
  await call(page, 'makeFile', withSpaces)
  const named = Number(/at least (\d+) MiB/.exec(String(await call(page, 'refusal')))![1])
  // The browser's own records take a little, too.
  await allow(Math.ceil(await usedMebibytes()) + named + 2)
  expect(await call(page, 'restore', true)).toBe('new')
})
