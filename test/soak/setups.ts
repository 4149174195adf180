/** Provides another Node, or newer validators, for the jobs of a soak. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, delimiter, dirname, isAbsolute, join } from 'node:path'
import { findRuntime, runtimes } from '../node/package/find-runtime.ts'
import type { Job } from '../runner/plan.mjs'
import { root } from '../runner/selection.mjs'
import { npm } from '../support/npm.ts'

export type Setup = Pick<Job, 'node' | 'cwd' | 'env'>

/** @throws If that Node is missing: a soak that skips it would prove nothing about it. */
export function inNode(runtime: string): Setup {
  const found = findRuntime(runtimes[runtime]!)
  if ('missing' in found) throw new Error(`${runtime} is missing: ${found.missing}`)
  const node = found.path
  // Tests start `node` and `npm` by their names, too.
  return isAbsolute(node) ? { node, env: { PATH: `${dirname(node)}${delimiter}${process.env.PATH}` } } : { node }
}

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
