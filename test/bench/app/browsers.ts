/** The browsers of the suites `app` and `start`. Each turn has a new one, with an empty profile. */
import { mkdirSync } from 'node:fs'
import { Browser } from '../../other-browsers/driver/browser.ts'
import type { Engine } from '../../other-browsers/driver/engine.ts'
import { absence, executableOf } from '../../other-browsers/driver/installed.ts'
import type { SuiteOptions } from '../suite-options.ts'

export const browserNames: readonly Engine[] = ['chromium', 'firefox']

const turnMsMax = 30 * 60_000

let running: Browser | undefined
export const endTurn = (): void => void running?.kill()

/** @param onFailure Called for a browser that was chosen by name, and is not installed. */
export const installedBrowsers = ({ browsers, progress }: SuiteOptions, onFailure: () => void): Engine[] =>
  browserNames.filter(browser => {
    if (browsers?.includes(browser) === false) return false
    if (executableOf(browser) !== undefined) return true
    progress(`skipping ${browser}: ${absence[browser]}`)
    if (browsers !== undefined) onFailure()
    return false
  })

export async function inNewBrowser(
  kind: Engine,
  { dir, progress }: SuiteOptions,
  use: (browser: Browser) => Promise<void>,
): Promise<void> {
  mkdirSync(dir, { recursive: true })
  const browser = await Browser.create(kind, dir)
  running = browser
  // The call that hangs fails when the browser has ended.
  const timer = setTimeout(endTurn, turnMsMax)
  try {
    await use(browser)
  } catch (error) {
    for (const tab of browser.tabs) for (const line of tab.printed) progress(`  in the page: ${line}`)
    throw error
  } finally {
    clearTimeout(timer)
    await browser.dispose()
    running = undefined
  }
}

/** Starts what a browser starts only when a site first uses it. It runs in the page. */
export async function useStorageAndWorker(): Promise<void> {
  await new Promise(resolve => (indexedDB.open('warm').onsuccess = resolve))
  const source = `navigator.storage.getDirectory()
    .then(folder => folder.getFileHandle('warm', { create: true }))
    .then(file => file.createSyncAccessHandle())
    .then(file => file.close())
    .finally(() => postMessage(0))`
  await new Promise(resolve => (new Worker(URL.createObjectURL(new Blob([source]))).onmessage = resolve))
}
