/**
 * The worker's second file, `rooms.js`. It is replaced as `inlined-store.ts` is. In development it
 * starts the whole worker, because two functions cannot be joined.
 */
export const workerScript: string | URL | (() => Worker) = () =>
  new Worker(new URL('../worker/entry.ts', import.meta.url), { type: 'module', name: 'harmonydb' })
