/**
 * Where a page keeps the replica of a member: in the ordinary store that all its tabs share. An
 * empty IndexedDB database says that there is one, so that a guest starts no worker.
 */
import type { GuestOptions } from '../../../src/api/types.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import { replicaNoteName } from '../tabs/names.ts'
import { lookupError } from './deletion.ts'
import type { ReplicaStoreOptions } from './replica-store.ts'
import { forHost } from './waits.ts'

export function pageDevice(options: ReplicaStoreOptions, onConflict: GuestOptions['onConflict']): Device {
  const { name, storage } = options.request
  const load = () => loadPart(() => import('./replica-store.ts'), 'openReplicaStore')
  return {
    onConflict,
    async hasReplica() {
      // A guest needs no storage. A member gets the failure when the host has admitted it.
      if (storage === 'memory' || options.storageFailure !== undefined || navigator.locks === undefined) return false
      const list = async () => (await globalThis.indexedDB?.databases()) ?? []
      const stored = await list()
        .catch(list)
        .catch(cause => Promise.reject(lookupError(cause)))
      return stored.some(one => one.name === replicaNoteName(name))
    },
    open: async deps => (await load()).openReplicaStore(options, deps),
    noteReplica: async () => (storage === 'memory' ? undefined : (await load()).noteReplica(name)),
    onProgress: () => options.opening.progress(forHost),
  }
}
