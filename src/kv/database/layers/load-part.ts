/**
 * Lazy loading: imports a part of the library when it is first used, so that a page downloads only
 * what it needs. A download can fail, so the import is retried.
 */

import { failedModuleOf } from '../../../base/error-text.ts'
import { HarmonyError } from '../../../base/errors.ts'

/** The retried imports, by address. Callers must share one instance, because modules have state. */
const importedAnew = new Map<string, Promise<object>>()
let attempts = 0

/**
 * Runs an `import()`, and repeats it if it fails: a connection may break at any moment.
 * @param name An export that the caller needs.
 * @throws TIMEOUT
 */
export async function loadPart<T extends object>(load: () => Promise<T>, name: keyof T & string): Promise<T> {
  try {
    return await load().catch(() => load().catch(error => importAnew(error, name)))
  } catch (cause) {
    const message = `a script of HarmonyDB could not be loaded (${(cause as Error).message}); check the network and try again, or reload the page if the site has been updated`
    throw new HarmonyError('TIMEOUT', message, { cause })
  }
}

/**
 * Until the page is reloaded, Chromium remembers that a module has failed to load, but by its whole
 * address. So this imports the same file with another fragment. Only the browser's error has the
 * address, since bundlers rename files.
 * @throws `error` if that is not possible, or if a bundler has renamed the exports, too.
 */
async function importAnew<T extends object>(error: Error, name: keyof T & string): Promise<T> {
  const address = failedModuleOf(error)
  if (address === undefined) throw error
  let importing = importedAnew.get(address)
  if (importing === undefined) {
    importing = import(/* webpackIgnore: true */ /* @vite-ignore */ `${address}#${++attempts}`) as Promise<object>
    importedAnew.set(address, importing)
    importing.catch(() => importedAnew.delete(address))
  }
  const file = await importing
  // A file that also serves other parts has the exports of this one in an object.
  const part = [file, ...Object.values(file)].find(one => name in Object(one))
  if (part === undefined) throw error
  return part
}

/**
 * Returns a loader that caches its module, because even a repeated `import()` may take a turn of
 * the event loop.
 */
export function partOf<T extends object>(load: () => Promise<T>, name: keyof T & string): () => Promise<T> {
  let loading: Promise<T> | undefined
  return () => {
    loading ??= loadPart(load, name).catch(error => {
      loading = undefined
      throw error
    })
    return loading
  }
}

/** One export of such a part. Once it is there, its callers need not wait. */
export interface LazyExport<T> {
  /** Simulations set this themselves, because an import takes real time. */
  loaded: T | undefined
  /** @throws TIMEOUT if the script cannot be loaded. */
  load(): Promise<T>
  /** Undefined if there is nothing to wait for. @throws As `load`. */
  preload(): Promise<T> | undefined
}

export function lazyExport<T extends object, N extends keyof T & string>(
  load: () => Promise<T>,
  name: N,
): LazyExport<T[N]> {
  const part = partOf(load, name)
  const lazy: LazyExport<T[N]> = {
    loaded: undefined,
    load: async () => (lazy.loaded ??= (await part())[name]),
    preload: () => (lazy.loaded === undefined ? lazy.load() : undefined),
  }
  return lazy
}
