/**
 * Shared by the tests of the command line and of killed processes: HarmonyDB's Node entry and
 * command line, bundled into a folder of this process, commands that run to their end, and `serve`
 * as a watched process.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { build, type Plugin } from 'esbuild'
import { runCommandLine } from '../../tools/cli/run.ts'
import { bundlesOf } from './bundles.ts'

const root = join(import.meta.dirname, '../..')
/** Only ends what hangs: a busy machine takes ten times as long as a quiet one. */
const commandMsMax = 150_000

export interface Bundle {
  readonly cli: string
  /** The package's entry in Node. */
  readonly index: string
  /** `harmonydb/host`. */
  readonly host: string
  readonly childPuts: string
  readonly childScript: string
  readonly childMemory: string
}

let plain: Promise<Bundle> | undefined

/** Built once in a process, which runs many test files. */
export function bundle(): Promise<Bundle> {
  plain ??= bundleWith([])
  return plain
}

export async function bundleWith(plugins: Plugin[]): Promise<Bundle> {
  const bundles = bundlesOf(process.ppid)
  mkdirSync(bundles, { recursive: true })
  const outdir = mkdtempSync(join(bundles, 'bundle-'))
  await build({
    absWorkingDir: root,
    entryPoints: {
      cli: 'tools/cli/main.ts',
      index: 'platform/node/entry.ts',
      host: 'platform/node/hosting/entry.ts',
      childPuts: 'test/node/child-puts.ts',
      childScript: 'test/node/child-script.ts',
      childMemory: 'test/node/child-memory.ts',
    },
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    packages: 'external',
    plugins,
    outdir,
    outExtension: { '.js': '.mjs' },
  })
  return {
    cli: join(outdir, 'cli.mjs'),
    index: join(outdir, 'index.mjs'),
    host: join(outdir, 'host.mjs'),
    childPuts: join(outdir, 'childPuts.mjs'),
    childScript: join(outdir, 'childScript.mjs'),
    childMemory: join(outdir, 'childMemory.mjs'),
  }
}

export interface TemporaryFolder {
  readonly path: string
  in(name: string): string
  remove(): void
}

export function temporaryFolder(): TemporaryFolder {
  const path = mkdtempSync(join(tmpdir(), 'harmonydb-test-'))
  return { path, in: name => join(path, name), remove: () => rmSync(path, { recursive: true, force: true }) }
}

export interface Ended {
  readonly status: number | null
  readonly out: string
  readonly err: string
}

/** The lines of a command's output. */
export const linesOf = (text: string): string[] => text.trimEnd().split('\n')

export interface RunOptions {
  readonly cwd?: string
  readonly stdin?: string | Uint8Array
  readonly env?: Readonly<Record<string, string>>
  /** Limits the size of every file, in KiB, to simulate a full disk. Needs bash. */
  readonly fileKibMax?: number
  /** Closes the reading end of standard output after the first bytes. */
  readonly hangUp?: boolean
}

/** Removes variables that the calling shell may have set. */
function environment(extra: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const unset = { HARMONYDB_SECRET: undefined, HARMONYDB_HOST_KEY: undefined, HARMONYDB_METRICS_TOKEN: undefined }
  return { ...process.env, ...unset, ...extra }
}

/** The program and its arguments. */
function commandOf(script: string, args: readonly string[], { fileKibMax }: RunOptions): [string, string[]] {
  if (fileKibMax === undefined) return [process.execPath, [script, ...args]]
  const limited = `ulimit -f ${fileKibMax}; exec "$@"`
  return ['bash', ['-c', limited, 'bash', process.execPath, script, ...args]]
}

/** Runs one command to its end. A command that takes too long is killed, and its status is null. */
export function run(script: string, args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const child = spawn(...commandOf(script, args, options), {
    cwd: options.cwd ?? tmpdir(),
    env: environment(options.env),
    stdio: 'pipe',
  })
  let out = ''
  let err = ''
  child.stdout.setEncoding('utf8').on('data', text => {
    out += text
    if (options.hangUp === true) child.stdout.destroy()
  })
  child.stderr.setEncoding('utf8').on('data', text => {
    err += text
  })
  child.stdin.on('error', () => {}) // the command may exit before it has read everything
  child.stdin.end(options.stdin ?? '')
  const limit = setTimeout(() => child.kill('SIGKILL'), commandMsMax)
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', status => {
      clearTimeout(limit)
      resolve({ status, out, err })
    })
  })
}

/**
 * Runs one command in this process, in a tenth of the time. Not for tests of pipes, signals, the
 * environment or the working directory.
 */
export async function runHere(args: readonly string[], untilStopped = forEver): Promise<Ended> {
  let out = ''
  let err = ''
  const raw = async (content: Uint8Array | string): Promise<void> => {
    out += typeof content === 'string' ? content : new TextDecoder().decode(content)
  }
  const note = (text: string): void => {
    err += `${text}\n`
  }
  const output = { raw, line: (text: string) => raw(`${text}\n`), note }
  const status = await runCommandLine(args, { output, version: '1.2.3', untilStopped })
  return { status, out, err }
}

const forEver = (): Promise<string> => new Promise(() => {})

/** Runs the text of a module to its end. */
export const runText = (module: string, options: RunOptions = {}): Promise<Ended> =>
  run('--input-type=module', ['-e', module], options)

/** A process whose lines of standard output are watched. */
export class Watched {
  readonly process: ChildProcess
  readonly lines: string[] = []
  err = ''
  private status: number | null | undefined
  private readonly waiting = new Set<() => void>()

  constructor(script: string, args: readonly string[], options: RunOptions = {}) {
    this.process = spawn(...commandOf(script, args, options), {
      cwd: options.cwd ?? tmpdir(),
      env: environment(options.env),
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const { stdout, stderr } = this.process
    if (stdout === null || stderr === null) throw new Error('no pipes')
    createInterface({ input: stdout }).on('line', line => {
      this.lines.push(line)
      this.wake()
    })
    stderr.setEncoding('utf8').on('data', text => {
      this.err += text
    })
    this.process.once('close', status => {
      this.status = status
      this.wake()
    })
  }

  /** Waits for the first line for which `pick` returns a value. */
  async line<T>(pick: (line: string) => T | undefined, what: string, timeoutMs = commandMsMax): Promise<T> {
    let seen = 0
    return this.until(
      () => {
        for (; seen < this.lines.length; seen++) {
          const picked = pick(this.lines[seen] as string)
          if (picked !== undefined) return picked
        }
        return undefined
      },
      what,
      timeoutMs,
    )
  }

  /** Waits for the exit status; null if a signal ended the process. */
  async ended(timeoutMs = commandMsMax): Promise<number | null> {
    const end = await this.until(() => this.status !== undefined && { status: this.status }, 'its end', timeoutMs)
    return end.status
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    if (this.status === undefined) this.process.kill(signal)
    try {
      return await this.ended()
    } catch (error) {
      this.process.kill('SIGKILL')
      throw error
    }
  }

  private async until<T>(find: () => T | undefined | false, what: string, timeoutMs: number): Promise<T> {
    const deadline = performance.now() + timeoutMs
    for (;;) {
      const found = find()
      if (found !== undefined && found !== false) return found
      const leftMs = deadline - performance.now()
      if (leftMs <= 0 || (this.status !== undefined && what !== 'its end')) {
        const said = [...this.lines.slice(-20), this.err].join('\n')
        throw new Error(`${what} did not come (status ${this.status}); the process said:\n${said}`)
      }
      await new Promise<void>(resolve => {
        const timer = setTimeout(wake, Math.min(leftMs, 1_000))
        const { waiting } = this
        function wake(): void {
          clearTimeout(timer)
          waiting.delete(wake)
          resolve()
        }
        waiting.add(wake)
      })
    }
  }

  private wake(): void {
    for (const wake of [...this.waiting]) wake()
  }
}

export interface Listening {
  /** http://host:port/ */
  readonly url: string
  /** ws://host:port/signal */
  readonly signal: string
  readonly peer: string
}

/** Makes the directory the first member of a new room, as `serve` needs before its first start. */
export async function initRoom(dir: string, room: string): Promise<void> {
  const { status, err } = await runHere(['init', '--dir', dir, '--room', room])
  if (status !== 0) throw new Error(err)
}

/** Starts `harmonydb serve` and waits until it listens. */
export async function startServe(
  script: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<Watched & Listening> {
  const watched = new Watched(script, ['serve', '--port', '0', '--json', ...args], options)
  try {
    const listening = await watched.line(line => eventOf(line, 'listening'), 'listening')
    return Object.assign(watched, listening as unknown as Listening)
  } catch (error) {
    watched.process.kill('SIGKILL')
    throw error
  }
}

/** The fields of a line of `serve --json` if it reports this event. */
export function eventOf(line: string, event: string): Readonly<Record<string, unknown>> | undefined {
  const told = JSON.parse(line) as Readonly<Record<string, unknown>>
  return told.event === event ? told : undefined
}
