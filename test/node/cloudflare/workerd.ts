/**
 * Runs a worker on workerd, the runtime of Cloudflare's Workers, on loopback only.
 *
 *   describeOnWorkerd('a room', () => {
 *     test('outlasts a crash', async () => {
 *       const cloud = await startCloud({ limits: { roomBytesMax: 1_000_000 } })
 *       const { link } = await cloud.share()
 *       await cloud.restart()
 *       const friend = await cloud.join(link)
 *     })
 *   })
 *
 * A test that looks into an object, or resets it, passes a `source` with a subclass of `Room`.
 * miniflare and wrangler are large, so they are in `packages/`, and are installed at first use.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { beforeAll, describe, expect, onTestFailed, onTestFinished } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/index.ts'
import { miniflareOptions, type WorkerOptions } from '../../support/miniflare.ts'

const repository = join(import.meta.dirname, '../../..')
const packages = join(import.meta.dirname, 'packages/')

const system = `${process.platform} ${process.arch}`
const systems = ['darwin arm64', 'darwin x64', 'linux arm64', 'linux x64', 'win32 x64']

/** Why workerd cannot run here, if it cannot. */
function obstacle(): string | undefined {
  if (!systems.includes(system)) return `workerd has no build for ${system}`
  if (process.platform !== 'linux') return undefined
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
  const [major = 0, minor = 0] = (header.glibcVersionRuntime ?? '').split('.').map(Number)
  return major > 2 || minor >= 35 ? undefined : 'workerd needs glibc 2.35 or newer'
}

/** Like `describe`. Where workerd cannot run, the tests are skipped, and their name says why. */
export function describeOnWorkerd(name: string, tests: () => void): void {
  const reason = obstacle()
  describe.skipIf(reason !== undefined)(reason === undefined ? name : `${name} (skipped: ${reason})`, () => {
    beforeAll(() => void installed())
    tests()
  })
}

let isInstalled = false

/** The folder that has miniflare and wrangler in its `node_modules`. */
export function installed(): string {
  // In a process of its own, because the script ends its process if npm fails.
  const program = `import('./scripts/install-packages.mjs').then(it => it.installPackages(process.argv[1]))`
  if (!isInstalled) execFileSync(process.execPath, ['-e', program, packages], { cwd: repository, stdio: 'pipe' })
  isInstalled = true
  return packages
}

interface Miniflare {
  readonly ready: Promise<URL>
  /** Ends workerd with SIGKILL. */
  dispose(): Promise<void>
}

export interface CloudOptions {
  /**
   * The worker, in TypeScript. It exports `default` and `Room`. It can import
   * `harmonydb/cloudflare`, and sources by their path from the repository's root.
   */
  readonly source?: string
  /** The variable `HARMONYDB_LIMITS`. */
  readonly limits?: unknown
  /** Further settings of the worker. Its `variables` replace `limits`. */
  readonly miniflare?: Pick<WorkerOptions, 'binding' | 'compatibilityDate' | 'variables'>
}

async function bundle(contents: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: repository, loader: 'ts' },
    alias: { 'harmonydb/cloudflare': join(repository, 'platform/cloudflare/entry.ts') },
    external: ['cloudflare:*'],
    conditions: ['workerd'],
    bundle: true,
    format: 'esm',
    target: 'es2023',
    write: false,
    logLevel: 'silent',
  })
  return outputFiles[0]!.text
}

/** One workerd with its disk and its port, and the devices that use it. */
export class Cloud {
  /** What workerd and the worker have printed, in all runs. */
  log = ''
  private readonly folder = mkdtempSync(join(tmpdir(), 'harmonydb-workerd-'))
  private readonly devices: Database[] = []
  private options: CloudOptions = {}
  private running: Miniflare | undefined
  private port = 0
  private places = 0

  get http(): string {
    return `http://127.0.0.1:${this.port}`
  }

  get via(): string {
    return `ws://127.0.0.1:${this.port}/signal`
  }

  /** Keeps the disk, the port, and the options that `changes` does not name. */
  async start(changes: CloudOptions = {}): Promise<void> {
    this.options = { ...this.options, ...changes }
    const { source = `export { default, Room } from 'harmonydb/cloudflare'`, limits, miniflare } = this.options
    const library = createRequire(installed())('miniflare') as { Miniflare: new (options: object) => Miniflare }
    const options = miniflareOptions({
      script: await bundle(source),
      dir: join(this.folder, 'objects'),
      port: this.port,
      variables: limits === undefined ? {} : { HARMONYDB_LIMITS: limits },
      onLog: message => (this.log += `${message}\n`),
      ...miniflare,
    })
    this.running = new library.Miniflare(options)
    this.port = Number((await this.running.ready).port)
  }

  /** Like `kill -9`: no object and no socket is told. */
  async kill(): Promise<void> {
    const { running } = this
    this.running = undefined
    await running?.dispose()
  }

  async restart(changes: CloudOptions = {}): Promise<void> {
    await this.kill()
    await this.start(changes)
  }

  /** Asks a route of the test's own worker. With a body, the request is a POST. */
  async json<T>(path: string, body?: unknown): Promise<T> {
    const sent = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
    // A connection that is kept would be dead after a restart.
    const response = await fetch(`${this.http}${path}`, { ...sent, headers: { connection: 'close' } })
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`)
    return (await response.json()) as T
  }

  /** Copies all objects, between a kill and a start. The result puts the copy back in that way. */
  async backUp(): Promise<() => Promise<void>> {
    const [objects, copy] = [join(this.folder, 'objects'), join(this.folder, 'backup')]
    const replace = async (from: string, to: string): Promise<void> => {
      await this.kill()
      rmSync(to, { recursive: true, force: true })
      cpSync(from, to, { recursive: true })
      await this.start()
    }
    await replace(objects, copy)
    return () => replace(copy, objects)
  }

  /** The SQLite files of all objects. */
  files(): string[] {
    return readdirSync(this.folder, { recursive: true, encoding: 'utf8' })
      .filter(name => /^objects.*\.sqlite(-wal)?$/.test(name))
      .map(name => join(this.folder, name))
  }

  /** Opens a database on disk. The same `place` opens the same device again. */
  async device(place = `device-${this.places++}`): Promise<Database> {
    const db = await openDatabase({ name: 'db', storage: { dir: join(this.folder, place) } })
    this.devices.push(db)
    return db
  }

  /** Makes a room with a witness, and waits until the witness has it. */
  async share(given?: Database): Promise<{ readonly db: Database; readonly link: string }> {
    const db = given ?? (await this.device())
    const link = await db.cluster.share({ via: this.via, witness: true })
    await expect.poll(() => db.cluster.status().witness).toBe('ok')
    return { db, link }
  }

  async join(link: string, place?: string): Promise<Database> {
    const db = await this.device(place)
    await db.cluster.join(link)
    return db
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.devices.splice(0).map(db => db.close()))
    await this.kill()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Starts workerd for the current test. If the test fails, the log is shown. */
export async function startCloud(options: CloudOptions = {}): Promise<Cloud> {
  const cloud = new Cloud()
  onTestFinished(() => cloud.close())
  onTestFailed(() => console.error(`the log of workerd:\n${cloud.log}`))
  await cloud.start(options)
  return cloud
}
