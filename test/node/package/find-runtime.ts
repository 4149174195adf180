/** Finds the other runtimes for `runtimes.test.ts`, or installs them below `node_modules`. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

export interface Runtime {
  /** The environment variable that names its program. */
  readonly variable: string
  readonly program: string
  /** What `--version` begins with. */
  readonly version: RegExp
  readonly source: Source
  /** Before the script. */
  readonly args: readonly string[]
}

interface Source {
  readonly installer: string
  /** The directory follows them. */
  readonly args: readonly string[]
  /** Where the program is in that directory. */
  readonly bin: string
}

const fromNpm = (name: string): Source => ({
  installer: 'npm',
  args: ['install', name, '--no-audit', '--no-fund', '--prefix'],
  bin: 'node_modules/.bin',
})

export const runtimes: Readonly<Record<string, Runtime>> = {
  Bun: { variable: 'BUN', program: 'bun', version: /^\d/, source: fromNpm('bun'), args: ['--no-install'] },
  Deno: {
    variable: 'DENO',
    program: 'deno',
    version: /^deno /,
    source: fromNpm('deno'),
    args: ['run', '--allow-all', '--cached-only'],
  },
}

export type Found = { readonly path: string } | { readonly missing: string }

export function findRuntime({ variable, program, version, source }: Runtime): Found {
  const named = process.env[variable]
  if (named !== undefined) return { path: named }
  const prefix = join(import.meta.dirname, '../../../node_modules/.cache/harmonydb-runtimes', variable)
  const installed = join(prefix, source.bin, program)
  const works = (path: string) => version.test(spawnSync(path, ['--version'], { encoding: 'utf8' }).stdout ?? '')
  const path = [program, installed].find(works)
  if (path !== undefined) return { path }
  const { error, stderr } = spawnSync(source.installer, [...source.args, prefix], { encoding: 'utf8' })
  if (works(installed)) return { path: installed }
  const why = error?.message ?? stderr.trim().split('\n')[0]
  return { missing: `${source.installer} could not install it (${why}); set ${variable} to its program` }
}
