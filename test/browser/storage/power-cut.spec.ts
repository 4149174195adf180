/**
 * Power failures under a real Chromium, which never syncs the log that has the names of its files.
 * A failure is a copy of the profile in which that log is as short as it was a moment before.
 */
import { cpSync, globSync, statSync, truncateSync } from 'node:fs'
import { basename, join } from 'node:path'
import { chromium, expect, type Page, test } from '@playwright/test'
import { type TemporaryFolder, temporaryFolder } from '../../node/cli-kit.ts'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import { findChromium } from '../find-chromium.mjs'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'
import type { Build } from './power-cut-page.ts'

const call = callsTo<typeof import('./power-cut-page.ts')>('./storage/power-cut-page.ts')

let server: PageServer
let folder: TemporaryFolder

test.beforeAll(async () => {
  server = await serveReleasedTab(lastRelease)
})
test.afterAll(() => server.stop())
test.beforeEach(() => {
  folder = temporaryFolder()
})
test.afterEach(() => folder.remove())

async function inProfile<T>(name: string, use: (page: Page) => Promise<T>): Promise<T> {
  const context = await chromium.launchPersistentContext(folder.in(name), { executablePath: findChromium()! })
  try {
    const page = await context.newPage()
    await page.goto(server.url)
    return await use(page)
  } finally {
    await context.close()
  }
}

/** The last release has stored ten notes long ago. The profile `cut` lacks the newest names. */
function cutAfter(lately: (page: Page) => Promise<unknown>, storage = 'opfs'): Promise<void> {
  return inProfile('running', async page => {
    await call(page, 'open', 'released', { storage })
    await call(page, 'add', 'note', 10)
    await call(page, 'close')
    // A site in IndexedDB has no log of names yet.
    await page.evaluate(async () => (await navigator.storage.getDirectory()).getFileHandle('other', { create: true }))
    const cwd = folder.in('running')
    const logs = globSync('**/Paths/*.log', { cwd }).map(path => ({ path, bytes: statSync(join(cwd, path)).size }))
    expect(logs).toHaveLength(1)
    await lately(page)
    // Ends the worker without a close, so that no file changes while it is copied.
    await page.reload()
    await page.evaluate(() => navigator.locks.request('harmonydb/album/0', () => {}))
    const isKept = (path: string) => !/^Singleton|Cache/.test(basename(path))
    cpSync(cwd, folder.in('cut'), { recursive: true, filter: isKept })
    for (const { path, bytes } of logs) truncateSync(join(folder.in('cut'), path), bytes)
  })
}

const foundBy = (...builds: Build[]) =>
  inProfile('cut', async page => {
    const found: unknown[] = []
    for (const build of builds) found.push(await call(page, 'found', build))
    return found
  })

test('a burst, an import and a compaction lose no write, and the last release opens the result', async () => {
  await cutAfter(async page => {
    await call(page, 'open', 'current')
    await call(page, 'importRows', 'scan', 60)
    await call(page, 'add', 'photo', 300)
    await call(page, 'deleteAndCompact', 'photo', 100)
    await call(page, 'add', 'last', 10)
  })
  const all = { photo: 200, scan: 60, last: 10 }
  expect(await foundBy('released', 'current')).toEqual([all, all])
})

test('a merge that has just dropped the data from the store loses no row', async () => {
  await cutAfter(async page => {
    await call(page, 'open', 'current')
    await call(page, 'beginMerge')
  })
  expect(await foundBy('current')).toMatchObject([{ note: 10 }])
})

test('DIR5 a device that has just replaced its store is back in the former one', async () => {
  await cutAfter(async page => {
    await call(page, 'open', 'current')
    await call(page, 'changeRooms', 'merge')
  })
  expect(await foundBy('current')).toEqual([{ note: 10 }])
})

test('DIR6 discarded data are gone at once, and the database opens without them', async () => {
  await cutAfter(async page => {
    await call(page, 'open', 'current')
    await call(page, 'changeRooms', 'discard-local')
    // The log, the spare that the last release has given it, and the page file.
    expect(await call(page, 'replacedSizes')).toEqual([0, 0, 1])
  })
  expect(await foundBy('current', 'released')).toEqual([{}, {}])
})

test('PLACE6 a move from IndexedDB loses no row, also after a reload', async () => {
  await cutAfter(async page => {
    for (const _ of [1, 2]) {
      await call(page, 'open', 'current')
      await call(page, 'close')
    }
  }, 'indexeddb')
  expect(await foundBy('current')).toEqual([{ note: 10 }])
})
