/// <reference lib="esnext.disposable" />
import { Plugin } from 'vite';

/**
 * `harmonydb/vite`: the server side of an app on Vite's own port, and a page that loads offline.
 */

/** The options of the Vite plugin. */
interface HarmonyPluginOptions {
    /**
     * From `defineRules`. A host with these rules answers at `/db`, and keeps its rooms in
     * `.harmonydb`.
     */
    readonly rules?: {
        readonly version: number;
    } | undefined;
    /** A signalling server answers at `/signal`, for `cluster.share({ via: '/signal' })`. */
    readonly signaling?: boolean | undefined;
    /** That server is also a witness, with its data in `.harmonydb`. It implies `signaling`. */
    readonly witness?: boolean | undefined;
    /**
     * The build gets a service worker that stores all its files, so the page loads without a network.
     */
    readonly serviceWorker?: boolean | undefined;
}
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
declare function harmonydb(options?: HarmonyPluginOptions): Plugin[];

export { type HarmonyPluginOptions, harmonydb };
