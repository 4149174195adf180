// A step of the Dockerfile. It ends the build if `npm ci` would miss a package, or if a database
// would get into the image.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'

const { packages = {} } = JSON.parse(readFileSync('package-lock.json', 'utf8'))
const outside = Object.values(packages)
  .flatMap(({ resolved, dev }) => (!dev && resolved?.startsWith('file:') ? resolved.slice('file:'.length) : []))
  .filter(path => !existsSync(path))
const isPageFile = path => /^pages(-\d+)?$/.test(basename(path)) && statSync(path).isFile()
const store = readdirSync('.', { recursive: true }).find(isPageFile)

for (const path of outside)
  console.error(`${path} is outside the build. Copy it into your app, and run: npm install ./${basename(path)}`)
if (store !== undefined)
  console.error(`${dirname(store)} is a database. Add its folder to deploy/Dockerfile.dockerignore`)
process.exitCode = outside.length > 0 || store !== undefined ? 1 : 0
