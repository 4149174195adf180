/** Runs the devices of the suite `sync` in this process, or in a page in Chromium. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { WebSocket } from 'ws'
import { chromiumAdvice, findChromium } from '../../browser/find-chromium.mjs'
import { startBrowserServer } from '../browser-server.ts'
import type { SuiteOptions } from '../suite-options.ts'
import { Devices } from './devices.ts'

export interface Driver {
  call<M extends keyof Devices>(method: M, ...args: Parameters<Devices[M]>): Promise<unknown>
  /** Of the devices and their server together. */
  processorMs(): Promise<number>
  stop(): Promise<void>
}

function ownProcessorMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

export async function inNode({ modulePath, dir }: SuiteOptions): Promise<Driver> {
  const { openDatabase } = await import(pathToFileURL(modulePath).href)
  const devices = new Devices({
    openDatabase,
    WebSocket: WebSocket as never,
    storageOf: name => ({ dir: join(dir, name) }),
  })
  return {
    call: (method, ...args) => Reflect.apply(devices[method], devices, args),
    processorMs: async () => ownProcessorMs(),
    stop: () => devices.close(),
  }
}

/** Playwright ends the browser when this process exits. */
export async function inChromium({ root, modulePath, dir }: SuiteOptions): Promise<Driver> {
  const executablePath = findChromium()
  if (executablePath === undefined) throw new Error(chromiumAdvice)
  const [{ build }, { chromium }] = await Promise.all([import('esbuild'), import('playwright-core')])
  const outdir = join(dir, 'site')
  await build({ entryPoints: [join(root, 'test/bench/sync/page.ts')], outdir, bundle: true, format: 'esm' })
  const context = await chromium.launchPersistentContext(join(dir, crypto.randomUUID()), { executablePath })
  const session = await context.browser()!.newBrowserCDPSession()
  const site = await startBrowserServer({ bench: [outdir], harmonydb: [join(modulePath, '../../browser')] })
  const page = await context.newPage()
  await page.goto(site.url)
  return {
    call: (method, ...args) =>
      page.evaluate(async ({ from, name, given }) => (await import(from)).devices[name](...given), {
        from: '/bench/page.js',
        name: `${method}`,
        given: args as unknown[],
      }),
    async processorMs() {
      const { processInfo } = await session.send('SystemInfo.getProcessInfo')
      return processInfo.reduce((sum, { cpuTime }) => sum + 1000 * cpuTime, ownProcessorMs())
    },
    stop: () => context.close().finally(site.stop),
  }
}
