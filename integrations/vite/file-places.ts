/**
 * Notes where the pages of a build load its files from, such as a CDN. The service worker has to
 * answer at those addresses. The app's `renderBuiltUrl` is only observed, because the answer may
 * depend on the file that asks.
 */
import type { RenderBuiltAssetUrl, ResolvedConfig, Rollup } from 'vite'
import { type Address, addressOf, isFullUrl, type Rendered, rootOfScripts } from './built-urls.ts'
import { withImports } from './package-files.ts'

export class FilePlaces {
  private readonly rendered = new Map<string, Rendered[]>()
  private readonly rootsOfScripts = new Set<string>()

  observed(render: RenderBuiltAssetUrl): RenderBuiltAssetUrl {
    return (name, host) => {
      const [file, result] = [name.replace(/[?#].*/, ''), render(name, host)]
      this.rendered.set(file, [...(this.rendered.get(file) ?? []), result])
      return result
    }
  }

  notePage(html: string, bundle: Rollup.OutputBundle, chunk: Rollup.OutputChunk): void {
    const root = rootOfScripts(html, withImports(bundle, [chunk]))
    if (root !== undefined) this.rootsOfScripts.add(root)
  }

  /** The addresses of a file, without its usual one beside the pages. */
  urlsOf(config: ResolvedConfig, file: string, isChunk: boolean): string[] {
    const besideScripts = [...this.rootsOfScripts].map(root => root + file)
    const named = this.addressesOf(config, file).flatMap(one => (one.type === 'fixed' ? one.url : besideScripts))
    // An import is relative, whatever address its preload has.
    const urls = new Set(isChunk ? [...besideScripts, ...named] : named)
    return [...urls].filter(url => isFullUrl(url) || (url.startsWith('/') && url !== config.base + file))
  }

  isComputed(config: ResolvedConfig, file: string): boolean {
    return this.addressesOf(config, file).some(({ type }) => type === 'runtime')
  }

  private addressesOf(config: ResolvedConfig, file: string): Address[] {
    return (this.rendered.get(file) ?? [undefined]).map(result => addressOf(config, file, result))
  }
}
