/** An example as its user has it: copied out of the checkout, with the packed package. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { ProcessGroup } from '../other-browsers/driver/process-group.ts'
import { pack, root } from '../package/packing.ts'
import { npm } from '../support/npm.ts'

/** What running an example in the checkout leaves there. */
const generated = new Set(['node_modules', 'dist', '.harmonydb', 'package-lock.json'])

export class App {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-app-')))
  private readonly processes = new ProcessGroup()
  /** What the last start has printed before its address, besides npm's echo of the script. */
  preamble = ''
  /** Undefined while the server is stopped. */
  port: number | undefined

  constructor(name: string, tarball: string) {
    cpSync(join(root, 'examples', name), this.folder, {
      recursive: true,
      filter: path => !generated.has(basename(path)),
    })
    install(this.folder, tarball)
  }

  npm(...args: readonly string[]): string {
    return npm(args, this.folder)
  }

  async start(script: 'start' | 'dev' = 'start', env: Readonly<Record<string, string>> = {}): Promise<void> {
    // Playwright forces colours, of which Node warns if the user has set NO_COLOR.
    const variables = { ...env, PORT: '0', FORCE_COLOR: '0' }
    const started = this.processes.start('npm', ['--prefix', this.folder, 'run', script], variables)
    this.port = Number(await started.printed(/Local: +http:\/\/127\.0\.0\.1:(\d+)\//))
    this.preamble = (await started.printed(/^([\s\S]*?)\n.*Local: /)).replace(/^(>|npm) .*/gm, '').trim()
  }

  /** While `work` runs, the server keeps its connections, and answers nothing. */
  frozen<T>(work: () => Promise<T>): Promise<T> {
    return this.processes.frozen(work)
  }

  /** Kills the server. */
  stop(): Promise<void> {
    this.port = undefined
    return this.processes.kill()
  }

  async dispose(): Promise<void> {
    await this.stop()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }
}

export function packInto(folder: string): string {
  mkdirSync(folder, { recursive: true })
  return join(folder, pack(folder).filename)
}

export const manifestIn = (at: string) => JSON.parse(readFileSync(join(at, 'package.json'), 'utf8'))

export const inCheckout = (name: string): string =>
  join(root, 'node_modules', name === 'typescript' ? 'typescript-native' : name)

/** Installs the packed package, and what the folder's `package.json` names. */
export function install(folder: string, tarball: string): void {
  if (process.env.DEEP === '1')
    npm(['install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', tarball], folder)
  else installByLinks(folder, tarball)
}

/** Unpacks the package, and links the others to those of the checkout, which npm takes long for. */
function installByLinks(folder: string, tarball: string): void {
  const modules = join(folder, 'node_modules')
  const link = (target: string, path: string): void => {
    mkdirSync(dirname(path), { recursive: true })
    rmSync(path, { force: true }) // of an earlier installation
    symlinkSync(target, path)
  }
  mkdirSync(join(modules, 'harmonydb'), { recursive: true })
  execFileSync('tar', ['-xzf', tarball, '--strip-components=1', '-C', join(modules, 'harmonydb')])
  const [own, packed] = [manifestIn(folder), manifestIn(join(modules, 'harmonydb'))]
  const { harmonydb: _, ...wanted } = {
    ...packed.dependencies,
    ...packed.optionalDependencies,
    ...own.dependencies,
    ...own.devDependencies,
  }
  for (const [name, version] of Object.entries(wanted)) {
    const installed = inCheckout(name)
    if (!(name in packed.optionalDependencies) && manifestIn(installed).version !== version)
      throw new Error(`the example pins ${name} ${version}, and the checkout has another version`)
    link(installed, join(modules, name))
  }
  link('../harmonydb/dist/node/cli.js', join(modules, '.bin/harmonydb'))
  link('../vite/bin/vite.js', join(modules, '.bin/vite'))
  if ('vitest' in wanted) link('../vitest/vitest.mjs', join(modules, '.bin/vitest'))
  link('../typescript/bin/tsc', join(modules, '.bin/tsc'))
}

/**
 * A device's way to the app. It is an origin of its own, so it has its own storage. While it is
 * cut, no byte passes: neither of the database, nor of pages or scripts.
 */
export interface Line {
  readonly url: string
  /** For the connections from now on, in each direction. */
  shape: { readonly roundTripMs: number; readonly bytesPerMs: number } | undefined
  /** What a shaped line has delivered to the app. */
  sentBytes: number
  /** What it has delivered to the device. */
  receivedBytes: number
  cut(): void
  mend(): void
  stop(): void
}

export async function qualityOf(app: Pick<App, 'port'>): Promise<Line> {
  const sockets = new Set<Socket>()
  let isCut = false
  const server = createServer({ noDelay: true }, near => {
    if (isCut || app.port === undefined) return void near.destroy()
    const far = connect({ host: '127.0.0.1', port: app.port, noDelay: true })
    if (line.shape === undefined) near.pipe(far).pipe(near)
    else {
      carry(near, far, line.shape, bytes => (line.sentBytes += bytes))
      carry(far, near, line.shape, bytes => (line.receivedBytes += bytes))
    }
    for (const socket of [near, far]) socket.on('error', () => near.destroy())
    sockets.add(near)
    near.on('close', () => {
      sockets.delete(near)
      far.destroy()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = (): void => {
    isCut = true
    for (const socket of sockets) socket.destroy()
  }
  const line: Line = {
    shape: undefined,
    sentBytes: 0,
    receivedBytes: 0,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    cut,
    mend() {
      isCut = false
    },
    stop() {
      cut()
      server.close()
    },
  }
  return line
}

/** What is under way when the device closes its socket is lost. */
function carry(from: Socket, to: Socket, shape: NonNullable<Line['shape']>, count: (bytes: number) => void): void {
  const packetBytes = 1500
  let freeMs = 0
  let delivered = Promise.resolve()
  const later = (bytes: number, deliver: () => void): void => {
    freeMs = Math.max(freeMs, performance.now()) + bytes / shape.bytesPerMs
    const dueMs = freeMs + shape.roundTripMs / 2
    delivered = delivered.then(async () => {
      const restMs = dueMs - performance.now()
      if (restMs > 0 && !to.destroyed) await setTimeout(restMs)
      if (!to.destroyed) deliver()
    })
  }
  from.on('end', () => later(0, () => to.end()))
  from.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length; at += packetBytes) {
      const packet = chunk.subarray(at, at + packetBytes)
      later(packet.length, () => {
        count(packet.length)
        to.write(packet)
      })
    }
  })
}
