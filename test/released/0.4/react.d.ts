/// <reference lib="esnext.disposable" />
import { V as ViewedCluster, C as ClusterView, a as Closable, O as Opener, b as Opening, L as Live, S as Skipped, P as PresenceState, c as PresenceSource, d as PresenceEntry, e as LiveSource, K as Key } from './bindings.js';
import '@standard-schema/spec';

interface LiveOptions {
    /**
     * Suspends the component until there is a result, so that the next `Suspense` shows its fallback.
     * Needs React 19.
     */
    readonly suspend?: boolean;
    /**
     * While the component's new query has no result yet, it keeps that of its previous one, and does
     * not suspend. A query that is skipped forgets it.
     */
    readonly keepPrevious?: boolean;
}
/**
 * Returns the result, and renders the component again when it changes. `undefined` until there is
 * one, and for a query that is skipped. Permanent errors go to the next error boundary.
 */
declare function useLive<T>(live: Live<T>, options: LiveOptions & {
    readonly suspend: true;
}): T;
declare function useLive<T>(live: Live<T> | Skipped, options?: LiveOptions): T | undefined;
/**
 * Returns the value of a key, and renders the component again when it changes. `undefined` if the
 * key is absent, until it has been read, or while `key` is `undefined` or `null`.
 */
declare function useValue<V = unknown>(db: LiveSource, key: Key | undefined | null, options?: LiveOptions): V | undefined;
/** Returns the state of the cluster and its members, and renders the component again with it. */
declare function useCluster(db: {
    readonly cluster: ViewedCluster;
}): ClusterView;
/**
 * Returns all tabs that have a state, and renders the component again when they change. The list is
 * empty until it is known, and for a user who may not take part.
 * @param state This tab's state for as long as the component is mounted.
 */
declare function usePresence<S = PresenceState>(db: PresenceSource, state?: S | null): readonly PresenceEntry<S>[];
/**
 * Opens a database while the component is mounted, and returns what has become of that. `key` has
 * all values that `open` uses, such as the user: when one changes, the database is closed and
 * opened again. Pass `onEvent` on to `openDatabase`, for the states `outdated` and `deleted`.
 */
declare function useDatabase<D extends Closable>(key: readonly unknown[], open: Opener<D>): Opening<D>;
/**
 * Returns an address of a `Blob` for `src` or `href`, and revokes it when it is no longer shown.
 */
declare function useObjectUrl(blob: Blob | undefined | null): string | undefined;

export { ClusterView, type LiveOptions, LiveSource, Opener, Opening, Skipped, useCluster, useDatabase, useLive, useObjectUrl, usePresence, useValue };
