/**
 * `test` for all engines. A file here runs once for each project of `playwright.config.ts` that
 * takes it, and is skipped where that engine is not installed.
 */
import { writeFile } from 'node:fs/promises'
import { test as base, type TestInfo } from '@playwright/test'
import { startPageServer } from '../browser/page-server.ts'
import { Browser } from './driver/browser.ts'
import type { Engine } from './driver/engine.ts'
import { absence, executableOf } from './driver/installed.ts'
import type { Tab } from './driver/tab.ts'

export { expect } from '@playwright/test'

interface Site {
  readonly url: string
  stop(): unknown
}

export interface ForTest {
  /** Opens a tab in a browser of the project's engine. Tests share that browser, but no tabs. */
  readonly newTab: (url: string) => Promise<Tab>
  /** Another browser, with a new profile. Skips the test if the engine is not installed. */
  readonly launch: (engine: Engine) => Promise<Browser>
  /** An empty page on a new origin, which serves the modules of this repository. */
  readonly sources: string
}

export interface ForWorker {
  /** From the name of the project. */
  readonly engine: Engine
  /** The browser of `newTab`. */
  readonly sharedBrowser: Browser
  /**
   * Keeps a site running as long as the shared browser, and returns its address. A later site on
   * the same port would find what this one has stored.
   */
  readonly serve: (site: Promise<Site>) => Promise<string>
}

const forWorker = { scope: 'worker' } as const

export const test = base.extend<ForTest, ForWorker>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  engine: [({}, use, { project }) => use(project.name.replace('apps-', '') as Engine), forWorker],
  sharedBrowser: [
    async ({ engine }, use) => {
      const browser = await Browser.create(engine)
      await use(browser)
      await browser.dispose()
    },
    forWorker,
  ],
  serve: [
    async ({ sharedBrowser }, use) => {
      const sites: Promise<Site>[] = []
      await use(async site => {
        sites.push(site)
        return (await site).url
      })
      await sharedBrowser.kill()
      for (const site of sites) await (await site).stop()
    },
    forWorker,
  ],
  sources: async ({ serve }, use) => use(await serve(startPageServer())),
  newTab: async ({ sharedBrowser: browser }, use, info) => {
    skipWithout(browser.engine, info)
    await use(url => browser.tab(url))
    await describeFailure(browser, info)
    for (const tab of browser.tabs) await tab.close()
  },
  launch: async ({ engine: own }, use, info) => {
    skipWithout(own, info)
    const browsers: Browser[] = []
    await use(async engine => {
      skipWithout(engine, info)
      const browser = await Browser.create(engine)
      browsers.push(browser)
      return browser
    })
    for (const browser of browsers) await describeFailure(browser, info).finally(() => browser.dispose())
  },
})

const missed = new Set<Engine>()

function skipWithout(engine: Engine, info: TestInfo): void {
  if (executableOf(engine) !== undefined) return
  // The reporter of `npm test` only counts skipped tests.
  if (!missed.has(engine)) console.log(`\nskipped: ${absence[engine]}`)
  missed.add(engine)
  info.skip(true, absence[engine])
}

/** Keeps the text, console and picture of each tab. Then kills the browser, whose tabs may hang. */
async function describeFailure(browser: Browser, info: TestInfo): Promise<void> {
  if (info.status === info.expectedStatus) return
  for (const [at, tab] of [...browser.tabs].entries()) {
    const name = `${browser.engine}-tab-${at + 1}`
    await info.attach(`console of ${name}`, { body: tab.printed.join('\n') })
    await info.attach(`text of ${name}`, { body: String(await tab.texts('body').catch(String)) })
    const picture = await tab.picture().catch(() => undefined)
    if (picture !== undefined) await writeFile(info.outputPath(`${name}.png`), picture)
  }
  await browser.kill()
}
