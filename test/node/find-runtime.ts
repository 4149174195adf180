/** Finds the other runtimes for `runtimes.test.ts`, or installs them from conda-forge. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

export interface Runtime {
  /** The environment variable that names its program. */
  readonly variable: string
  readonly program: string
  /** What `--version` begins with. */
  readonly version: RegExp
  readonly condaPackage: string
  /** Before the script. */
  readonly args: readonly string[]
}

export const runtimes: Readonly<Record<string, Runtime>> = {
  'Node 22': { variable: 'NODE22', program: 'node', version: /^v22\./, condaPackage: 'nodejs=22', args: [] },
  'Node 24': { variable: 'NODE24', program: 'node', version: /^v24\./, condaPackage: 'nodejs=24', args: [] },
  Bun: { variable: 'BUN', program: 'bun', version: /^\d/, condaPackage: 'bun', args: ['--no-install'] },
  Deno: {
    variable: 'DENO',
    program: 'deno',
    version: /^deno /,
    condaPackage: 'deno',
    args: ['run', '--allow-all', '--cached-only'],
  },
}

/** Undefined if the runtime is not installed, and neither is `micromamba`. */
export function findRuntime({ variable, program, version, condaPackage }: Runtime): string | undefined {
  const named = process.env[variable]
  if (named !== undefined) return named
  const prefix = join(import.meta.dirname, '../../node_modules/.cache/harmonydb-runtimes', variable)
  const installed = join(prefix, 'bin', program)
  const works = (path: string) => version.test(spawnSync(path, ['--version'], { encoding: 'utf8' }).stdout ?? '')
  const found = [program, installed].find(works)
  if (found !== undefined) return found
  const args = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', condaPackage]
  const { error, status, stderr } = spawnSync('micromamba', args, { encoding: 'utf8' })
  if (error !== undefined) return undefined
  if (status !== 0)
    throw new Error(`micromamba cannot install ${condaPackage}; set ${variable} to its program\n${stderr}`)
  return installed
}
