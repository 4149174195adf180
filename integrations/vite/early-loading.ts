/**
 * Lets the HTML of a page ask for all that its call of `open` will load, and start the worker.
 * Otherwise the browser learns of those files only when the app's script runs.
 */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import type { HtmlTagDescriptor, Plugin, ResolvedConfig, Rollup } from 'vite'
import { type OpenCall, openCallsOf } from './open-calls.ts'
import { browserFile, chunksOf, chunkWith, withImports, workerIn } from './package-files.ts'

const isClient = (options: readonly string[]): boolean => options.some(name => /^cluster\.(guest|host)$/.test(name))

const runsWorker = (options: readonly string[]): boolean =>
  !isClient(options) && !options.includes('worker') && !options.includes('cluster.unknown')

/** As `requestParts` in `platform/browser/page/open-on-demand.ts`, by the names of their files. */
function partsFor(options: readonly string[]): string[] {
  const has = (...names: string[]): boolean => names.some(name => options.includes(name))
  const hasDrafts = has('offline', 'mutators', 'cluster.host')
  const needed = {
    open: true,
    'live-page': has('collections') || hasDrafts,
    layer: has('collections'),
    drafts: hasDrafts,
    guest: isClient(options),
    'guest-drafts': isClient(options) && hasDrafts,
    'open-timers': has('jobs', 'actions'),
  }
  return Object.entries(needed).flatMap(([part, isNeeded]) => (isNeeded ? part : []))
}

/**
 * What Vite has put before the names of the page's scripts. It may be relative, or of another
 * origin. If the page's own chunk only imports, Vite names the imported ones in its place.
 */
function baseIn(html: string, loaded: readonly Rollup.OutputChunk[]): string | undefined {
  for (const [, address] of html.matchAll(/<script [^>]*type="module" crossorigin src="([^"]+)"/g)) {
    const chunk = loaded.find(({ fileName }) => address!.endsWith(`/${fileName}`))
    if (chunk !== undefined) return address!.slice(0, -chunk.fileName.length)
  }
  return undefined
}

export function earlyLoadingPlugin(): Plugin {
  let config: ResolvedConfig
  let calls: readonly OpenCall[] = []
  let starter: string | undefined
  /** Only calls in these chunks count, because code that is loaded later may never run. */
  const optionsIn = (chunks: readonly Rollup.OutputChunk[]) =>
    calls.flatMap(({ module, options }) =>
      options && chunks.some(one => one.moduleIds.includes(module)) ? [options] : [],
    )
  return {
    name: 'harmonydb:early-loading',
    apply: ({ build }, { command, isSsrBuild }) => command === 'build' && !isSsrBuild && !build?.lib,
    configResolved(resolved) {
      config = resolved
    },
    async buildEnd(error) {
      calls = error === undefined ? await openCallsOf(this) : []
    },
    generateBundle(_, bundle) {
      const pages = chunksOf(bundle).filter(({ facadeModuleId }) => facadeModuleId?.endsWith('.html'))
      const isNeeded = optionsIn(withImports(bundle, pages)).some(runsWorker) && workerIn(bundle, config.root)
      // A file, because a Content Security Policy may forbid scripts in the page.
      const name = 'early-start.js'
      const file = browserFile(name)
      // An app's `assetFileNames` may rely on `originalFileName`.
      const originalFileName = posix.relative(config.root, file)
      starter = isNeeded
        ? this.getFileName(this.emitFile({ type: 'asset', name, originalFileName, source: readFileSync(file) }))
        : undefined
    },
    transformIndexHtml(html, { bundle, chunk }) {
      if (bundle === undefined || chunk === undefined) return []
      const loaded = withImports(bundle, [chunk])
      const options = optionsIn(loaded)
      const base = baseIn(html, loaded)
      if (base === undefined || options.length === 0) return []
      const sorts = loaded.some(({ code }) => /\balphabetical\s*:/.test(code))
      const parts = [...options.flatMap(partsFor), ...(sorts ? ['text-rules'] : [])]
      const later = withImports(
        bundle,
        parts.flatMap(part => chunkWith(bundle, part) ?? []),
      )
      const links = (config.build.modulePreload === false ? [] : later.filter(one => !loaded.includes(one))).map(
        ({ fileName }): HtmlTagDescriptor => ({
          tag: 'link',
          attrs: { rel: 'modulepreload', crossorigin: true, href: base + fileName },
          // The app's own script comes first.
          injectTo: 'body',
        }),
      )
      if (starter === undefined || !options.some(runsWorker)) return links
      const attrs = {
        async: true,
        crossorigin: true,
        src: base + starter,
        'data-worker': base + workerIn(bundle, config.root),
      }
      return [{ tag: 'script', attrs, injectTo: 'head' }, ...links]
    },
  }
}
