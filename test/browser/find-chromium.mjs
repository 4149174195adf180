/**
 * Finds Chromium on this machine, and installs it if there is none. Plain JavaScript without
 * packages, because the test runner asks before anything is installed.
 */
import { spawnSync } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'

/**
 * The headless shell is the same engine without the browser's own window, which takes half of the
 * processor time of a test.
 */
const shell = 'chromium-headless-shell'
const names = [shell, 'chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable']
const folders = ['/usr/bin', '/usr/local/bin', '/snap/bin', ...(process.env.PATH ?? '').split(delimiter)]
const elsewhere = [
  '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome',
  '/Applications/Chromium.app/Contents/MacOS/Chromium',
]

export const chromiumAdvice = `Chromium was not found. Do one of these:
  - set CHROMIUM_PATH to a Chromium or Chrome (114 or newer);
  - install it: apt-get install chromium (Debian), dnf install chromium (Fedora), brew install --cask chromium (macOS);
  - run this as root on a system with apt-get: then it is installed.`

/**
 * @param {{ isWhole?: boolean }} [options] `isWhole`: not the headless shell, which lacks some
 *   features, such as the back/forward cache.
 * @returns {string | undefined} The path of an executable.
 * @throws {Error} If CHROMIUM_PATH is not an executable: another browser must not be tested
 *   silently.
 */
export function findChromium({ isWhole = false } = {}) {
  const asked = process.env.CHROMIUM_PATH
  if (asked !== undefined && asked !== '') {
    if (isExecutable(asked)) return asked
    throw new Error(`CHROMIUM_PATH is ${asked}, which is no executable file`)
  }
  const wanted = isWhole ? names.filter(name => name !== shell) : names
  const places = wanted.flatMap(name => folders.filter(folder => folder !== '').map(folder => join(folder, name)))
  return [...places, ...elsewhere].find(isExecutable)
}

/**
 * Installs Chromium if that is possible without asking: as root with apt-get.
 * @returns {string | undefined}
 */
export function installChromium() {
  if (process.getuid?.() !== 0 || spawnSync('apt-get', ['--version'], { stdio: 'ignore' }).status !== 0)
    return undefined
  const options = { stdio: 'inherit', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } }
  spawnSync('apt-get', ['update'], options)
  const install = name => spawnSync('apt-get', ['install', '-y', '--no-install-recommends', name], options).status === 0
  return install(shell) || install('chromium') ? findChromium() : undefined
}

function isExecutable(path) {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}
