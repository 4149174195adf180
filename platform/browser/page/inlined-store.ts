/**
 * The worker's first file, `store.js`. This form is for a development server (Vite), which
 * recognises the worker's module by exactly this expression.
 *
 * The build replaces this module, because application bundlers would follow the expression in
 * `dist` to a file that does not exist there. The built form contains the file as a string
 * (`scripts/inline-worker.ts`). `harmonydb/vite` replaces that by an address.
 *
 * It is imported dynamically, so that a page with its own worker does not load it.
 */
export const workerScript: string | URL | (() => Worker) = () =>
  new Worker(new URL('../worker/store-entry.ts', import.meta.url), { type: 'module', name: 'harmonydb' })
