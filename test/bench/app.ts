/**
 * The suite `app`: what a web app does with documents, from the page's thread. Engines take turns,
 * and each turn has a new browser with an empty profile on disk.
 */
import { inNewBrowser, installedBrowsers } from './app/browsers.ts'
import { bundleApp } from './app/bundles.ts'
import { isOffline, withOtherOffline, withoutOffline } from './app/offline.ts'
import { type Gzipped, gzipped } from './app/site.ts'
import { takeTurn, visitCaseNames } from './app/turn.ts'
import { draftCaseNames, workCaseNames } from './app/work.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'
import { shownMs, type Timed, timeLines, timeTable } from './times.ts'

export const appCaseNames: readonly string[] = [...visitCaseNames, ...workCaseNames, ...draftCaseNames]
export const appEngineNames: readonly string[] = [
  'harmonydb',
  'harmonydb-offline',
  'harmonydb-url',
  'harmonydb-shared',
  'dexie',
  'sqlite-wasm',
]

/** The VFS opfs-sahpool keeps its files open, so a second tab cannot open them. */
const isImpossible = (name: string, engine: string): boolean => name === 'second-tab' && engine === 'sqlite-wasm'

/** These cases set `offline` themselves, so one turn of each build is enough. */
const measuresDrafts = (engine: string): boolean => engine.startsWith('harmonydb') && !isOffline(engine)

export async function reportApp(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { progress, rounds } = options
  let failures = 0
  const sites = new Map<string, Gzipped>()
  for (const engine of withOtherOffline(options.engines).filter(
    name => options.isChosen || name !== 'harmonydb-shared',
  )) {
    const files = await bundleApp(options, withoutOffline(engine))
    if (typeof files !== 'string') sites.set(engine, gzipped(files))
    else {
      progress(`skipping ${engine}: ${files}`)
      if (options.isChosen || engine.startsWith('harmonydb')) failures++
    }
  }
  const browsers = installedBrowsers(options, () => failures++)
  const engines = [...sites.keys()]
  const lines: object[] = []
  const tables: string[] = []
  for (const records of sizes) {
    for (const browser of browsers) {
      const results: Timed[] = []
      for (let round = 1; round <= rounds; round++) {
        for (const engine of rotated(engines, round)) {
          const cases = options.cases.filter(
            name => !isImpossible(name, engine) && (measuresDrafts(engine) || !draftCaseNames.includes(name)),
          )
          if (cases.length === 0) continue
          progress(`round ${round} of ${rounds}, ${records} documents, ${browser}: ${engine}`)
          const onTime = (name: string, ms: number): void => {
            results.push({ case: name, engine, ms })
            progress(`  ${engine} ${name}: ${shownMs(ms)}`)
          }
          const turn = { options: { ...options, records }, engine, files: sites.get(engine)!, cases, onTime }
          await inNewBrowser(browser, options, started => takeTurn({ ...turn, browser: started })).catch(error => {
            failures++
            progress(`${engine} failed: ${error instanceof Error ? error.message : error}`)
          })
        }
      }
      const found = timeLines(appCaseNames, engines, results)
      lines.push(...found.map(line => ({ suite: 'app', browser, records, ...line })))
      const table = timeTable(found, (name, engine) => (isImpossible(name, engine) ? 'one tab only' : '–'))
      const title = `${records} documents in ${browser}, medians of ${rounds} rounds`
      tables.push(`${title}; at a ratio above 1, HarmonyDB is faster\n\n${table}`)
    }
  }
  return { lines, text: tables.join('\n\n'), failures }
}
