/** Runs git for a release. */
import { spawnSync } from 'node:child_process'

/** Returns the output, or undefined for the status 1, by which git answers "no" or "none". */
export function askGit(cwd: string, ...args: string[]): string | undefined {
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd, encoding: 'utf8' })
  if (status === 0) return stdout
  if (status === 1 && stderr === '') return undefined
  throw new Error(`git ${args.join(' ')} failed: ${error?.message ?? stderr.trim()}`)
}

export function git(cwd: string, ...args: string[]): string {
  const output = askGit(cwd, ...args)
  if (output === undefined) throw new Error(`git ${args.join(' ')} failed with status 1`)
  return output
}
