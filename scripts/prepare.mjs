/**
 * npm runs `prepare`, and no other script, when it packs the package for an installation from a git
 * URL. The repository has no `dist`, so this builds it. In a checkout it does nothing: there
 * `npm start`, `npm test` and `npm run build` build what they need.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const { npm_config_user_agent: agent = '', npm_package_resolved: packed } = process.env
// npm names the package only while it packs. Other package managers have no such mark.
const isPacking = packed !== undefined || !agent.startsWith('npm/')
const bundler = `${root}node_modules/tsdown/dist/run.mjs`

if (isPacking && !existsSync(`${root}dist/node/index.d.ts`) && existsSync(bundler)) {
  const { status } = spawnSync(process.execPath, [bundler], { cwd: root, stdio: 'inherit' })
  process.exitCode = status ?? 1
}
