/**
 * The tests in browsers: `npx playwright test`. Tests wait for conditions instead of being retried.
 */
import { defineConfig } from '@playwright/test'
import { chromiumAdvice, findChromium } from './test/browser/find-chromium.mjs'
import { filesOf } from './test/runner/selection.mjs'

const executablePath = findChromium()
if (executablePath === undefined) throw new Error(chromiumAdvice)

const isDeep = process.env.DEEP === '1'

/** The files that `npm test` has selected. Null if Playwright was started by itself. */
const selected: { project: string; path: string }[] | null = JSON.parse(process.env.HARMONYDB_TEST_FILES ?? 'null')

function project(name: string) {
  const paths = selected?.filter(file => file.project === name).map(({ path }) => path) ?? filesOf(name)
  return { name, testMatch: paths.map(path => `**/test/${path}`), outputDir: `test-results/${name}` }
}

/**
 * These projects use Playwright's runner, and the driver in `test/other-browsers/driver`. Each has
 * one worker, because a browser's start costs as much as several tests.
 * @param byDefault What it runs without `--deep`.
 */
const inEngine = (name: string, byDefault: { grep: RegExp } | { grepInvert: RegExp }) => ({
  ...project(name),
  testDir: 'test/other-browsers',
  workers: 1,
  ...(!isDeep && byDefault),
})

export default defineConfig({
  testDir: 'test/browser',
  globalSetup: './test/browser/modules.config.ts',
  // Both only end what hangs: a busy machine takes many times as long as a quiet one.
  timeout: 300_000,
  expect: { timeout: 40_000 },
  retries: 0,
  workers: 1,
  forbidOnly: true,
  reporter: 'list',
  projects: [
    // These tests wait more than they compute, so two workers can run them (`--workers 2`).
    project('browser'),
    // These tests open up to ten tabs, so they run one after the other.
    { ...project('demo'), workers: 1 },
    // `@limits` marks tests of time limits, which are the same in every engine. `@webkit` and
    // `@chromium` mark what only that engine provokes.
    inEngine('firefox', { grepInvert: /@limits|@webkit|@chromium/ }),
    inEngine('webkit', { grepInvert: /@limits|@chromium/ }),
    // The project `browser` has tests like the others, except for those marked `@everywhere`.
    inEngine('chromium', { grep: /@limits|@chromium|@everywhere/ }),
    // `@once` marks what does not depend on the engine.
    { ...inEngine('apps-firefox', { grepInvert: /@once|@deep/ }), testDir: 'test/apps' },
    { ...inEngine('apps-chromium', { grepInvert: /@deep/ }), testDir: 'test/apps' },
  ],
  use: {
    launchOptions: { executablePath },
    screenshot: 'only-on-failure',
  },
})
