/**
 * An app of a guide, such as docs/hosts/frameworks.md: its files and commands as they stand there,
 * with the packed package. Only `npm install` is replaced, by links to the pinned packages of this
 * folder.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Example, examplesIn, pathOf, root } from '../../manual/markdown.ts'
import { ProcessGroup, type Started } from '../../other-browsers/driver/process-group.ts'

export const packages = join(root, 'test/apps/recipes/')

/** The real `npx` would download a program that it does not find. */
const npx = `npx() {
  case $1 in
    harmonydb) node node_modules/harmonydb/dist/node/cli.js "\${@:2}" ;;
    *) "$RECIPE_PROGRAMS/$1" "\${@:2}" ;;
  esac
}`

/** @param heading One of the recipes, or the path of a page whose recipe blocks are one app. */
function blocksOf(heading: string): Example[] {
  if (heading.endsWith('.md'))
    return examplesIn(heading, readFileSync(`${root}${heading}`, 'utf8')).filter(({ kind }) => kind.endsWith('recipe'))
  const sections = readFileSync(`${root}docs/hosts/frameworks.md`, 'utf8').split(/^## /m)
  return examplesIn(heading, sections.find(text => text.startsWith(`${heading}\n`))!)
}

export class Recipe {
  readonly folder: string
  private readonly processes = new ProcessGroup()
  private server: Started | undefined
  private commands: readonly string[] = []
  /** Undefined while the server is stopped. */
  port: number | undefined

  /** @param folder Inside the checkout, because Turbopack follows no link out of its root. */
  constructor(folder: string, tarball: string) {
    this.folder = folder
    this.write('package.json', '{ "type": "module" }')
    mkdirSync(this.installed('harmonydb'), { recursive: true })
    execFileSync('tar', ['-xzf', tarball, '--strip-components=1', '-C', this.installed('harmonydb')])
  }

  /** Takes the packages, files and commands under a heading, over those that it has. */
  follow(heading: string): void {
    const blocks = blocksOf(heading)
    const script = blocks.find(({ kind }) => kind === 'sh recipe')!
    const [install, ...commands] = script.text.split('\n')
    this.commands = commands
    this.link(.../^npm install (?:-D )?(.+)/.exec(install!)![1]!.split(' '))
    for (const file of blocks) if (file !== script) this.copy(heading, pathOf(file))
  }

  link(...names: readonly string[]): void {
    for (const name of names) {
      mkdirSync(dirname(this.installed(name)), { recursive: true })
      symlinkSync(join(packages, 'node_modules', name), this.installed(name))
    }
  }

  copy(heading: string, path: string, edit = (text: string) => text): void {
    const { text } = blocksOf(heading).find(block => block.kind !== 'sh recipe' && pathOf(block) === path)!
    // Otherwise a package of the checkout would stand in for one that the reader lacks.
    for (const [, name] of text.matchAll(/ from '((?:@[\w-]+\/)?[\w-]+)['/]/g))
      assert(existsSync(this.installed(name!)), `${path} imports ${name}, which the recipe does not install`)
    this.write(path, edit(text))
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.folder, path)), { recursive: true })
    writeFileSync(join(this.folder, path), text)
  }

  /** Runs the commands, and resolves once the last one serves. */
  start(env: Readonly<Record<string, string>> = {}): Promise<void> {
    return this.run(this.commands, env)
  }

  /** Runs commands that end by themselves, and returns what they have printed. */
  finish(env: Readonly<Record<string, string>> = {}): string {
    const { args, variables } = this.shellFor(this.commands, env)
    return execFileSync('bash', args, {
      env: { ...process.env, ...variables },
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: 240_000,
    })
  }

  /** Kills the server, and runs the last command again. */
  async crash(): Promise<void> {
    await this.stop()
    await this.run(this.commands.slice(-1), {})
  }

  /** The end of what the commands have printed. */
  async output(): Promise<string> {
    return (await this.server?.printed(/^(.*)$/s)) ?? ''
  }

  async dispose(): Promise<void> {
    await this.stop()
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 })
  }

  private async run(commands: readonly string[], env: Readonly<Record<string, string>>): Promise<void> {
    const { args, variables } = this.shellFor(commands, env)
    this.server = this.processes.start('bash', args, variables)
    this.port = Number(await this.server.printed(/(?:^|Local: +)http:\/\/127\.0\.0\.1:(\d+)[/\n]/m))
  }

  private shellFor(commands: readonly string[], env: Readonly<Record<string, string>>) {
    const script = [npx, 'cd "$0"', ...commands]
      .join('\n')
      .replace(/vite preview$/, '$& --host 127.0.0.1 --port 0')
      .replace(/next start$/, '$& --hostname 127.0.0.1 --port 0')
    const variables = { ...env, PORT: '0', RECIPE_PROGRAMS: join(packages, 'node_modules/.bin') }
    return { args: ['-euc', script, this.folder], variables }
  }

  private stop(): Promise<void> {
    this.port = undefined
    return this.processes.kill()
  }

  private installed(name: string): string {
    return join(this.folder, 'node_modules', name)
  }
}
