/**
 * The suite `ways`: the same puts and transactions through each way into a database. With
 * `--other`, the two builds take turns in each way.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as harmonydb from '../../platform/node/entry.ts'
import { chromiumAdvice, findChromium } from '../browser/find-chromium.mjs'
import { startBrowserServer } from './browser-server.ts'
import { until } from './clusters/cluster.ts'
import { killNodeProcesses, NodeProcess } from './clusters/node-process.ts'
import { linesOf, type Measurement } from './lines.ts'
import { coldAndWarm } from './paired.ts'
import { moduleOf, type Outcome, otherEngine, rotated, type SuiteOptions } from './suite-options.ts'
import type { CaseRequests, WayRequests } from './ways/way-child.ts'

export const wayNames: readonly string[] = ['keys', 'collections', 'updates', 'page', 'host', 'leader']

/** One build, open in one way. */
interface Place extends CaseRequests {
  stop(): Promise<unknown>
}

export async function runWays(options: SuiteOptions): Promise<Outcome> {
  const { records, rounds, seconds, progress } = options
  const ways = options.engines.filter(name => name !== otherEngine)
  const builds = options.otherModulePath === undefined ? ['harmonydb'] : ['harmonydb', otherEngine]
  const results: Measurement[] = []
  let failures = 0
  for (let round = 1; round <= rounds; round++) {
    for (const way of ways) {
      const engines = rotated(builds, round)
      const places: Place[] = []
      try {
        for (const engine of engines) {
          const own = { ...options, modulePath: moduleOf(options, engine), dir: join(options.dir, engine) }
          places.push(await (way === 'page' ? inPage(own) : inNode(way, own)))
        }
        for (const name of options.cases.filter(one => differs(way, one))) {
          progress(`round ${round} of ${rounds}: ${way}, ${name}`)
          await Promise.all(places.map(place => place.prepare({ name, records })))
          const figures = await coldAndWarm(
            places.map(({ turn }) => turn),
            seconds,
          )
          await Promise.all(places.map(place => place.check(null)))
          results.push(...engines.map((engine, i) => ({ case: `${way}: ${name}`, engine, measured: figures[i]! })))
        }
      } catch (error) {
        failures++
        progress(`${way} failed: ${error}`)
      }
      for (const place of places) await place.stop()
      killNodeProcesses()
      rmSync(options.dir, { recursive: true, force: true, maxRetries: 10 })
    }
  }
  const caseNames = [...new Set(results.map(result => result.case))]
  return { lines: linesOf({ suite: 'ways', records, caseNames }, results), failures }
}

/** The key of a document is a string here, and a direct update changes one document. */
const differs = (way: string, name: string): boolean =>
  way === 'updates' ? name.startsWith('increment') : way !== 'collections' || !name.endsWith('tuple')

async function inNode(way: string, { childScript, modulePath, dir }: SuiteOptions): Promise<Place> {
  const build: typeof harmonydb = await import(pathToFileURL(modulePath).href)
  const server = way === 'leader' ? await build.startSignalingServer({ port: 0 }) : undefined
  const secret = build.generateSecret()
  const children: NodeProcess<WayRequests>[] = []
  for (let i = 0; i < (server === undefined ? 1 : 3); i++) {
    const room = server && { room: 'bench', secret, signaling: server.url, bootstrap: i === 0 }
    children.push(new NodeProcess(join(childScript, '../ways/way-child.mjs')))
    await children[i]!.request('open', { way, modulePath, dir: join(dir, `${i}`), ...(room && { room }) })
  }
  let caller = children[0]!
  const isLed = async (): Promise<boolean> => {
    const leads = await Promise.all(children.map(child => child.request('leadsThree', null)))
    caller = children[leads.indexOf(true)] ?? caller
    return leads.includes(true)
  }
  if (server !== undefined) await until(isLed, 'a leader of three voters', 120_000)
  return {
    prepare: task => caller.request('prepare', task),
    turn: span => caller.request('turn', span),
    check: () => caller.request('check', null),
    stop: () => Promise.all([...children.map(child => child.kill()), server?.close()]),
  }
}

/** Playwright ends the browser when this process exits. */
async function inPage({ root, modulePath, dir }: SuiteOptions): Promise<Place> {
  const executablePath = findChromium()
  if (executablePath === undefined) throw new Error(chromiumAdvice)
  const [{ build }, { chromium }] = await Promise.all([import('esbuild'), import('playwright-core')])
  const outdir = join(dir, 'site')
  await build({ entryPoints: [join(root, 'test/bench/ways/page.ts')], outdir, bundle: true, format: 'esm' })
  const context = await chromium.launchPersistentContext(join(dir, 'profile'), { executablePath })
  const site = await startBrowserServer({ bench: [outdir], harmonydb: [join(modulePath, '../../browser')] })
  const page = await context.newPage()
  await page.goto(site.url)
  const call = (name: keyof CaseRequests, given: unknown) =>
    page.evaluate(async one => (await import(one.from))[one.name](one.given), { from: '/bench/page.js', name, given })
  return {
    prepare: task => call('prepare', task),
    turn: span => call('turn', span),
    check: () => call('check', null),
    stop: () => context.close().finally(site.stop),
  }
}
