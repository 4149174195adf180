/** `npm run docs`. It imports no package until it has installed them. */
import { rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { installPackages } from '../scripts/install-packages.mjs'
import { writeApiIndex } from './api-index.mjs'
import { writeLlmsFiles } from './llms.mjs'
import { writePages } from './pages.mjs'

const help = `Builds the manual and the API reference as a static site, with search and llms.txt.

  npm run docs
  npm run docs -- --serve          also serve it on this machine
  npm run docs -- --base /manual/  for a site below that path`

const site = fileURLToPath(new URL('.', import.meta.url))

function readOptions() {
  const options = { serve: { type: 'boolean' }, base: { type: 'string' }, help: { type: 'boolean', short: 'h' } }
  try {
    return parseArgs({ options }).values
  } catch (error) {
    console.error(`${error.message}\n\n${help}`)
    process.exit(2)
  }
}

async function main({ base, serve }) {
  // TypeDoc reads the types of the library's dependencies.
  installPackages()
  installPackages(site)
  const [pages, dist] = [join(site, '.pages'), join(site, 'dist')]
  rmSync(pages, { recursive: true, force: true })
  const imports = await (await import('./api.mjs')).writeApi(pages)
  writeApiIndex(pages, imports)
  writePages(pages, imports)
  await (await import('vitepress')).build(site, { base })
  writeLlmsFiles({ pages, dist, imports, base })
  const folder = relative('.', dist)
  if (!serve) return console.log(`The site is in ${folder}. To read it: npm run docs -- --serve`)
  // VitePress's own server would listen on all interfaces.
  const { preview } = await import('vite')
  const server = await preview({ root: site, base, configFile: false, appType: 'mpa' })
  server.printUrls()
}

const options = readOptions()
if (options.help) console.log(help)
else await main(options)
