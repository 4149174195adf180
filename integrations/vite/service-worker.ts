/**
 * Adds a service worker to a build. It stores all files of the build, because the database loads
 * its parts only when it needs them, which may be without a network.
 *
 * A build has the database's core three times. Only the worker's files are stored: the same texts
 * as strings are made on request, and the core for `worker: false` is left out if no call can use
 * it.
 */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, posix, resolve } from 'node:path'
import type { Plugin, ResolvedConfig, Rollup } from 'vite'
import { baseIn, isFullUrl, rootFrom } from './built-urls.ts'
import { FilePlaces } from './file-places.ts'
import { openCallsOf } from './open-calls.ts'
import { chunksOf, chunkWith, partOf, workerIn, workerParts, workerPath } from './package-files.ts'
import { registerFile, registerText, workerFile } from './registration.ts'

export function serviceWorkerPlugin(): Plugin {
  let config: ResolvedConfig
  let mayRunOnPage = true
  const places = new FilePlaces()
  return {
    name: 'harmonydb:service-worker',
    apply: (_, { command, isSsrBuild }) => command === 'build' && !isSsrBuild,
    config: {
      order: 'post',
      handler: ({ experimental: { renderBuiltUrl } = {} }) =>
        renderBuiltUrl && { experimental: { renderBuiltUrl: places.observed(renderBuiltUrl) } },
    },
    configResolved(resolved) {
      config = resolved
    },
    async buildEnd(error) {
      mayRunOnPage =
        error !== undefined || (await openCallsOf(this)).some(one => one.options?.includes('worker') ?? true)
    },
    transformIndexHtml(html, { path, bundle, chunk }) {
      if (bundle && chunk) places.notePage(html, bundle, chunk)
      const page = path.slice(1)
      const src = baseIn(config, page) + registerFile
      const attrs = { src, async: true, 'data-root': isFullUrl(src) && rootFrom(page) }
      return [{ tag: 'script', attrs, injectTo: 'body' }]
    },
    writeBundle({ dir, entryFileNames, chunkFileNames, assetFileNames }, bundle) {
      const folder = resolve(config.root, dir ?? config.build.outDir)
      writeFileSync(join(folder, registerFile), registerText)
      const onPage = mayRunOnPage ? [] : filesOfParts(bundle, ['open-core', 'assemble-core'])
      const files = filesIn(folder).filter(file => !onPage.includes(file))
      const read = (file: string): Buffer => readFileSync(join(folder, file))
      const hash = createHash('sha256').update(workerText)
      for (const file of files) hash.update(file).update(read(file))
      const built = files.filter(file => file in bundle)
      const hasHashes = [entryFileNames, chunkFileNames, assetFileNames].every(names => `${names}`.includes('[hash'))
      const immutable = hasHashes ? built.filter(file => hashedName.test(file)) : []
      // A worker takes its policies from the headers of its own script, which a copy would outlive.
      const copied = immutable.filter(file => bundle[file]!.type === 'chunk' || !/\.m?js$/.test(file))
      const namedIn = (page: Buffer) => immutable.map(file => posix.basename(file)).filter(name => page.includes(name))
      const urlsOf = (file: string) => (isPage(file) ? [] : places.urlsOf(config, file, bundle[file]?.type === 'chunk'))
      const workers = workerParts.flatMap(part => {
        const file = workerIn(bundle, config.root, workerPath(part))
        return file === undefined ? [] : { file, inlined: filesOfParts(bundle, [`inlined-${part}`])[0] }
      })
      const build = {
        id: hash.digest('hex').slice(0, 16),
        files,
        immutable,
        urls: Object.fromEntries(
          files.map(file => [file, urlsOf(file)] as const).filter(([, urls]) => urls.length > 0),
        ),
        computed: immutable.filter(file => places.isComputed(config, file)),
        digests: Object.fromEntries(copied.map(file => [file, digestOf(read(file))])),
        workers,
        required: built.filter(file => /\.(html|m?js|css|wasm)$/.test(file)),
        pages: Object.fromEntries(files.filter(isPage).map(file => [file, namedIn(read(file))])),
      }
      writeFileSync(join(folder, workerFile), `const build = ${JSON.stringify(build)}\n${workerText}`)
    },
  }
}

/**
 * The files that only `import()` of these parts loads. One is missing if the app's own chunking has
 * put other code into it.
 * @param parts None imports an earlier one.
 */
function filesOfParts(bundle: Rollup.OutputBundle, parts: readonly string[]): string[] {
  const files: string[] = []
  for (const chunk of parts.flatMap(part => chunkWith(bundle, part) ?? [])) {
    const isImported = chunksOf(bundle).some(
      one => !files.includes(one.fileName) && one.imports.includes(chunk.fileName),
    )
    if (!isImported && chunk.moduleIds.every(partOf) && chunk.isDynamicEntry) files.push(chunk.fileName)
  }
  return files
}

const digestBytes = 9
const digestOf = (content: Buffer): string =>
  createHash('sha256').update(content).digest().toString('base64', 0, digestBytes)

const isPage = (file: string): boolean => /\.html?$/.test(file)
const hashedName = /[-./][\w-]{8,}\.(?!html?$)\w+$/
/** Source maps, and hidden files. */
const unused = /\.map$|(^|\/)\./

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(file => statSync(join(folder, file)).isFile())
    .map(file => file.replaceAll('\\', '/'))
    .filter(file => file !== workerFile && !unused.test(file))
    .sort()

/**
 * Files with their hash in their name come from the cache. Other files come from the network while
 * it answers, so that one reload gets a new version. The build before stays stored for tabs that
 * still run it, and an update copies the unchanged files from it. A failed installation changes
 * nothing, and the browser retries it at the next visit.
 *
 * Each file is stored under its path in the build, wherever pages load it from.
 *
 * The precache of Workbox would not replace this: it fails on one missing file, serves the former
 * page first, and deletes the files of open tabs.
 */
const workerText = `const scope = new URL(registration.scope)
const prefix = 'harmonydb ' + scope.pathname + ' '
const own = prefix + build.id
const others = async () => (await caches.keys()).filter(name => name.startsWith(prefix) && name !== own)
const addressOf = file => './' + file.split('/').map(encodeURIComponent).join('/')
const entryIn = (cacheName, file) => caches.match(addressOf(file), { cacheName, ignoreVary: true })
const storedIn = async (cacheName, file) => (await entryIn(cacheName, file)) ?? inlined(cacheName, file)
const networkMsMax = 3000

// Many web hosts answer an unknown path with the page, and status 200.
const isFallback = (file, { headers }) => !(file in build.pages) && /^text.html/i.test(headers.get('content-type'))

oninstall = event => event.waitUntil(install())
async function install() {
  const responseFor = file => (build.workers.some(({ inlined }) => inlined === file) ? undefined : download(file))
  const responses = await Promise.all(build.files.map(responseFor))
  // After a rollback this build's cache already exists. Recreating it makes it the newest.
  await caches.delete(own)
  const cache = await caches.open(own)
  await Promise.all(responses.map((response, i) => response && cache.put(addressOf(build.files[i]), response)))
  // A later build does not know these names, but serves this one's tabs.
  for (const { file, inlined } of build.workers) if (inlined) await cache.put(addressOf(inlined + '.from'), new Response(file))
  await skipWaiting()
}

async function download(file) {
  // A plugin may change a file after its name was hashed, so the content decides.
  const kept = file in build.digests && (await keptCopy(await others(), file))
  if (kept && (await digestOf(kept.clone())) === build.digests[file]) return kept
  for (const url of build.urls[file] ?? []) {
    // A CDN may allow no CORS, or a policy no connection to it.
    const response = await downloadFrom(url, file).catch(() => undefined)
    if (response !== undefined) return response
  }
  return downloadFrom(addressOf(file), file)
}

async function downloadFrom(url, file) {
  const response = await fetch(url, { cache: 'no-cache' })
  // Chromium keeps the worker's compiled code only with a response that was fetched.
  const original = build.workers.some(one => one.file === file) && !response.redirected ? response.clone() : undefined
  // A download that breaks off fails here, before any cache has changed.
  const body = await response.blob()
  const text = file in build.pages ? await body.text() : undefined
  const isRight = text === undefined ? !isFallback(file, response) : build.pages[file].every(name => text.includes(name))
  // Otherwise a copy, because a navigation refuses a response that was redirected.
  if (response.status === 200 && isRight) return original ?? new Response(body, response)
  if (build.required.includes(file) || response.status === 429 || response.status >= 500)
    throw new Error('the server does not have ' + file + ' of this build (status ' + response.status + ')')
}

async function digestOf(response) {
  const digest = await crypto.subtle.digest('SHA-256', await response.arrayBuffer())
  return btoa(String.fromCharCode(...new Uint8Array(digest, 0, ${digestBytes})))
}

async function inlined(cacheName, file) {
  const from = await entryIn(cacheName, file + '.from')
  const worker = from && (await entryIn(cacheName, await from.text()))
  if (worker === undefined) return undefined
  // A string has no cache of compiled code, so it loses the hint in the first line.
  const script = (await worker.text()).replace(/^\\/\\/#.*\\n/, '').replace(/export ?{};?\\s*$/, '')
  const headers = { 'content-type': 'text/javascript; charset=utf-8' }
  return new Response('export const workerScript = ' + JSON.stringify(script), { headers })
}

onactivate = event => event.waitUntil(activate())
async function activate() {
  for (const name of (await others()).slice(0, -1)) await caches.delete(name)
  await clients.claim()
}

const withoutFragment = url => new URL(url, scope).href.split('#')[0]
const byUrl = new Map(Object.entries(build.urls).flatMap(([file, urls]) => urls.map(url => [withoutFragment(url), file])))

function fileAt(url) {
  const { pathname } = new URL(url)
  // Wherever an app's script looks for it, a path with a hash is the same file.
  const file = byUrl.get(withoutFragment(url)) ?? build.computed.find(file => pathname.endsWith(encodeURI('/' + file)))
  if (file !== undefined || !url.startsWith(scope.href)) return file
  return decodeURIComponent(pathname.slice(scope.pathname.length)).replace(/(^|\\/)$/, '$1index.html')
}

onfetch = event => {
  const { request } = event
  const file = request.method === 'GET' ? fileAt(request.url) : undefined
  if (file === undefined) return
  if (build.files.includes(file) && !build.immutable.includes(file)) event.respondWith(networkFirst(request, file))
  else if (${hashedName}.test(file)) event.respondWith(storedFirst(request, file))
}

async function keptCopy(cacheNames, file) {
  for (const name of cacheNames) {
    const stored = await storedIn(name, file)
    if (stored !== undefined && !isFallback(file, stored)) return stored
  }
}

async function storedFirst(request, file) {
  const stored = await keptCopy([own, ...(await others())], file)
  return stored === undefined ? fetch(request) : partOf(stored, request)
}

async function networkFirst(request, file) {
  const fetching = fetch(request)
  const late = new Promise(resolve => setTimeout(resolve, networkMsMax))
  const fetched = await Promise.race([fetching, late]).catch(() => undefined)
  if (fetched !== undefined && fetched.status < 500 && !(fetched.ok && isFallback(file, fetched))) return fetched
  const stored = await storedIn(own, file)
  return stored === undefined ? fetching : partOf(stored, request)
}

// A page's policy also applies to the address of a response. A copy has that of its request.
const wholeOf = (stored, { url }) => (stored.url === '' || stored.url === url ? stored : new Response(stored.body, stored))

// Audio and video seek with ranges. HTTP allows the whole file as the answer to several ranges.
async function partOf(stored, request) {
  const [, first, last] = /^bytes=(\\d*)-(\\d*)$/i.exec(request.headers.get('range')) ?? []
  const version = request.headers.get('if-range')
  const isSame = version === null || ['etag', 'last-modified'].some(name => stored.headers.get(name) === version)
  if (!(first || last) || !isSame) return wholeOf(stored, request)
  const body = await stored.blob()
  const from = first ? Number(first) : Math.max(0, body.size - Number(last))
  const to = first && last ? Math.min(Number(last) + 1, body.size) : body.size
  if (from >= to) return new Response(null, { status: 416, headers: { 'content-range': 'bytes */' + body.size } })
  const headers = new Headers(stored.headers)
  headers.delete('content-encoding')
  headers.set('content-length', to - from)
  headers.set('content-range', 'bytes ' + from + '-' + (to - 1) + '/' + body.size)
  return new Response(body.slice(from, to), { status: 206, headers })
}
`
