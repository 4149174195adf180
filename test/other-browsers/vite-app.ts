/** An app that Vite builds with the built package and its plugin, and serves. */
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type InlineConfig, type Plugin, type PreviewServer, preview } from 'vite'
import type * as plugin from '../../integrations/vite/entry.ts'
import { workerName } from '../browser/vite-site.ts'
import { test } from './fixtures.ts'

const servers: PreviewServer[] = []
export const stopServers = () => Promise.all(servers.splice(0).map(server => server.close()))

interface App extends plugin.HarmonyPluginOptions {
  /** The app's script. By default it only makes the package a global. */
  readonly main?: string
  readonly base?: string
  readonly headers?: Record<string, string>
  /** This many requests for `store.js` get a script without content. */
  readonly emptyAnswers?: number
}

function emptyWorkers(count: number): Plugin {
  let answered = 0
  return {
    name: 'empty-workers',
    configurePreviewServer({ middlewares }) {
      middlewares.use(({ url }, response, next) => {
        if (workerName.exec(`${url}`)?.[2] !== 'store' || ++answered > count) return next()
        response.writeHead(200, { 'content-type': 'text/javascript' }).end()
      })
    },
  }
}

/** By default the browser may cache nothing, so its cache cannot stand in for a missing file. */
export async function serveApp(app: App = {}) {
  const { base = '/app/', headers = { 'cache-control': 'no-store' }, emptyAnswers = 0, main, ...options } = app
  const root = test.info().outputPath(`${servers.length}`)
  const installed = join(root, 'node_modules/harmonydb')
  for (const part of ['package.json', 'dist/node', 'dist/browser'])
    cpSync(part, join(installed, part), { recursive: true })
  writeFileSync(join(root, 'package.json'), '{}')
  writeFileSync(join(root, 'index.html'), '<body><script type="module" src="/main.js"></script></body>')
  writeFileSync(join(root, 'main.js'), main ?? `import * as harmony from 'harmonydb'; globalThis.harmony = harmony`)
  const { harmonydb }: typeof plugin = await import(pathToFileURL(join(installed, 'dist/node/vite.js')).href)
  const address = { host: '127.0.0.1', port: 0, headers }
  const plugins = [emptyWorkers(emptyAnswers), harmonydb(options)]
  const config: InlineConfig = {
    root,
    base,
    plugins,
    configFile: false,
    logLevel: 'warn',
    preview: address,
  }
  await build(config)
  const server = await preview(config)
  servers.push(server)
  const requested = new Set<string>()
  const all = new Set<string>()
  server.httpServer!.prependListener('request', ({ url }) => {
    all.add(url)
    if (workerName.test(url) || url.includes('worker-own')) requested.add(url)
  })
  return { url: server.resolvedUrls!.local[0]!, assets: join(root, 'dist/assets'), requested, all }
}
