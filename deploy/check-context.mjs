// A step of the Dockerfile. It ends the build if `npm ci` would miss a package, or if a secret, a
// backup or a database would get into the image. From a copy of an initialised database, each new
// container would begin its room again.
import { closeSync, existsSync, lstatSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs'
import { basename, dirname } from 'node:path'

/** The page file of a database, a host's room or a witness, or the drafts of a guest. */
const storeFile = /^(pages(-\d+)?(\.pages)?|outbox[\w-]*\.\d+\.log)$/

function startOf(path) {
  const [file, bytes] = [openSync(path), Buffer.alloc(256)]
  const length = readSync(file, bytes)
  closeSync(file)
  return bytes.toString('latin1', 0, length)
}

/** What the file is, if HarmonyDB has written it, and what to leave out of the image. */
function leakOf(path) {
  if (storeFile.test(basename(path))) return `${dirname(path)} is a database. Add its folder`
  const start = startOf(path)
  if (start.startsWith('HarmoBak')) return `${path} is a backup. Add it`
  if (/^hs1_[a-z2-7]{26}/.test(start)) return `${path} has a room's secret, or a host's key. Add it`
  if (/^(\S*#)?hl1_[\w-]{40}/.test(start)) return `${path} has a link with a room's secret. Add it`
  return undefined
}

const { packages = {} } = JSON.parse(readFileSync('package-lock.json', 'utf8'))
const outside = Object.values(packages)
  .flatMap(({ resolved, dev }) => (!dev && resolved?.startsWith('file:') ? resolved.slice('file:'.length) : []))
  .filter(path => !existsSync(path))
const files = readdirSync('.', { recursive: true }).filter(path => lstatSync(path).isFile())
const leaks = new Set(files.flatMap(path => leakOf(path) ?? []))

for (const path of outside)
  console.error(`${path} is outside the build. Copy it into your app, and run: npm install ./${basename(path)}`)
for (const leak of leaks) console.error(`${leak} to deploy/Dockerfile.dockerignore`)
process.exitCode = outside.length > 0 || leaks.size > 0 ? 1 : 0
