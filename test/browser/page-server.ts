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
import { build, type Plugin } from 'esbuild'
import { fewFiles } from '../../scripts/few-files.ts'
import { inlinedWorker } from '../../scripts/inline-worker.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** In a bundle, `import.meta.url` is wrong, so each module gets its own address. */
const ownPlaces: Plugin = {
  name: 'own-places',
  setup({ onLoad }) {
    onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8')
      if (!text.includes('import.meta.url')) return undefined
      const place = JSON.stringify(`/${relative(root, path).split(sep).join('/')}`)
      return { contents: text.replaceAll('import.meta.url', `new URL(${place}, import.meta.url).href`), loader: 'ts' }
    })
  },
}

/** The module that contains the worker, as in the package: the tests run the worker of users. */
async function buildWorker(): Promise<string> {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ['platform/browser/page/inlined-worker.ts'],
    bundle: true,
    write: false,
    format: 'esm',
    plugins: [inlinedWorker()],
  })
  return outputFiles[0]?.text ?? ''
}

let worker: Promise<string> | undefined

/** Built once for all pages, because it takes longer than all else. */
const sameWorker: Plugin = {
  name: 'same-worker',
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]page[\\/]inlined-worker\.ts$/ }, async () => {
      worker ??= buildWorker()
      return { contents: await worker, loader: 'js' }
    })
  },
}

/** By path. */
const modules = new Map<string, Promise<Uint8Array>>()
/** What esbuild has written, by path. */
const chunks = new Map<string, Uint8Array>()

async function bundled(module: string): Promise<Uint8Array> {
  const splitting = /\/page\/(local-)?entry\.ts/.test(await readFile(`${root}${module.slice(1)}`, 'utf8'))
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`.${module}`],
    bundle: true,
    write: false,
    splitting,
    outdir: root,
    outbase: root,
    chunkNames: 'chunks/[name]-[hash]',
    format: 'esm',
    platform: 'browser',
    target: 'es2022',
    logLevel: 'silent',
    loader: { '.css': 'text' },
    alias: { vitest: './test/browser/vitest-in-page.ts' },
    plugins: [sameWorker, ...(splitting ? [fewFiles] : []), ownPlaces],
  })
  for (const { path, contents } of outputFiles) chunks.set(`/${relative(root, path).split(sep).join('/')}`, contents)
  return chunks.get(module.replace(/\.ts$/, '.js'))!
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
