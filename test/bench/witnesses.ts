/** The suite `witnesses`: commits through the witness in Node, and through the one on workerd. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as harmonydb from '../../platform/node/entry.ts'
import { freePorts } from '../support/free-ports.ts'
import { miniflareOptions } from '../support/miniflare.ts'
import { type Measured, measure, median } from './measure.ts'
import { aligned } from './report.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'

/** How many callers put at once. */
const callersOf: Readonly<Record<string, number>> = { put: 1, 'put-64': 64 }
export const witnessCaseNames: readonly string[] = Object.keys(callersOf)
/** `workerd` has the default limits. `workerd-unpaced` lacks `rowsPerSecondMax`. */
export const witnessEngineNames: readonly string[] = ['node', 'workerd', 'workerd-unpaced']

interface Server {
  readonly via: string
  close(): Promise<unknown>
}

async function startNode({ modulePath }: SuiteOptions, dir: string): Promise<Server> {
  const [port] = await freePorts(1)
  const args = ['signal', '--port', `${port}`, '--witness-dir', dir]
  const child = spawn(process.execPath, [join(dirname(modulePath), 'cli.js'), ...args], { stdio: 'ignore' })
  const ended = once(child, 'exit')
  return { via: `ws://127.0.0.1:${port}/signal`, close: () => (child.kill() ? ended : Promise.resolve()) }
}

async function startWorkerd({ root, modulePath }: SuiteOptions, dir: string, limits: object): Promise<Server> {
  const { Miniflare } = createRequire(join(root, 'test/node/cloudflare/packages/'))('miniflare')
  const script = readFileSync(join(dirname(modulePath), '../cloudflare/index.js'), 'utf8')
  const miniflare = new Miniflare(miniflareOptions({ script, dir, variables: { HARMONYDB_LIMITS: limits } }))
  return { via: `ws://127.0.0.1:${(await miniflare.ready).port}/signal`, close: () => miniflare.dispose() }
}

const start = (options: SuiteOptions, engine: string, dir: string): Promise<Server> =>
  engine === 'node'
    ? startNode(options, dir)
    : startWorkerd(options, dir, engine === 'workerd' ? {} : { rowsPerSecondMax: 1e9 })

/** One device in memory, so that only the server's disk is waited for. */
async function takeTurn(build: typeof harmonydb, via: string, callers: number, seconds: number): Promise<Measured> {
  const db = await build.openRoom({ via, witness: true, storage: 'memory' })
  try {
    const check = (_: number, result: unknown): void => {
      if (typeof (result as harmonydb.Committed).version !== 'string') throw new Error('a put has no version')
    }
    return await measure({ operate: n => db.put(['key', n % 1000], `${n}`.padEnd(100)), check }, callers, seconds)
  } finally {
    await db.close()
  }
}

export async function reportWitnesses(options: SuiteOptions): Promise<Report> {
  const { cases, engines, rounds, seconds, progress } = options
  const build = (await import(pathToFileURL(options.modulePath).href)) as typeof harmonydb
  const results: (Measured & { readonly case: string; readonly engine: string })[] = []
  for (let round = 1; round <= rounds; round++)
    for (const name of cases)
      for (const engine of rotated(engines, round)) {
        progress(`round ${round} of ${rounds}: ${engine} ${name}`)
        const server = await start(options, engine, join(options.dir, `${engine}-${name}-${round}`))
        const measured = await takeTurn(build, server.via, callersOf[name]!, seconds).finally(server.close)
        results.push({ ...measured, case: name, engine })
      }
  const lines = cases.flatMap(name =>
    engines.map(engine => {
      const own = results.filter(one => one.case === name && one.engine === engine)
      const [p50Ms, opsPerSecond] = [median(own.map(one => one.p50Ms)), median(own.map(one => one.opsPerSecond))]
      return { suite: 'witnesses', case: name, engine, p50Ms, opsPerSecond }
    }),
  )
  const rows = lines.map(line => [line.case, line.engine, line.p50Ms.toFixed(2), line.opsPerSecond.toFixed(0)])
  return { lines, text: aligned([['case', 'engine', 'ms a put', 'puts a second'], ...rows]), failures: 0 }
}
