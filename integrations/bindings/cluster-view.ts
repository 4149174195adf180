/** The state of the cluster as a value with listeners, which components can subscribe to. */
import type { Cluster, ClusterStatus, Member } from '../../src/api/types.ts'

export interface ClusterView extends ClusterStatus {
  readonly members: readonly Member[]
}

export interface ClusterStore {
  /** The same object until something changes. */
  readonly current: () => ClusterView
  readonly subscribe: (listener: () => void) => () => void
}

/** What a view reads. */
export type ViewedCluster = Pick<Cluster, 'status' | 'members' | 'subscribe'>

const stores = new WeakMap<ViewedCluster, ClusterStore>()

/** All components share one subscription to the cluster. */
export function clusterStoreOf(cluster: ViewedCluster): ClusterStore {
  let store = stores.get(cluster)
  if (store === undefined) {
    store = createClusterStore(cluster)
    stores.set(cluster, store)
  }
  return store
}

function createClusterStore(cluster: ViewedCluster): ClusterStore {
  const listeners = new Set<() => void>()
  let view: ClusterView | undefined
  let stop: (() => void) | undefined
  return {
    current() {
      if (view !== undefined) return view
      view = { ...cluster.status(), members: cluster.members() }
      // Without a subscription, as on a server, nothing renews it.
      if (stop === undefined)
        queueMicrotask(() => {
          if (stop === undefined) view = undefined
        })
      return view
    },
    subscribe(listener) {
      // A function of its own, because one listener may subscribe twice.
      const call = (): void => listener()
      listeners.add(call)
      stop ??= cluster.subscribe((status, members) => {
        view = { ...status, members }
        for (const one of [...listeners]) one()
      })
      return () => {
        if (!listeners.delete(call) || listeners.size > 0) return
        stop?.()
        stop = undefined
        view = undefined
      }
    },
  }
}
