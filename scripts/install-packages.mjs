/**
 * Installs the packages of the lock file if `node_modules` differs from it. `npm test` and `npm
 * start` call it, so that they work in a fresh clone.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const repository = fileURLToPath(new URL('..', import.meta.url))
const nodeMin = 26

/**
 * Ends the process if the installation fails. npm has printed the reason.
 * @param root The folder of a package, with a final slash.
 */
export function installPackages(root = repository) {
  if (Number.parseInt(process.versions.node, 10) < nodeMin) {
    console.error(`HarmonyDB needs Node ${nodeMin} or newer; this is ${process.version}`)
    process.exit(1)
  }
  if (isCurrent(root)) return
  const unlock = lock(`${root}.installing`)
  const isInstalled = isCurrent(root) || runNpm(root)
  unlock()
  if (!isInstalled) process.exit(1)
}

function runNpm(root) {
  console.log('installing packages (npm ci)')
  const { status, error } = spawnSync('npm', ['ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd: root,
    stdio: 'inherit',
    shell: process.platform === 'win32',
  })
  if (status !== 0) console.error(error === undefined ? 'npm ci failed' : `cannot start npm: ${error.message}`)
  return status === 0
}

/**
 * Waits until no other process installs here, because `npm ci` begins by deleting `node_modules`.
 * The file names its process, so that a killed one blocks nobody. Call the result to unlock.
 */
function lock(path) {
  for (;;) {
    try {
      writeFileSync(path, String(process.pid), { flag: 'wx' })
      return () => rmSync(path, { force: true })
    } catch (error) {
      if (error.code !== 'EEXIST') throw error
    }
    // The pause also lets the owner of a new file write its id.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
    if (isAbandoned(path)) rmSync(path, { force: true })
  }
}

function isAbandoned(path) {
  try {
    const pid = Number(readFileSync(path, 'utf8'))
    return !(pid > 0 && pid !== process.pid && process.kill(pid, 0))
  } catch (error) {
    return error.code === 'ESRCH'
  }
}

/**
 * Compares the versions in the lock file with those in the file that npm leaves in `node_modules`.
 */
function isCurrent(root) {
  const installedPath = `${root}node_modules/.package-lock.json`
  if (!existsSync(installedPath)) return false
  try {
    const wanted = versionsOf(readFileSync(`${root}package-lock.json`, 'utf8'))
    const installed = versionsOf(readFileSync(installedPath, 'utf8'))
    for (const [path, { version, optional }] of wanted) {
      const found = installed.get(path)
      // Optional packages for other platforms are not installed.
      if (found === undefined ? !optional : found.version !== version) return false
    }
    return true
  } catch {
    return false
  }
}

function versionsOf(text) {
  const { packages } = JSON.parse(text)
  const versions = new Map()
  for (const [path, { version, optional, devOptional, peer }] of Object.entries(packages)) {
    if (path !== '')
      versions.set(path, { version, optional: optional === true || devOptional === true || peer === true })
  }
  return versions
}
