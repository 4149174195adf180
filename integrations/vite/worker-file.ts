/**
 * Adds the database's worker to a build as a file. With an address, the browser can keep its
 * compiled code (`platform/browser/page/launch.ts`).
 */
import { posix } from 'node:path'
import type { Plugin } from 'vite'
import { browserFile, partOf, workerFile } from './package-files.ts'

/** Takes the place of `platform/browser/page/inlined-worker.ts`, whose built name follows. */
const addressModule = 'virtual:harmonydb-worker/'
const inlinedImport = /import\("\.\/(inlined-worker-\w+\.js)"\)/

export function workerFilePlugin(): Plugin {
  return {
    name: 'harmonydb:worker-file',
    // A library does not know where its files will be.
    apply: ({ build }, { command }) => command === 'build' && !build?.lib,
    transform: {
      filter: { code: inlinedImport },
      handler(code, id, options) {
        const inlined = inlinedImport.exec(code)?.[1]
        if (inlined === undefined || options?.ssr) return undefined
        // Another copy of the package keeps its own worker.
        if (partOf(id) === undefined) return undefined
        // A static import saves a round trip. The padding keeps source maps valid.
        const replaced = code.replace(new RegExp(inlinedImport, 'g'), ({ length }) =>
          'harmonydbWorker.load()'.padEnd(length),
        )
        return { code: `${replaced}\nimport * as harmonydbWorker from '${addressModule}${inlined}'\n`, map: null }
      },
    },
    resolveId: id => (id.startsWith(addressModule) ? `\0${id}` : undefined),
    load(id) {
      if (!id.startsWith(`\0${addressModule}`)) return undefined
      const inlined = browserFile(posix.basename(id))
      // A page from `blob:` or `data:` cannot resolve a path.
      return `import address from ${JSON.stringify(`${workerFile()}?url`)}
        const loadInlined = () => import(${JSON.stringify(inlined)})
        export const load = async () => {
          try {
            return { workerScript: Object.assign(new URL(address, document.baseURI), { loadInlined }) }
          } catch {
            return loadInlined()
          }
        }`
    },
  }
}
