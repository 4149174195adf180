/**
 * Adds the database's worker to a build as files: `store.js`, and `rooms.js` if the app imports the
 * main entry. With an address, the browser can keep their compiled code
 * (`platform/browser/page/launch.ts`).
 */
import { posix } from 'node:path'
import type { Plugin } from 'vite'
import { browserFile, chunkWith, partOf, type WorkerPart, workerIn, workerPath } from './package-files.ts'

/** Takes the place of a module such as `page/inlined-store.ts`, whose built name follows. */
const addressModule = 'virtual:harmonydb-worker/'
const inlinedImport = /import\("\.\/(inlined-(store|rooms)-\w+\.js)"\)/

export function workerFilePlugin(): Plugin {
  let root: string
  return {
    name: 'harmonydb:worker-file',
    // A library does not know where its files will be.
    apply: ({ build }, { command }) => command === 'build' && !build?.lib,
    configResolved(config) {
      root = config.root
    },
    transform: {
      filter: { code: inlinedImport },
      handler(code, id, options) {
        // Another copy of the package keeps its own worker.
        if (options?.ssr || partOf(id) === undefined) return undefined
        // A static import saves a round trip. The padding keeps source maps valid.
        const imports = new Set<string>()
        const replaced = code.replace(new RegExp(inlinedImport, 'g'), ({ length }: string, inlined, part) => {
          imports.add(`import * as harmonydb_${part} from '${addressModule}${inlined}'`)
          return `harmonydb_${part}.load()`.padEnd(length)
        })
        return imports.size === 0 ? undefined : { code: [replaced, ...imports].join('\n'), map: null }
      },
    },
    // A module of schemas may take `collection` from the main entry. Its file is emitted before the
    // bundler finds that nothing starts it.
    generateBundle(_, bundle) {
      const rooms = workerIn(bundle, root, workerPath('rooms'))
      if (rooms !== undefined && chunkWith(bundle, 'inlined-rooms') === undefined) delete bundle[rooms]
    },
    resolveId: id => (id.startsWith(addressModule) ? `\0${id}` : undefined),
    load(id) {
      if (!id.startsWith(`\0${addressModule}`)) return undefined
      const inlined = browserFile(posix.basename(id))
      const part = posix.basename(id).split('-')[1] as WorkerPart
      // A page from `blob:` or `data:` cannot resolve a path.
      return `import address from ${JSON.stringify(`${workerPath(part)}?url`)}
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
