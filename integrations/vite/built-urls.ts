/**
 * The addresses of a build's files, by `base` and `experimental.renderBuiltUrl`. Vite does not
 * export its own functions for this.
 */
import { posix } from 'node:path'
import type { RenderBuiltAssetUrl, ResolvedConfig, Rollup } from 'vite'

export type Rendered = ReturnType<RenderBuiltAssetUrl>

/** A relative address depends on the file that has it. Only the app can compute a runtime one. */
export type Address = { readonly type: 'fixed'; readonly url: string } | { readonly type: 'relative' | 'runtime' }

export const isFullUrl = (url: string): boolean => /^([a-z]+:)?\/\//i.test(url)

/** @param rendered What `renderBuiltUrl` has returned for the file. */
export function addressOf({ base }: ResolvedConfig, file: string, rendered?: Rendered): Address {
  if (typeof rendered === 'string' && rendered !== '') return { type: 'fixed', url: rendered }
  const { runtime, relative = base === './' } = typeof rendered === 'object' ? rendered : {}
  if (runtime) return { type: 'runtime' }
  return relative ? { type: 'relative' } : { type: 'fixed', url: base + file }
}

/** @param hostId The page or chunk that names the file. */
export const addressIn = (config: ResolvedConfig, hostType: 'html' | 'js', hostId: string, file: string): Address =>
  addressOf(config, file, config.experimental.renderBuiltUrl?.(file, { type: 'asset', hostId, hostType, ssr: false }))

/** The way from a page to the root of the build, with a slash at its end. */
export const rootFrom = (page: string): string => `${posix.relative(posix.dirname(`/${page}`), '/') || '.'}/`

export const baseIn = ({ base }: ResolvedConfig, page: string): string => (base === './' ? rootFrom(page) : base)

/** Undefined if a script has to compute the address. */
export function urlInPage(config: ResolvedConfig, page: string, file: string): string | undefined {
  if (isFullUrl(file)) return file
  const address = addressIn(config, 'html', page, file)
  if (address.type === 'fixed') return address.url
  // In a page, Vite ignores `relative: true` unless the base is relative, too.
  return address.type === 'relative' ? baseIn(config, page) + file : undefined
}

/**
 * What Vite has put before the names of the page's scripts. Their imports and relative addresses
 * lead there, too. If the page's own chunk only imports, Vite names the imported ones in its place.
 */
export function rootOfScripts(html: string, loaded: readonly Rollup.OutputChunk[]): string | undefined {
  for (const [, url] of html.matchAll(/<script [^>]*type="module" crossorigin src="([^"?#]+)/g)) {
    const chunk = loaded.find(({ fileName }) => url!.endsWith(`/${fileName}`))
    if (chunk !== undefined) return url!.slice(0, -chunk.fileName.length)
  }
  return undefined
}
