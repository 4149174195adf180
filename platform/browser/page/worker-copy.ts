/**
 * The page's copy of a worker that has an address. With it, the page can take over or open again
 * without a network, or after a deploy has removed the file.
 */
import { HarmonyError, messageOf } from '../../../src/base/errors.ts'
import { type Address, filesAt } from './launch.ts'

interface WorkerFile extends URL {
  /**
   * From `harmonydb/vite`. A policy that lets the page load its chunks may still forbid `fetch`.
   */
  readonly loadInlined?: () => Promise<{ readonly workerScript: string }>
}

/** By the address of each file. */
const copies = new Map<string, Promise<Blob> | Blob>()

/** Whether all its files have arrived. */
export const hasCopy = (address: Address): boolean =>
  filesAt(address).every(({ href }) => copies.get(href) instanceof Blob)

/** @throws HarmonyError TIMEOUT */
export async function loadCopy(address: Address): Promise<Blob> {
  const files = await Promise.all(filesAt(address).map(loadFile))
  return new Blob(files.flatMap(file => [file, '\n']))
}

async function loadFile(address: WorkerFile): Promise<Blob> {
  const { href } = address
  const loading = copies.get(href) ?? obtain(address)
  copies.set(href, loading)
  try {
    const copy = await loading
    copies.set(href, copy)
    return copy
  } catch (cause) {
    copies.delete(href)
    const message = `the worker of HarmonyDB could not be loaded from ${href} (${messageOf(cause)}); check the network and try again, or reload the page if the site has been updated`
    throw new HarmonyError('TIMEOUT', message, { cause })
  }
}

async function obtain({ href, loadInlined }: WorkerFile): Promise<Blob> {
  try {
    // The cache has what the holder imported, also offline. But it may have kept a wrong answer.
    return await download(href, 'force-cache').catch(() => download(href, 'reload'))
  } catch (error) {
    if (loadInlined === undefined) throw error
    return new Blob([(await loadInlined()).workerScript])
  }
}

async function download(href: string, cache: RequestCache): Promise<Blob> {
  const response = await fetch(href, { cache })
  if (!response.ok) throw new Error(`status ${response.status}`)
  const body = await response.blob()
  // Many web hosts answer an unknown path with the page.
  if (body.type.startsWith('text/html')) throw new Error('the answer is a page, not a script')
  if (body.size === 0) throw new Error('the answer is empty')
  // The first line of `store.js` has all of it compiled at once, which pays only with a cache.
  const hint = /^\/\/#.*\n/.exec(await body.slice(0, 100).text())
  return body.slice(hint?.[0].length)
}
