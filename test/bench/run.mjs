/**
 * `npm run bench`: installs and builds what is missing, then bundles the benchmarks and runs them.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { installPackages } from '../../scripts/install-packages.mjs'

const root = fileURLToPath(new URL('../..', import.meta.url))
const args = process.argv.slice(2)

const isForHelp = args.includes('--help') || args.includes('-h')
if (!existsSync(join(root, 'node_modules/esbuild'))) installPackages()
const isBuilt = ['node', 'browser'].every(name => existsSync(join(root, 'dist', name, 'index.js')))
if (!isBuilt && !args.includes('--module') && !isForHelp) {
  console.error('building HarmonyDB (tsdown)')
  const tsdown = join(root, 'node_modules/tsdown/dist/run.mjs')
  const { status } = spawnSync(process.execPath, [tsdown], { cwd: root, stdio: ['ignore', 2, 2] })
  if (status !== 0) process.exit(1)
}

// Below node_modules, so that imports find the packages, and the data is not on a RAM disk.
const scratchDir = join(root, 'node_modules/.cache', `harmonydb-bench-${process.pid}`)
mkdirSync(scratchDir, { recursive: true })
let status = 1
try {
  const { build } = await import('esbuild')
  await build({
    entryPoints: [
      'main.ts',
      'child.ts',
      'case-child.ts',
      'documents-child.ts',
      'threads-worker.ts',
      'replication-child.ts',
      'guests-child.ts',
      'host-child.ts',
      'ways/way-child.ts',
      'traffic/worker.ts',
      'sync/leader.ts',
      'sync/lone-device.ts',
      'sync/lone-server.ts',
    ].map(name => fileURLToPath(new URL(name, import.meta.url))),
    outdir: scratchDir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'warning',
  })
  const { main } = await import(pathToFileURL(join(scratchDir, 'main.mjs')).href)
  status = await main({ root, childScript: join(scratchDir, 'child.mjs'), scratchDir }, args)
} finally {
  rmSync(scratchDir, { recursive: true, force: true })
}
process.exitCode = status
