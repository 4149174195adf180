/**
 * Helpers for the demo's tests: the built page and signalling on one loopback origin, a Node peer
 * from the built command line, and a tab as a visitor sees it (only through the page's elements).
 */
import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { extname, join, normalize } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BrowserContext, expect, type Locator, type Page } from '@playwright/test'
import { pause } from '../../../demo/page/pace.ts'
import { readSettings } from '../../../demo/page/settings.ts'
import { attachSignaling } from '../../../platform/node/signaling/server.ts'
import { openWitness } from '../../../platform/node/witness/open.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const site = join(root, 'dist/demo')
const commandLine = join(root, 'dist/node/cli.js')
const shots = join(root, 'test-results')

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

export interface DemoSite {
  readonly url: string
  readonly signalUrl: string
  stop(): Promise<void>
}

/** Serves the page and, by default, signalling. Without `portWanted`, on a free port. */
export async function startSite(signaling = true, witnessDir?: string, portWanted = 0): Promise<DemoSite> {
  if (!existsSync(join(site, 'index.html'))) throw new Error('build the demo first: npx vite build demo')
  const server = http.createServer((request, response) => {
    void serveFile(request.url ?? '/', response)
  })
  const witness = witnessDir === undefined ? undefined : await openWitness({ dir: witnessDir })
  const introductions = signaling ? attachSignaling(server, { witness }) : undefined
  await new Promise<void>(resolve => server.listen(portWanted, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  return {
    url: `http://127.0.0.1:${port}/`,
    signalUrl: `ws://127.0.0.1:${port}/signal`,
    async stop() {
      await introductions?.close()
      await witness?.close()
      server.closeAllConnections()
      await new Promise(resolve => server.close(resolve))
    },
  }
}

async function serveFile(address: string, response: http.ServerResponse): Promise<void> {
  const path = normalize(new URL(address, 'http://localhost').pathname)
  const file = join(site, path.endsWith('/') ? `${path}index.html` : path)
  try {
    const body = await readFile(file)
    response.writeHead(200, { 'content-type': types[extname(file)] ?? 'application/octet-stream' }).end(body)
  } catch {
    response.writeHead(404).end()
  }
}

/**
 * Runs `harmonydb ARGUMENTS` to its end, and returns what it printed. If the command fails, so does
 * the test.
 */
export async function harmonydb(...given: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, [commandLine, ...given], { stdio: ['ignore', 'pipe', 'pipe'] })
  let out = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (out += chunk.toString()))
  const code = await new Promise<number | null>(resolve => child.on('close', resolve))
  expect(code, out).toBe(0)
  return out
}

export interface NodePeer {
  readonly child: ChildProcess
  readonly dir: string
  stop(): Promise<void>
}

/**
 * Starts a Node peer in this address's room, with its own directory; resolves once it has joined.
 * With `isFirst`, it creates the room.
 */
export async function startNodePeer(
  site: Pick<DemoSite, 'signalUrl'>,
  address: string,
  { isFirst = false } = {},
): Promise<NodePeer> {
  const { room, secret } = readSettings(new URL(address))
  const dir = await mkdtemp(join(tmpdir(), 'harmonydb-demo-'))
  if (isFirst) await harmonydb('init', '--dir', dir, '--room', room)
  const where = ['--dir', dir, '--room', room, '--secret', secret, '--signaling', site.signalUrl, '--port', '0']
  return joinedPeer(spawn(process.execPath, [commandLine, 'serve', '--json', ...where]), dir)
}

/** Gives the page's command to a shell, in a folder that stands for the clone. */
export async function startByCommand(command: string): Promise<NodePeer> {
  const cwd = await mkdtemp(join(tmpdir(), 'harmonydb-demo-'))
  await symlink(join(root, 'dist'), join(cwd, 'dist'))
  const peer = await joinedPeer(spawn('sh', ['-c', `exec ${command} --json`], { cwd }), cwd)
  return { ...peer, dir: join(cwd, /--dir (\S+)/.exec(command)![1]!) }
}

async function joinedPeer(child: ChildProcessWithoutNullStreams, dir: string): Promise<NodePeer> {
  let said = ''
  const closed = new Promise<void>(resolve => child.on('close', () => resolve()))
  const joined = new Promise<void>(resolve => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => {
        said += chunk.toString()
        if (said.includes('"event":"joined"')) resolve()
      })
  })
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM')
    await closed
    await rm(dir, { recursive: true, force: true })
  }
  const outcome = await Promise.race([joined.then(() => 'joined'), closed.then(() => 'ended'), pause(120_000)])
  if (outcome !== 'joined') {
    await stop()
    throw new Error(`the Node peer did not join: ${said}`)
  }
  return { child, dir, stop }
}

/** One tab, as a visitor sees it. */
export class DemoTab {
  readonly page: Page
  /** Requests to other origins; there must be none. */
  readonly strangers: string[] = []

  constructor(page: Page, origin: string) {
    this.page = page
    page.on('request', request => {
      const { protocol, href } = new URL(request.url())
      if (protocol !== 'data:' && protocol !== 'blob:' && !href.startsWith(origin)) this.strangers.push(href)
    })
  }

  static async open(context: BrowserContext, address: string): Promise<DemoTab> {
    const tab = new DemoTab(await context.newPage(), new URL(address).origin)
    await tab.page.goto(address)
    return tab
  }

  part(testId: string): Locator {
    return this.page.getByTestId(testId)
  }

  /** This tab's full peer id; waits until it has one. */
  async id(): Promise<string> {
    await expect(this.part('peer-id')).toHaveAttribute('data-id', /^[0-9a-f]{32}$/)
    return (await this.part('peer-id').getAttribute('data-id')) ?? ''
  }

  members(): Locator {
    return this.part('member')
  }

  /** Waits until this tab is a healthy member of a cluster of this size. */
  async settled(members: number, timeout = 60_000): Promise<void> {
    await expect(this.members()).toHaveCount(members, { timeout })
    await expect(this.part('health')).toHaveAttribute('data-health', 'ok', { timeout })
    await expect(this.page.locator('body')).toHaveAttribute('data-state', 'ok', { timeout })
  }

  async leader(): Promise<string> {
    return (await this.part('leader').getAttribute('data-id')) ?? ''
  }

  async cluster(): Promise<string> {
    return (await this.part('member-count').getAttribute('data-cluster')) ?? ''
  }

  async isLeader(): Promise<boolean> {
    return (await this.part('role').getAttribute('data-role')) === 'leader'
  }

  /**
   * Brings the tab to the front before a click: background tabs draw once a second, and a click
   * waits for two frames.
   */
  private front(): Promise<void> {
    return this.page.bringToFront()
  }

  async click(testId: string): Promise<void> {
    await this.front()
    await this.part(testId).click()
  }

  async screenshot(name: string): Promise<void> {
    await this.front()
    await this.page.screenshot({ path: join(shots, name), fullPage: true })
  }

  async read(consistency: 'linearizable' | 'local'): Promise<void> {
    await this.front()
    await this.part(`consistency-${consistency}`).check()
  }

  /** Puts, and waits for the answer `done` or `refused`. */
  async put(key: string, value: string): Promise<void> {
    await this.part('put-key').fill(key)
    await this.part('put-value').fill(value)
    await this.click('put-button')
  }

  async get(key: string): Promise<void> {
    await this.part('put-key').fill(key)
    await this.click('get-button')
  }

  async expectResult(kind: string, value: string): Promise<void> {
    await expect(this.part('result')).toHaveAttribute('data-kind', kind)
    if (value !== '') await expect(this.part('result-value')).toHaveText(value)
  }

  row(key: string): Locator {
    return this.page.locator(`[data-testid="data-row"][data-key='${key}']`)
  }
}

/** Waits until exactly one tab reports that it leads, and returns it. */
export async function leaderOf(tabs: readonly DemoTab[]): Promise<DemoTab> {
  let leaders: DemoTab[] = []
  await expect
    .poll(async () => {
      const flags = await Promise.all(tabs.map(tab => tab.isLeader()))
      leaders = tabs.filter((_, i) => flags[i])
      return leaders.length
    })
    .toBe(1)
  return leaders[0]!
}

/** Waits until every tab names the same leader, and returns its id. */
export async function sameLeader(tabs: readonly DemoTab[]): Promise<string> {
  let names: string[] = []
  await expect
    .poll(async () => {
      names = await Promise.all(tabs.map(tab => tab.leader()))
      return new Set(names).size === 1 && names[0] !== ''
    })
    .toBe(true)
  return names[0]!
}
