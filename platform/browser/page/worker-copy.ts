/**
 * The page's copy of a worker that has an address. With it, the page can take over or open again
 * without a network, or after a deploy has removed the file.
 */
import { HarmonyError, messageOf } from '../../../src/base/errors.ts'

interface Address extends URL {
  /**
   * From `harmonydb/vite`. A policy that lets the page load its chunks may still forbid `fetch`.
   */
  readonly loadInlined?: () => Promise<{ readonly workerScript: string }>
}

/** By address. */
const copies = new Map<string, Promise<Blob> | Blob>()

/** Undefined: it has not arrived. */
export function keptCopy({ href }: URL): Blob | undefined {
  const copy = copies.get(href)
  return copy instanceof Blob ? copy : undefined
}

/** @throws HarmonyError TIMEOUT */
export async function loadCopy(address: Address): Promise<Blob> {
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

async function obtain({ href, loadInlined }: Address): Promise<Blob> {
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
  return body
}
