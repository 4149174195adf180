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
 * Returns the result of a live query, and suspends the component until there is one. Needs
 * React 19.
 */
declare function useLive<T>(live: Live<T>, options: LiveOptions & {
    readonly suspend: true;
}): T;
/**
 * Returns the result of a live query, and renders the component again when it changes. It is
 * `undefined` while loading, and for a query that is skipped. Permanent errors go to the next error
 * boundary.
 * @example
 * ```tsx
 * import { useLive } from 'harmonydb/react'
 *
 * function Tasks() {
 *   const tasks = useLive(db.collections.tasks.live({ orderBy: 'due' }))
 *   return <ul>{tasks?.map(task => <li key={task.id}>{task.title}</li>)}</ul>
 * }
 * ```
 */
declare function useLive<T>(live: Live<T> | Skipped, options?: LiveOptions): T | undefined;
/**
 * Returns the value of a key, and renders the component again when it changes. `undefined` if the
 * key is absent, until it has been read, or while `key` is `undefined` or `null`.
 */
declare function useValue<V = unknown>(db: LiveSource, key: Key | undefined | null, options?: LiveOptions): V | undefined;
/**
 * Returns the state of the connection and the members, and renders the component again when they
 * change.
 * @example
 * ```tsx
 * import { useCluster } from 'harmonydb/react'
 *
 * function OfflineBanner() {
 *   return useCluster(db).health === 'no-quorum' ? <p>You are offline</p> : null
 * }
 * ```
 */
declare function useCluster(db: {
    readonly cluster: ViewedCluster;
}): ClusterView;
/**
 * Returns who is online, and renders the component again when that changes. Each tab with a state
 * is one entry. The list is empty until it is known, and for a user who may not take part.
 * @param state This tab's state for as long as the component is mounted.
 * @example
 * ```tsx
 * import { usePresence } from 'harmonydb/react'
 *
 * function Online({ name }: { name: string }) {
 *   const tabs = usePresence(db, name)
 *   return <p>{tabs.map(tab => tab.state).join(', ')}</p>
 * }
 * ```
 */
declare function usePresence<S = PresenceState>(db: PresenceSource, state?: S | null): readonly PresenceEntry<S>[];
/**
 * Keeps a database open while the component is mounted, and returns it with its loading state.
 * `key` has all values that `open` uses, such as the user: when one changes, the database is closed
 * and opened again. Pass `onEvent` on to `openDatabase`, for the states `outdated` and `deleted`.
 * @example
 * ```tsx
 * import { openDatabase } from 'harmonydb'
 * import { useDatabase } from 'harmonydb/react'
 *
 * function App({ user }: { user: string }) {
 *   const { db, state } = useDatabase([user], onEvent =>
 *     openDatabase({ name: `notes-${user}`, onEvent }),
 *   )
 *   return <p>{db ? 'Ready' : state}</p>
 * }
 * ```
 */
declare function useDatabase<D extends Closable>(key: readonly unknown[], open: Opener<D>): Opening<D>;
/**
 * Returns an object URL of a `Blob` for `src` or `href`, and revokes it when it is no longer shown.
 * @example
 * ```tsx
 * import { useObjectUrl } from 'harmonydb/react'
 *
 * const Photo = ({ file }: { file: Blob }) => <img src={useObjectUrl(file)} alt="" />
 * ```
 */
declare function useObjectUrl(blob: Blob | undefined | null): string | undefined;

export { ClusterView, type LiveOptions, LiveSource, Opener, Opening, Skipped, useCluster, useDatabase, useLive, useObjectUrl, usePresence, useValue };
