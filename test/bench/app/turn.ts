/** One engine in one round of the suite `app`, in a browser with a new profile. */
import { setTimeout as pause } from 'node:timers/promises'
import type { Browser } from '../../other-browsers/driver/browser.ts'
import type { Tab } from '../../other-browsers/driver/tab.ts'
import { median } from '../measure.ts'
import type { SuiteOptions } from '../suite-options.ts'
import { useStorageAndWorker } from './browsers.ts'
import { isOffline } from './offline.ts'
import type { AppPage } from './page.ts'
import { type Gzipped, type Site, startSite } from './site.ts'
import { draftCaseNames } from './work.ts'

/** The cases that end with the first rows of a page. */
export const visitCaseNames = ['first-visit', 'first-visit-slow', 'reload', 'reload-after-writes', 'second-tab']

const slowBitsPerSecond = 10_000_000
const slowFactor = 4
/** This many notes are stored right before `reload-after-writes`, or as many as there are. */
const lastWrites = 5000
const reloads = 3

/** Only `page.ts` defines it. Functions that use it run there. */
declare const app: AppPage

export interface Turn {
  readonly options: SuiteOptions
  readonly browser: Browser
  readonly engine: string
  readonly files: Gzipped
  readonly cases: readonly string[]
  onTime(name: string, ms: number): void
}

export async function takeTurn(turn: Turn): Promise<void> {
  const { browser, files, cases } = turn
  const [other, usual, deleting, drafting, slow] = await Promise.all([
    startSite(new Map()),
    startSite(files),
    startSite(files),
    startSite(files),
    startSite(files, slowBitsPerSecond),
  ])
  try {
    // No engine's first visit pays for the start of the browser or of its services.
    await (await browser.tab(other.url)).run(useStorageAndWorker)
    await rest(turn, browser.engine === 'firefox' ? 0.75 : 0.25)
    const usualCases = cases.filter(name => !['first-visit-slow', 'delete-1000', ...draftCaseNames].includes(name))
    if (usualCases.length > 0) await useApp({ ...turn, cases: usualCases }, usual)
    // In a database of its own, because the reloads need all notes.
    if (cases.includes('delete-1000')) await useApp({ ...turn, cases: ['delete-1000'] }, deleting)
    if (draftCaseNames.some(name => cases.includes(name))) await useDrafts(turn, drafting)
    if (!cases.includes('first-visit-slow')) return
    const tab = await emptyTab(turn, slow)
    const ms = await browser.slowed(slowFactor, () => visit(turn, tab, 0))
    turn.onTime('first-visit-slow', ms)
  } finally {
    for (const site of [other, usual, deleting, drafting, slow]) site.stop()
  }
}

/** Waits for a part of the quiet time, which is `--seconds`. */
const rest = ({ options }: Turn, part: number): Promise<void> => pause(1000 * options.seconds * part)

/** A tab whose process has started and has come to rest. */
async function emptyTab(turn: Turn, site: Site): Promise<Tab> {
  const tab = await turn.browser.tab(site.url)
  await tab.ignoreWorkers()
  await rest(turn, 0.125)
  return tab
}

const firstRowsMs = (tab: Tab, stored: number): Promise<number> => tab.run(stored => app.firstRowsMs(stored), stored)

const addressOf = (engine: string, isShared: boolean, hasOffline = isOffline(engine)): string =>
  `app.html?${new URLSearchParams({
    ...((isShared || engine === 'harmonydb-shared') && { tabs: 'shared' }),
    ...(hasOffline && { offline: 'yes' }),
  })}`

async function visit({ engine }: Turn, tab: Tab, stored: number, isShared = false): Promise<number> {
  await tab.goto(addressOf(engine, isShared))
  return firstRowsMs(tab, stored)
}

async function useApp(turn: Turn, site: Site): Promise<void> {
  const { cases, onTime } = turn
  const tab = await emptyTab(turn, site)
  const firstMs = await visit(turn, tab, 0)
  if (cases.includes('first-visit')) onTime('first-visit', firstMs)
  if (cases.some(name => !name.startsWith('first-visit'))) {
    const count = turn.options.records
    let worked: Awaited<ReturnType<AppPage['work']>>
    while (worked === undefined) worked = await tab.run((count, cases) => app.work(count, cases), count, cases)
    const { times, stored } = worked
    for (const [name, ms] of Object.entries(times)) onTime(name, ms)
    await comeBack(turn, site, tab, stored)
  }
  await tab.close()
}

async function useDrafts(turn: Turn, site: Site): Promise<void> {
  const tab = await emptyTab(turn, site)
  await tab.goto(addressOf(turn.engine, false, true))
  await firstRowsMs(tab, 0)
  const times = await tab.run(() => app.importDrafts())
  for (const name of draftCaseNames) if (turn.cases.includes(name)) turn.onTime(name, times[name]!)
  await tab.close()
}

async function comeBack(turn: Turn, site: Site, tab: Tab, storedBefore: number): Promise<void> {
  const { cases, onTime } = turn
  let stored = storedBefore
  const reload = async (): Promise<number> => {
    await tab.reload()
    return firstRowsMs(tab, stored)
  }
  if (cases.includes('reload-after-writes')) {
    const count = turn.options.records
    stored += Math.min(count, lastWrites)
    await tab.run((from, to, count) => app.insertRange(from, to, count), storedBefore, stored, count)
    onTime('reload-after-writes', await reload())
  }
  if (!cases.includes('reload') && !cases.includes('second-tab')) return
  await rest(turn, 1)
  // Browsers cache the compiled code of a script only when they have seen it twice.
  await reload()
  if (cases.includes('reload')) {
    const times: number[] = []
    while (times.length < reloads) times.push(await rest(turn, 0.125).then(reload))
    onTime('reload', median(times))
  }
  if (cases.includes('second-tab')) {
    await tab.run(address => history.replaceState(null, '', address), addressOf(turn.engine, true))
    await reload()
    const second = await emptyTab(turn, site)
    onTime('second-tab', await visit(turn, second, stored, true))
    await second.close()
  }
}
