/** What the tests of shared tabs of releases have in common. Each has a `site` of its own. */

import { type BrowserContext, type Page, test } from '@playwright/test'
import { type TemporaryFolder, temporaryFolder } from '../../node/cli-kit.ts'
import { Site } from '../../released/board-site.ts'
import type { TabOptions } from '../../released/board-tab.ts'
import { serveReleasedTab } from '../../released/browser-build.ts'
import { lastRelease } from '../../released/fixture.ts'
import type { StoredTabs } from '../../released/make-tabs.ts'
import { callsTo } from '../page-calls.ts'
import type { PageServer } from '../page-server.ts'
import type { Build } from './tabs-page.ts'

export const call = callsTo<typeof import('./tabs-page.ts')>('./releases/tabs-page.ts')
export const built = <T>(name: string): Promise<T> =>
  import(new URL(`../../../dist/node/${name}.js`, import.meta.url).href)

export let server: PageServer
let folder: TemporaryFolder
export let site: Site

/** @param stored Is put back first. */
export async function start(
  context: BrowserContext,
  build: Build,
  options: TabOptions,
  stored?: StoredTabs,
): Promise<Page> {
  const page = await context.newPage()
  await page.goto(server.url)
  if (stored !== undefined) await call(page, 'putBackProfile', stored.profile)
  await call(page, 'start', build, options)
  return page
}

export function setUp(): void {
  test.beforeAll(async () => {
    server = await serveReleasedTab(lastRelease)
  })
  test.afterAll(() => server.stop())

  test.beforeEach(() => {
    folder = temporaryFolder()
    site = new Site(folder.path)
  })

  test.afterEach(async ({ context }) => {
    await Promise.all(context.pages().map(page => page.close()))
    await site.close()
    folder.remove()
  })
}
