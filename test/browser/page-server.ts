/**
 * Serves this repository's sources to a real browser. The entry of a page or worker is bundled with
 * all its imports into one file. A development server would send seventy files or more to each tab
 * and worker, which would take most of a test's time.
 *
 * Pages that open databases as applications do are split as the package is, because most of them
 * load little of it.
 */
import { readFile } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'rolldown'
import { buildWorkerFiles, inlinedWorker, type WorkerFiles } from '../../scripts/inline-worker.ts'
import { forBrowsers } from '../../scripts/minified.ts'
import { rawFiles } from '../../scripts/raw-files.ts'
import { pageSplitting } from '../../scripts/splitting.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** In a bundle, `import.meta.url` is wrong, so each module gets its own address. */
const ownPlaces: Plugin = {
  name: 'own-places',
  transform: {
    filter: { id: /\.ts$/, code: 'import.meta.url' },
    handler(text, path) {
      const place = JSON.stringify(`/${relative(root, path).split(sep).join('/')}`)
      return text.replaceAll('import.meta.url', `new URL(${place}, import.meta.url).href`)
    },
  },
}

/** The tests run the worker of users. It is built once, because it takes longer than all else. */
let worker: Promise<WorkerFiles> | undefined

/** By path. */
const modules = new Map<string, Promise<Uint8Array>>()
/** What the bundler has written, by path. */
const chunks = new Map<string, Uint8Array>()

async function bundled(module: string): Promise<Uint8Array> {
  const isSplit = /\/page\/(local-)?entry\.ts/.test(await readFile(`${root}${module.slice(1)}`, 'utf8'))
  const { output } = await build({
    cwd: root,
    input: `.${module}`,
    write: false,
    platform: 'browser',
    ...forBrowsers,
    logLevel: 'silent',
    preserveEntrySignatures: 'allow-extension',
    resolve: { alias: { vitest: `${root}test/browser/vitest-in-page.ts` } },
    plugins: [inlinedWorker(() => (worker ??= buildWorkerFiles())), rawFiles, ownPlaces],
    output: {
      codeSplitting: isSplit && pageSplitting,
      entryFileNames: module.slice(1),
      chunkFileNames: 'chunks/[name]-[hash].js',
      hashCharacters: 'base36',
      comments: false,
    },
  })
  const encoded = (code: string) => new TextEncoder().encode(code)
  for (const file of output) if (file.type === 'chunk') chunks.set(`/${file.fileName}`, encoded(file.code))
  return chunks.get(module)!
}

/** The server of `modules.config.ts`, in the processes that run the tests. */
const builder = process.env.HARMONYDB_TEST_MODULES

async function fetched(path: string): Promise<Uint8Array> {
  const response = await fetch(new URL(path, builder))
  if (!response.ok) throw new Error(await response.text())
  return new Uint8Array(await response.arrayBuffer())
}

async function answer(path: string): Promise<{ readonly type: string; readonly body: Uint8Array }> {
  if (path.endsWith('.html')) return { type: 'text/html', body: await readFile(`${root}${path.slice(1)}`) }
  const chunk = chunks.get(path)
  if (chunk !== undefined) return { type: 'text/javascript', body: chunk }
  if (builder === undefined && !path.endsWith('.ts')) throw new Error(`${path} is not served`)
  const made = modules.get(path) ?? (builder === undefined ? bundled(path) : fetched(path))
  modules.set(path, made)
  return { type: 'text/javascript', body: await made }
}

export interface PageServer {
  /** Serves an empty page on an origin of its own, and modules at `/src/…` and `/test/…`. */
  readonly url: string
  stop(): Promise<void>
}

/**
 * @param isolated Pages are cross-origin isolated, so they can share memory with their workers.
 * @param policy Their Content-Security-Policy.
 * @param scripts Further files, by path.
 */
export async function startPageServer({
  isolated = false,
  isCached = true,
  policy = '',
  scripts = {} as Readonly<Record<string, Uint8Array>>,
} = {}): Promise<PageServer> {
  const headers = {
    // Lets a tab reuse compiled code for its next worker.
    'cache-control': isCached ? 'max-age=3600' : 'no-store',
    ...(policy === '' ? {} : { 'content-security-policy': policy }),
    ...(isolated
      ? { 'cross-origin-opener-policy': 'same-origin', 'cross-origin-embedder-policy': 'require-corp' }
      : {}),
  }
  const server = http.createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '/', 'http://localhost')
    const body = scripts[pathname]
    ;(body === undefined ? answer(pathname) : Promise.resolve({ type: 'text/javascript', body })).then(
      ({ type, body }) => response.writeHead(200, { 'content-type': `${type}; charset=utf-8`, ...headers }).end(body),
      (error: Error) => response.writeHead(404).end(error.message),
    )
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/test/browser/page.html`,
    async stop() {
      server.closeAllConnections()
      await new Promise(resolve => server.close(resolve))
    },
  }
}
