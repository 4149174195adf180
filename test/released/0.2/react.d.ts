/// <reference lib="esnext.disposable" />
import { C as Cluster, a as ClusterView, L as Live, b as LiveSource, K as Key } from './bindings.js';
import '@standard-schema/spec';

interface LiveOptions {
    /**
     * Suspends the component until there is a result, so that the next `Suspense` shows its fallback.
     * Needs React 19.
     */
    readonly suspend?: boolean;
}
/**
 * Returns the result, and renders the component again when it changes. `undefined` until there is
 * one. Errors of a live function go to the next error boundary.
 */
declare function useLive<T>(live: Live<T>, options: LiveOptions & {
    readonly suspend: true;
}): T;
declare function useLive<T>(live: Live<T>, options?: LiveOptions): T | undefined;
/**
 * Returns the value of a key, and renders the component again when it changes. `undefined` if the
 * key is absent, or until it has been read.
 */
declare function useValue<V = unknown>(db: LiveSource, key: Key, options?: LiveOptions): V | undefined;
/** Returns the state of the cluster and its members, and renders the component again with it. */
declare function useCluster(db: {
    readonly cluster: Cluster;
}): ClusterView;

export { ClusterView, type LiveOptions, LiveSource, useCluster, useLive, useValue };
