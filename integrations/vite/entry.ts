/**
 * `harmonydb/vite`: the server side of an app on Vite's own port, and a page that loads offline.
 */
import { type Plugin, resolveConfig } from 'vite'
import { optionsOf } from '../../src/core/option-names.ts'
import { flag } from '../../src/core/options.ts'
import { serviceWorkerPlugin } from './service-worker.ts'
import { dataFolder, type Served, serveOn } from './serving.ts'

export interface HarmonyPluginOptions {
  /**
   * From `defineRules`. A host with these rules answers at `/db`, and keeps its rooms in
   * `.harmonydb`.
   */
  readonly rules?: { readonly version: number } | undefined
  /** A signalling server answers at `/signal`, for `cluster.share({ via: '/signal' })`. */
  readonly signaling?: boolean | undefined
  /**
   * The build gets a service worker that stores all its files, so the page loads without a network.
   */
  readonly serviceWorker?: boolean | undefined
}

/** The database's worker is one chunk, which no app can split. Vite would advise that above 500. */
const workerKBMax = 1000

/**
 * Adds what the options name to `vite`, `vite preview` and `vite build`.
 * @throws HarmonyError VALIDATION
 */
export function harmonydb(options: HarmonyPluginOptions): Plugin[] {
  const names = { rules: 1, signaling: 1, serviceWorker: 1 } as const
  const { rules, signaling, serviceWorker } = optionsOf(options, names, 'the argument of harmonydb')
  flag(signaling, 'signaling')
  flag(serviceWorker, 'serviceWorker')
  return [
    {
      name: 'harmonydb:build',
      config: ({ build }) => ({ build: { chunkSizeWarningLimit: build?.chunkSizeWarningLimit ?? workerKBMax } }),
    },
    ...(rules !== undefined || signaling ? [serverPlugin({ rules, signaling } as Served)] : []),
    ...(serviceWorker ? [serviceWorkerPlugin()] : []),
  ]
}

function serverPlugin(served: Served): Plugin {
  let stopped: Promise<void> | undefined
  const serve = (server: Parameters<typeof serveOn>[0]) =>
    serveOn(server, served, stopping => {
      stopped = stopping
    })
  return {
    name: 'harmonydb',
    apply: 'serve',
    async config({ server }) {
      const data = `**/${dataFolder}/**`
      // A list of ours would replace that of Vite, which closes `.env` and the like.
      const closed = server?.fs?.deny === undefined ? await closedByDefault() : []
      return { server: { fs: { deny: [...closed, data] }, watch: { ignored: [data] } } }
    },
    configureServer: serve,
    configurePreviewServer: serve,
    closeServer: () => stopped,
    closePreviewServer: () => stopped,
  }
}

const closedByDefault = async (): Promise<string[]> =>
  (await resolveConfig({ configFile: false, envDir: false, logLevel: 'silent' }, 'serve')).server.fs.deny
