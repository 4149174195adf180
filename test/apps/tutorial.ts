/**
 * The project of a reader of docs/tutorials/: its files and commands as they stand there, with the
 * packed package. Servers take any free port, and `npm install` takes the checkout's versions.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { examplesIn, pathOf, root } from '../manual/markdown.ts'
import { ProcessGroup, type Started } from '../other-browsers/driver/process-group.ts'
import { inCheckout, install, manifestIn } from './app.ts'

export const textOf = (page: string): string => readFileSync(`${root}docs/tutorials/${page}.md`, 'utf8')

/** Without these, npm would look for updates, and download a program that it does not find. */
const variables = { npm_config_offline: 'true', npm_config_update_notifier: 'false', FORCE_COLOR: '0' }

const withPorts = (file: string, signaling: number | undefined): string =>
  file.replace(':8787/', `:${signaling}/`).replace('.listen(3000,', '.listen(0,')

export interface Terminal extends Started {
  kill(): Promise<void>
}

export class Tutorial {
  private readonly parent = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-tutorial-')))
  private readonly tarball: string
  private readonly terminals: Terminal[] = []
  private folder = this.parent
  /** Undefined while the server is stopped. */
  port: number | undefined

  constructor(tarball: string) {
    this.tarball = tarball
  }

  /**
   * Writes the files of a numbered step, and runs its commands.
   * @param port Replaces that of the signalling server in the files.
   * @returns The commands that do not end by themselves, for `serve` or `start`.
   */
  follow(page: string, step: number, port = this.port): string[] {
    const section = textOf(page)
      .split(/^## /m)
      .find(text => text.startsWith(`${step}. `))
    assert(section, `${page} has no step ${step}`)
    const lasting: string[] = []
    for (const block of examplesIn(page, section)) {
      if (block.kind !== 'sh tutorial') this.write(pathOf(block), withPorts(block.text, port))
      else
        for (const command of block.text.split('\n')) {
          if (/--port |^node \w+\.js/.test(command)) lasting.push(command)
          else if (command.startsWith('npm install ')) this.install(command)
          else this.run(command)
        }
    }
    return lasting
  }

  /** A `cd` holds for later commands, too. */
  run(command: string): void {
    const options = { cwd: this.folder, env: { ...process.env, ...variables }, stdio: 'pipe' } as const
    // The error of a failed command quotes only its stderr.
    this.folder = String(execFileSync('bash', ['-c', `{ ${command}; } >&2 && pwd`], options)).trim()
  }

  start(command: string): Terminal {
    const group = new ProcessGroup()
    const started = group.start('bash', ['-c', `cd "$0" && ${command}`, this.folder], variables)
    const terminal = { ...started, kill: () => group.kill() }
    this.terminals.push(terminal)
    return terminal
  }

  async serve([command, ...others]: readonly string[]): Promise<Terminal> {
    assert(command !== undefined && others.length === 0, 'a step starts one server')
    // Vite takes a killed predecessor for alive until the system has reaped that process.
    const forVite = command.includes('npx vite') ? ' --bypass-lock' : ''
    const server = this.start(command.replace(/--port \d+/, `--host 127.0.0.1 --port 0${forVite}`))
    this.port = Number(await server.printed(/\/\/127\.0\.0\.1:(\d+)\D/))
    return server
  }

  pathOf(file: string): string {
    return join(this.folder, file)
  }

  /** Changes a file, as the text of a step asks the reader to. */
  edit(file: string, change: (text: string) => string): void {
    const text = readFileSync(this.pathOf(file), 'utf8')
    assert.notEqual(change(text), text, `nothing changes in ${file}`)
    this.write(file, change(text))
  }

  /** Kills all that runs. */
  async stop(): Promise<void> {
    this.port = undefined
    for (const terminal of this.terminals.splice(0)) await terminal.kill()
  }

  async dispose(): Promise<void> {
    await this.stop()
    rmSync(this.parent, { recursive: true, force: true, maxRetries: 5 })
  }

  private install(command: string): void {
    const names = command
      .split(' ')
      .slice(2)
      .filter(word => !word.startsWith('-'))
    const manifest = manifestIn(this.folder)
    // Only the first installation names the package itself.
    if (!existsSync(this.pathOf('node_modules'))) assert.equal(names.shift(), `../${basename(this.tarball)}`)
    const added = Object.fromEntries(names.map(name => [name, manifestIn(inCheckout(name)).version]))
    this.write('package.json', JSON.stringify({ ...manifest, dependencies: { ...manifest.dependencies, ...added } }))
    install(this.folder, this.tarball)
  }

  private write(path: string, text: string): void {
    mkdirSync(dirname(join(this.folder, path)), { recursive: true })
    writeFileSync(join(this.folder, path), text)
  }
}
