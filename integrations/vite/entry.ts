/**
 * `harmonydb/vite`: the server side of an app on Vite's own port, and a page that loads offline.
 */
import { type Plugin, resolveConfig } from 'vite'
import { HarmonyError } from '../../src/index.ts'
import { optionsOf } from '../../src/kv/options/option-names.ts'
import { flag } from '../../src/kv/options/options.ts'
import { earlyLoadingPlugin } from './early-loading.ts'
import { serviceWorkerPlugin } from './service-worker.ts'
import { dataFolder, type Served, serveOn } from './serving.ts'
import { workerFilePlugin } from './worker-file.ts'

/** The options of the Vite plugin. */
export interface HarmonyPluginOptions {
  /**
   * From `defineRules`. A host with these rules answers at `/db`, and keeps its rooms in
   * `.harmonydb`.
   */
  readonly rules?: { readonly version: number } | undefined
  /** A signalling server answers at `/signal`, for `cluster.share({ via: '/signal' })`. */
  readonly signaling?: boolean | undefined
  /** That server is also a witness, with its data in `.harmonydb`. It implies `signaling`. */
  readonly witness?: boolean | undefined
  /**
   * The build gets a service worker that stores all its files, so the page loads without a network.
   * The dev server has none. A page downloads a new version as it starts. Until then, an offline
   * start gets the previous one, which cannot open a collection whose version was raised. Files on
   * a CDN (`base`, `renderBuiltUrl`) are fetched with CORS, or else from the page's site. A missing
   * file of `public/` is left out.
   */
  readonly serviceWorker?: boolean | undefined
}

/**
 * The core is one chunk, which no app can split. Above 500 kB, Vite would advise splitting. So this
 * is the default of `build.chunkSizeWarningLimit`.
 */
const workerKBMax = 1200

/**
 * Creates the Vite plugin, which can add a sync server and offline loading to your app. It builds
 * the worker as a file, and adds what the options name to `vite`, `vite preview` and
 * `vite build`.
 * @throws HarmonyError VALIDATION
 * @example
 * ```ts
 * import { harmonydb } from 'harmonydb/vite'
 * import { defineConfig } from 'vite'
 *
 * export default defineConfig({
 *   plugins: [harmonydb({ witness: true, serviceWorker: true })],
 * })
 * ```
 */
export function harmonydb(options: HarmonyPluginOptions = {}): Plugin[] {
  const names = { rules: 1, signaling: 1, witness: 1, serviceWorker: 1 } as const
  const { rules, witness, signaling = witness, serviceWorker } = optionsOf(options, names, 'the argument of harmonydb')
  flag(witness, 'witness')
  flag(signaling, 'signaling')
  if (witness && !signaling)
    throw new HarmonyError('VALIDATION', 'a witness is part of the signalling server: leave out signaling: false')
  flag(serviceWorker, 'serviceWorker')
  return [
    {
      name: 'harmonydb:build',
      config: ({ build }) => ({ build: { chunkSizeWarningLimit: build?.chunkSizeWarningLimit ?? workerKBMax } }),
    },
    workerFilePlugin(),
    earlyLoadingPlugin(),
    ...(rules !== undefined || signaling ? [serverPlugin({ rules, signaling, witness } as Served)] : []),
    ...(serviceWorker ? [serviceWorkerPlugin()] : []),
  ]
}

function serverPlugin(served: Served): Plugin {
  let stopped: Promise<unknown> | undefined
  const serve = (server: Parameters<typeof serveOn>[0]) =>
    serveOn(server, served, stopping => {
      stopped = Promise.all([stopped, stopping])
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
    closeServer: async () => void (await stopped),
    closePreviewServer: async () => void (await stopped),
  }
}

const closedByDefault = async (): Promise<string[]> =>
  (await resolveConfig({ configFile: false, envDir: false, logLevel: 'silent' }, 'serve')).server.fs.deny
