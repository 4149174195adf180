/**
 * An app with two pages, which Vite builds with the built package. Its site and
 * its CDN each have only a part of the files, and let the browser cache nothing.
 */
import { cpSync, existsSync, readFileSync } from 'node:fs'
import http from 'node:http'
import { extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from '@playwright/test'
import { build, type InlineConfig, mergeConfig } from 'vite'
import type * as plugin from '../../integrations/vite/entry.ts'
import { listen } from '../../platform/node/listener.ts'
import { putFiles } from '../released/fixture.ts'

export const pages = ['index.html', 'sub/index.html']

/** Matches the two files of the worker, as Vite names them. */
export const workerName = /(^|\/)(store|rooms)-[\w-]{8}\.js$/

export interface App {
  readonly config: (cdn: string) => InlineConfig
  /** Which server has a file of the build. By default the site has all. */
  readonly placeOf?: (file: string) => 'site' | 'cdn' | 'both'
  /** Sees each request first. It may add headers, or answer in place of the server. */
  readonly intercept?: (url: string, response: http.ServerResponse) => void
}

const types: Record<string, string> = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' }
const closers: (() => void)[] = []

export function stopSites(): void {
  for (const close of closers.splice(0)) close()
}

export async function install(folder: string): Promise<typeof plugin> {
  cpSync('package.json', join(folder, 'package.json'))
  for (const part of ['dist/node', 'dist/browser']) cpSync(part, join(folder, part), { recursive: true })
  return import(pathToFileURL(join(folder, 'dist/node/vite.js')).href)
}

/** A page's `visits()` opens the database, and returns how often that was done. */
export async function publish(app: App, options: plugin.HarmonyPluginOptions = {}) {
  const root = test.info().outputPath('app')
  const missed: string[] = []
  async function serve(place: 'site' | 'cdn', prefix: string): Promise<string> {
    const server = http.createServer(({ url = '' }, response) => {
      app.intercept?.(url, response)
      if (response.headersSent) return
      const file = url.slice(prefix.length).split('?')[0]!
      const path = join(root, 'dist', file)
      const isHere = url.startsWith(prefix) && [place, 'both'].includes(app.placeOf?.(file) ?? 'site')
      if (!isHere || !existsSync(path)) {
        missed.push(`${place} ${url}`)
        return void response.writeHead(404).end()
      }
      const headers = { 'access-control-allow-origin': '*', 'cache-control': 'no-store' }
      response.writeHead(200, { ...headers, 'content-type': types[extname(file)] }).end(readFileSync(path))
    })
    const { local, close } = await listen(server, '127.0.0.1', 0, 'port')
    closers.push(close)
    return `http://${local}${prefix}`
  }
  const [url, cdn] = [await serve('site', '/app/'), await serve('cdn', '/files/')]
  const html = '<head><link rel="icon" href="data:,"></head><body><script type="module" src="/main.js"></script></body>'
  const sources = {
    'package.json': '{}',
    ...Object.fromEntries(pages.map(page => [page, html])),
    'main.css': 'body { margin: 7px }',
    'main.js': `import { openDatabase } from 'harmonydb'
      import './main.css'
      globalThis.visits = async () => {
        const db = await openDatabase({ name: 'app', offline: true })
        await db.put('visits', ((await db.get('visits')) ?? 0) + 1)
        return db.get('visits').finally(() => db.close())
      }`,
  }
  putFiles(root, Object.fromEntries(Object.entries(sources).map(([name, text]) => [name, Buffer.from(text)])))
  const { harmonydb } = await install(join(root, 'node_modules/harmonydb'))
  const usual: InlineConfig = {
    ...{ root, base: '/app/', configFile: false, logLevel: 'error', plugins: [harmonydb(options)] },
    build: { reportCompressedSize: false, rollupOptions: { input: pages.map(page => join(root, page)) } },
  }
  await build(mergeConfig(usual, app.config(cdn)))
  return { url, missed, htmlOf: (page: string) => readFileSync(join(root, 'dist', page), 'utf8') }
}
