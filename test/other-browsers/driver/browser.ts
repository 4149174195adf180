/**
 * A browser of any engine, with a profile of its own. It reaches nothing but 127.0.0.1: requests
 * for other hosts go to a proxy of the driver, which drops them.
 */
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Engine, EngineSetup, RunningEngine } from './engine.ts'
import { absence, executableOf } from './installed.ts'
import { ProcessGroup } from './process-group.ts'
import { startChromium, startFirefox } from './puppeteer.ts'
import { Tab } from './tab.ts'
import { startWebKit } from './webkit.ts'

const starters = { chromium: startChromium, firefox: startFirefox, webkit: startWebKit }

type Folders = Pick<EngineSetup, 'profile' | 'temporary'>

export class Browser {
  readonly engine: Engine
  /** Those that are open. */
  readonly tabs = new Set<Tab>()
  private readonly folders: Folders
  private readonly proxy: Server
  private readonly processes = new ProcessGroup()
  private running: Promise<RunningEngine> | undefined

  private constructor(engine: Engine, folders: Folders, proxy: Server) {
    this.engine = engine
    this.folders = folders
    this.proxy = proxy
  }

  /** Its processes start with its first tab. @param parent The folder for its profile. */
  static async create(engine: Engine, parent = tmpdir()): Promise<Browser> {
    const proxy = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
    await once(proxy, 'listening')
    const profile = await mkdtemp(join(parent, `harmonydb-${engine}-`))
    return new Browser(engine, { profile, temporary: await mkdtemp(join(tmpdir(), 'harmonydb-')) }, proxy)
  }

  /** Resolves when the page has loaded. */
  async tab(url: string): Promise<Tab> {
    this.running ??= this.start()
    const printed: string[] = []
    const page = await (await this.running).newPage(url, line => printed.push(line))
    const tab: Tab = new Tab(page, printed, () => this.tabs.delete(tab))
    this.tabs.add(tab)
    await tab.loaded(url)
    return tab
  }

  /** While `work` runs, all threads of the browser get one part in `factor` of the time. */
  slowed<T>(factor: number, work: () => Promise<T>): Promise<T> {
    return this.processes.slowed(factor, work)
  }

  /** Kills all its processes at once. The next tab starts it again, with the same profile. */
  async kill(): Promise<void> {
    this.running = undefined
    this.tabs.clear()
    await this.processes.kill()
  }

  /** Kills it, and deletes its folders. */
  async dispose(): Promise<void> {
    await this.kill()
    this.proxy.close()
    for (const folder of Object.values(this.folders)) await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  }

  private async start(): Promise<RunningEngine> {
    const { engine, folders, processes } = this
    const executable = executableOf(engine)
    if (executable === undefined) throw new Error(absence[engine])
    const proxyPort = (this.proxy.address() as AddressInfo).port
    return starters[engine]({ executable, ...folders, proxyPort, processes })
  }
}
