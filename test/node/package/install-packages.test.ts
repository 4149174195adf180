/**
 * How `npm start` and `npm test` install the packages of a fresh clone, whatever the environment.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { npm } from '../../support/npm.ts'
import { temporaryFolder } from '../cli-kit.ts'

test('installs the build tools with NODE_ENV=production, too', () => {
  const folder = temporaryFolder()
  try {
    cpSync(fileURLToPath(new URL('../../../scripts', import.meta.url)), folder.in('scripts'), { recursive: true })
    mkdirSync(folder.in('tool'))
    writeFileSync(folder.in('tool/package.json'), '{"name":"tool","version":"1.0.0"}')
    writeFileSync(folder.in('package.json'), '{"name":"clone","devDependencies":{"tool":"file:tool"}}')
    npm(['install', '--package-lock-only', '--include=dev', '--no-audit'], folder.path)
    const program = `import('./scripts/install-packages.mjs').then(scripts => scripts.installPackages())`
    const env = { ...process.env, NODE_ENV: 'production', npm_config_update_notifier: 'false' }
    execFileSync(process.execPath, ['-e', program], { cwd: folder.path, stdio: 'pipe', env })
    expect(existsSync(folder.in('node_modules/tool/package.json'))).toBe(true)
  } finally {
    folder.remove()
  }
})
