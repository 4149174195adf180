/** Provides newer validators for the jobs of a soak. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { Job } from '../runner/plan.mjs'
import { root } from '../runner/selection.mjs'
import { npm } from '../support/npm.ts'

export type Setup = Pick<Job, 'cwd'>

const validators = ['zod', 'valibot', 'arktype']
const notCopied = ['.git', '.cache', '.demo', '.tsbuild', 'test-results']

/** In a copy of the checkout, so that the checkout keeps its pinned versions. */
export function withNewestValidators(): Setup {
  const cwd = mkdtempSync(join(tmpdir(), 'harmonydb-validators-'))
  process.once('exit', () => rmSync(cwd, { recursive: true, force: true }))
  cpSync(root, cwd, { recursive: true, verbatimSymlinks: true, filter: path => !notCopied.includes(basename(path)) })
  const newest = validators.map(name => `${name}@latest`)
  npm(['install', '--save-dev', '--ignore-scripts', '--no-audit', '--no-fund', ...newest], cwd)
  console.log(npm(['ls', '--depth=0', ...validators], cwd))
  return { cwd }
}
