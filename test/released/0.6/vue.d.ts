/// <reference lib="esnext.disposable" />
import { MaybeRefOrGetter, ShallowRef } from 'vue';
import { V as ViewedCluster, C as ClusterView, a as Closable, O as Opener, b as Opening, L as Live, S as Skipped, P as PresenceState, c as PresenceSource, d as PresenceEntry, e as LiveSource, K as Key } from './bindings.js';
import '@standard-schema/spec';

/** `harmonydb/vue`: live results as refs, for Vue 3.3 and newer. */

interface LiveOptions {
    /**
     * While a new query has no result yet, the ref keeps that of the previous one. A query that is
     * skipped forgets it.
     */
    readonly keepPrevious?: boolean;
}
/**
 * Returns the result of a live query as a ref, which updates until the component or effect scope
 * ends. `undefined` until there is one, and for a query that is skipped. Pass a function for a
 * query that depends on props or refs. Permanent errors go to `onErrorCaptured` and
 * `app.config.errorHandler`.
 * @example
 * ```ts
 * import { useLive } from 'harmonydb/vue'
 * import { ref } from 'vue'
 *
 * const done = ref(false)
 * const tasks = useLive(() => db.collections.tasks.live({ where: { done: done.value } }))
 * ```
 */
declare function useLive<T>(live: MaybeRefOrGetter<Live<T> | Skipped>, { keepPrevious }?: LiveOptions): Readonly<ShallowRef<T | undefined>>;
/**
 * Returns a ref of the value of a key. `undefined` if it is absent, until it has been read, or
 * while `key` is `undefined` or `null`.
 */
declare function useValue<V = unknown>(db: MaybeRefOrGetter<LiveSource>, key: MaybeRefOrGetter<Key | undefined | null>, options?: LiveOptions): Readonly<ShallowRef<V | undefined>>;
/** Returns a ref of the state of the connection and the members. */
declare function useCluster(db: MaybeRefOrGetter<{
    readonly cluster: ViewedCluster;
}>): Readonly<ShallowRef<ClusterView>>;
/**
 * Returns a ref of who is online: all tabs that have a state. The list is empty until it is known,
 * and for a user who may not take part.
 * @param state This tab's state until the component or effect scope ends, except while `KeepAlive`
 * hides the component.
 */
declare function usePresence<S = PresenceState>(db: MaybeRefOrGetter<PresenceSource>, state?: MaybeRefOrGetter<S | null>): Readonly<ShallowRef<readonly PresenceEntry<S>[]>>;
/**
 * Keeps a database open until the component or effect scope ends, and returns a ref of it with its
 * loading state. `key` has all values that `open` uses, such as `() => [props.user]` or
 * `[userRef]`: when one changes, the database is closed and opened again. Pass `onEvent` on to
 * `openDatabase`, for the states `outdated` and `deleted`.
 */
declare function useDatabase<D extends Closable>(key: MaybeRefOrGetter<readonly unknown[]>, open: Opener<D>): Readonly<ShallowRef<Opening<D>>>;
/** Returns a ref of an object URL of a `Blob`, and revokes it when it is no longer shown. */
declare function useObjectUrl(blob: MaybeRefOrGetter<Blob | undefined | null>): Readonly<ShallowRef<string | undefined>>;

export { ClusterView, type LiveOptions, LiveSource, Opener, Opening, Skipped, useCluster, useDatabase, useLive, useObjectUrl, usePresence, useValue };
