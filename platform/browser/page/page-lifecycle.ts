/**
 * What the browser does to a page: it hides it, freezes it, and puts it into the back/forward
 * cache. An application's own worker has no document, and hears of none of this.
 */

export type PageChange =
  /** @param isFinal The page is unloaded, and the browser releases all that it has. */
  | { readonly type: 'freeze'; readonly isFinal: boolean }
  | { readonly type: 'resume' }
  | { readonly type: 'visibility'; readonly isVisible: boolean }

const documentOf = () => (globalThis as { document?: Document & { readonly prerendering?: boolean } }).document

export const isVisible = (): boolean => documentOf()?.visibilityState !== 'hidden'

/**
 * Safari suspends hidden pages without an event. Firefox has no event either, but lets them run.
 */
export const announcesFreeze = (): boolean => !navigator.vendor?.startsWith('Apple')

/**
 * Leaving a page counts as `freeze`. Both kinds may be reported twice in a row.
 * @returns A function that stops listening.
 */
export function followPage(listener: (change: PageChange) => void): () => void {
  const stopping = new AbortController()
  const on = (target: EventTarget | undefined, type: string, change: (event: Event) => PageChange): void =>
    target?.addEventListener(type, event => listener(change(event)), { signal: stopping.signal })
  const freeze = (event: Partial<PageTransitionEvent>): PageChange => ({
    type: 'freeze',
    isFinal: event.persisted === false,
  })
  const resume = (): PageChange => ({ type: 'resume' })
  on(documentOf(), 'freeze', freeze)
  on(documentOf(), 'resume', resume)
  on(documentOf(), 'visibilitychange', () => ({ type: 'visibility', isVisible: isVisible() }))
  on(globalThis, 'pagehide', freeze)
  on(globalThis, 'pageshow', resume)
  return () => stopping.abort()
}

/**
 * Waits until a prerendered page is shown. Before that it gets no locks, and the page that it
 * follows still has the database.
 */
export async function shown(): Promise<void> {
  const document = documentOf()
  if (document?.prerendering !== true) return
  await new Promise(resolve => document.addEventListener('prerenderingchange', resolve, { once: true }))
}
