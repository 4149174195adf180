/**
 * The package installed from a git URL, outside the checkout. npm then packs the repository itself
 * and runs only its `prepare` script, so that script has to build `dist`.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, it } from 'vitest'
import { npm } from '../support/npm.ts'
import { manifest, nodeProgram } from './consumer.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-git-')))
const repository = join(folder, 'repository')

/** Leaves out the checkout's packages and builds. */
const notCommitted = /[\\/](node_modules|dist|\.git|\.tsbuild|\.demo|test-results)$/

function command(name: string, args: readonly string[], cwd: string): string {
  return execFileSync(name, [...args], { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

afterAll(() => rmSync(folder, { recursive: true, force: true }))

function commit(): void {
  command('git', ['init', '--quiet'], repository)
  command('git', ['add', '--all'], repository)
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid']
  command('git', [...author, 'commit', '--quiet', '--message', 'All'], repository)
}

function install(project: string): string {
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), manifest)
  const options = ['--omit=dev', '--no-audit', '--no-fund', '--prefer-offline']
  npm(['install', ...options, `git+file://${repository}`], project)
  return join(project, 'node_modules/harmonydb/dist')
}

it('npm builds it, in production too', () => {
  // The manifest and the script are real. A stub that writes one file replaces the build tools.
  const real = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Record<string, unknown>
  const { dependencies: _, optionalDependencies: __, ...rest } = real
  const bundler = join(repository, 'bundler')
  mkdirSync(join(bundler, 'dist'), { recursive: true })
  cpSync(join(root, 'scripts'), join(repository, 'scripts'), { recursive: true })
  const devDependencies = { tsdown: 'file:./bundler' }
  writeFileSync(join(repository, 'package.json'), JSON.stringify({ ...rest, devDependencies }))
  writeFileSync(join(repository, '.gitignore'), 'node_modules\n/dist\n')
  writeFileSync(join(bundler, 'package.json'), '{"name":"tsdown","version":"1.0.0"}')
  const script = `import fs from 'node:fs'; fs.mkdirSync('dist/node', { recursive: true }); fs.writeFileSync('dist/node/index.js', '')`
  writeFileSync(join(bundler, 'dist/run.mjs'), script)
  commit()
  expect(existsSync(join(install(join(folder, 'quick')), 'node/index.js'))).toBe(true)
  rmSync(repository, { recursive: true })
})

it.runIf(process.env.DEEP === '1')('it is complete and runs', { timeout: 1_200_000 }, () => {
  cpSync(root, repository, { recursive: true, filter: path => !notCommitted.test(path) })
  commit()
  const project = join(folder, 'whole')
  const dist = install(project)
  for (const file of [
    'node/index.js',
    'node/index.d.ts',
    'node/cli.js',
    'browser/index.js',
    'browser/local.js',
    'browser/store.js',
    'browser/worker.js',
  ])
    expect(existsSync(join(dist, file)), file).toBe(true)
  for (const entry of ['harmonydb', 'harmonydb/local']) {
    rmSync(join(project, 'shop.harmony'), { recursive: true, force: true })
    writeFileSync(join(project, 'program.mjs'), nodeProgram.replace("'harmonydb'", `'${entry}'`))
    expect(JSON.parse(command(process.execPath, ['program.mjs'], project))).toMatchObject({ count: 3, desk: '1' })
  }
})
