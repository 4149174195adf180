/**
 * The suite `start`: from the navigation to the first rows of a small app that Vite has built, and
 * what its browser loads. Engines take turns.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { Host } from '../../platform/node/hosting/entry.ts'
import type { Browser } from '../other-browsers/driver/browser.ts'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { inNewBrowser, installedBrowsers, useStorageAndWorker } from './app/browsers.ts'
import { type Gzipped, gzipped, type Site, startSite } from './app/site.ts'
import { median } from './measure.ts'
import { aligned } from './report.ts'
import { buildApp, hasServiceWorker, type SetUp, type StartPage, shownRows } from './start/apps.ts'
import { attachHost } from './start/host.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'
import { shownMs, type Timed, timeLines, timeTable } from './times.ts'

/** The cases of each set-up: its first visit, and its later reloads. */
const setUps: readonly { readonly setUp: SetUp; readonly first: string; readonly later: string }[] = [
  { setUp: 'plain', first: 'first-visit', later: 'reload' },
  { setUp: 'local', first: 'local', later: 'local-reload' },
  { setUp: 'service-worker', first: 'service-worker', later: 'service-worker-reload' },
  { setUp: 'member', first: 'member', later: 'member-reload' },
]

export const startCaseNames: readonly string[] = setUps.flatMap(({ first, later }) => [first, later])

const line = { bitsPerSecond: 10_000_000, delayMs: 100 }
/** Browsers cache the compiled code of a script only when they have seen it twice. */
const reloads = { ignored: 2, measured: 3 }

declare const shown: StartPage['shown']
declare const fill: StartPage['fill']

interface App {
  readonly setUp: SetUp
  readonly engine: string
  readonly files: Gzipped
}

interface Loaded {
  readonly case: string
  readonly engine: string
  readonly kiB: number
  readonly scripts: number
}

export async function reportStart(given: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const options = { ...given, records: Math.max(...sizes) }
  const { cases, progress, rounds } = options
  let failures = 0
  const fail = (why: unknown): void => {
    failures++
    progress(why instanceof Error ? why.message : `${why}`)
  }
  const chosen = setUps
    .filter(({ first, later }) => cases.includes(first) || cases.includes(later))
    .map(one => ({ ...one, sites: new Map<string, Gzipped>() }))
  for (const { setUp, sites } of chosen) {
    for (const engine of options.engines.filter(name => setUp === 'plain' || name.startsWith('harmonydb'))) {
      const files = await buildApp(options, engine, setUp)
      if (typeof files !== 'string') sites.set(engine, gzipped(files))
      else (options.isChosen ? fail : progress)(`skipping ${engine}: ${files}`)
    }
  }
  const lines: object[] = []
  const tables: string[] = []
  for (const browser of installedBrowsers(options, () => failures++)) {
    const times: Timed[] = []
    const loaded = new Map<string, Loaded>()
    const noteLoaded = (name: string, engine: string, { sent }: Site): void => {
      const kiB = Math.round([...sent.values()].reduce((sum, bytes) => sum + bytes, 0) / 1024)
      const scripts = [...sent.keys()].filter(file => /\.(js|wasm)$/.test(file)).length
      loaded.set(`${name} ${engine}`, { case: name, engine, kiB, scripts })
    }
    for (let round = 1; round <= rounds; round++) {
      const turns = chosen.flatMap(one =>
        rotated([...one.sites], round).map(([engine, files]) => ({ ...one, engine, files })),
      )
      for (const { setUp, first, later, engine, files } of turns) {
        const note = (name: string, ms: number): void => {
          if (cases.includes(name)) times.push({ case: name, engine, ms })
          progress(`round ${round} of ${rounds}, ${browser}: ${engine} ${name}: ${shownMs(ms)}`)
        }
        const visit = async (tab: Tab, site: Site): Promise<void> => {
          note(first, await untilRows(tab, 0))
          if (hasServiceWorker(setUp)) await tab.run(async () => void (await navigator.serviceWorker.ready))
          noteLoaded(first, engine, site)
          if (cases.includes(later)) note(later, await laterReloads(tab, site, options))
        }
        await inNewBrowser(browser, options, started =>
          onSite(started, options, { setUp, engine, files }, visit),
        ).catch(fail)
      }
    }
    const found = timeLines(startCaseNames, options.engines, times)
    lines.push(...[...found, ...loaded.values()].map(one => ({ suite: 'start', browser, ...one })))
    const rows = [...loaded.values()].map(one => [one.case, one.engine, `${one.kiB}`, `${one.scripts}`])
    const title = `Until rows in ${browser}, medians of ${rounds} rounds; at a ratio above 1, HarmonyDB is faster`
    if (found.length > 0) tables.push(title, timeTable(found))
    tables.push(aligned([[`loaded in ${browser}`, 'engine', 'KiB', 'scripts'], ...rows]))
  }
  return { lines, text: tables.join('\n\n'), failures }
}

/** Navigates to the app for the first time. */
async function onSite(
  browser: Browser,
  options: SuiteOptions,
  { setUp, engine, files }: App,
  use: (tab: Tab, site: Site) => Promise<void>,
): Promise<void> {
  const [other, site] = await Promise.all([startSite(new Map()), startSite(files, line.bitsPerSecond)])
  let host: Host | undefined
  try {
    if (setUp === 'member') host = await attachHost(options, engine, site.server)
    await (await browser.tab(other.url)).run(useStorageAndWorker)
    const tab = await browser.tab(site.url)
    await tab.ignoreWorkers()
    await pause(options.seconds * (browser.engine === 'firefox' ? 6000 : 2000))
    site.delayMs = line.delayMs
    await tab.goto('app.html')
    await use(tab, site)
  } finally {
    for (const one of [other, site]) one.stop()
    await host?.close()
  }
}

async function untilRows(tab: Tab, expected: number): Promise<number> {
  const { rows, ms } = await tab.run(() => shown)
  if (rows !== expected) throw new Error(`the page shows ${rows} rows instead of ${expected}`)
  return ms
}

async function laterReloads(tab: Tab, site: Site, { records, seconds }: SuiteOptions): Promise<number> {
  site.delayMs = 0
  for (let from = 0; from < records; from += 1000) await tab.run(from => fill(from), from)
  const times: number[] = []
  while (times.length < reloads.ignored + reloads.measured) {
    await pause(1000 * seconds)
    await tab.reload()
    times.push(await untilRows(tab, shownRows))
  }
  return median(times.slice(reloads.ignored))
}
