/// <reference lib="esnext.disposable" />
import { ShallowRef, MaybeRefOrGetter } from 'vue';
import { C as Cluster, a as ClusterView, L as Live, b as LiveSource, K as Key } from './bindings.js';
import '@standard-schema/spec';

/** `harmonydb/vue`: live results as refs, for Vue 3.3 and newer. */

/**
 * Returns a ref of the result, until the component or effect scope ends. `undefined` until there is
 * one. Pass a function for a query that depends on props or refs.
 */
declare function useLive<T>(live: MaybeRefOrGetter<Live<T>>): Readonly<ShallowRef<T | undefined>>;
/** Returns a ref of the value of a key. `undefined` if it is absent, or until it has been read. */
declare function useValue<V = unknown>(db: LiveSource, key: MaybeRefOrGetter<Key>): Readonly<ShallowRef<V | undefined>>;
/** Returns a ref of the state of the cluster and its members. */
declare function useCluster(db: {
    readonly cluster: Cluster;
}): Readonly<ShallowRef<ClusterView>>;

export { ClusterView, LiveSource, useCluster, useLive, useValue };
