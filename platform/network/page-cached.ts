/**
 * WebKit puts a page into the back/forward cache amid a transaction of IndexedDB, which then blocks
 * every later page of the site. So what runs on a page must give up its storage by itself.
 */

interface Page {
  addEventListener(type: 'pagehide', listener: typeof onPageHide): void
}

/**
 * One listener serves all. A listener that is added during `pagehide`, as for a write that closes
 * the database, would miss that event.
 */
const callbacks = new Set<() => void>()

function onPageHide({ persisted }: { readonly persisted: boolean }): void {
  if (persisted) for (const run of callbacks) run()
}

/**
 * Calls back when the page enters that cache. Never in a worker, which its page ends then.
 * @returns A function that stops listening.
 */
export function onPageCached(run: () => void): () => void {
  if (!('document' in globalThis)) return () => {}
  ;(globalThis as unknown as Page).addEventListener('pagehide', onPageHide)
  callbacks.add(run)
  return () => void callbacks.delete(run)
}

interface Transaction {
  readonly done: Promise<void>
  abort(): void
}

/** Does nothing if the transaction has ended, or is being committed. */
export function abort(transaction: Transaction): void {
  try {
    transaction.abort()
  } catch {
    // It ends without the page.
  }
}

/** Returns the transaction, which is now aborted if the page is cached before it ends. */
export function endingWithPage<T extends Transaction>(transaction: T): T {
  const stop = onPageCached(() => abort(transaction))
  transaction.done.then(stop, stop)
  return transaction
}
