/** Opens the store of a member's replica. `device.ts` loads this module only for members. */
import { openDB } from 'idb'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { databaseClosed, type HarmonyError } from '../../../src/base/errors.ts'
import { isForApp, Replica, type ReplicaDeps } from '../../../src/hosting/sync/replica/replica.ts'
import type { ReplicaStore } from '../../../src/kv/ports/ports.ts'
import { replicaNoteName } from '../tabs/names.ts'
import { typed } from './host-checks.ts'
import { forScripts, Opening } from './opening.ts'
import { shown } from './page-lifecycle.ts'
import { SharedTab, type SharedTabOptions } from './shared-tab.ts'
import { startOwnCore } from './start-core.ts'
import { forOthers } from './waits.ts'

export interface ReplicaStoreOptions extends SharedTabOptions {
  /** The page must store nothing (DEL3). */
  readonly storageFailure: HarmonyError | undefined
  /** Called when the store is on disk. */
  readonly onStored: () => void
}

/** A guest may become a member at any time. If its store does not open, it goes on without. */
export async function openReplicaStore(options: ReplicaStoreOptions, deps: ReplicaDeps): Promise<Replica> {
  const tell = options.tell && ((event: DatabaseEvent) => void (isForApp(event) && options.tell?.(event)))
  const opening = new Opening(wait => options.opening.progress(wait))
  options.opening.onEnd(() => opening.fail(databaseClosed()))
  const openCore = options.request.storage === 'memory' ? inMemory : shared
  return opening
    .run(async () => Replica.open(await openCore({ ...options, opening, tell }), deps))
    .catch(error => Promise.reject(typed(error)))
}

async function shared(options: ReplicaStoreOptions): Promise<ReplicaStore> {
  if (options.storageFailure !== undefined) throw options.storageFailure
  options.opening.step(forOthers)
  await shown()
  const tab = new SharedTab(options)
  await tab.connected
  options.onStored()
  return tab.core
}

async function inMemory({ request, source, opening, clock, tell }: SharedTabOptions): Promise<ReplicaStore> {
  opening.step(forScripts)
  const { core, reports } = await startOwnCore(source, request, opening, clock)
  reports.stop()
  if (tell !== undefined) core.events(tell)
  return core
}

export async function noteReplica(name: string): Promise<void> {
  const note = await openDB(replicaNoteName(name)).catch(error => Promise.reject(typed(error)))
  note.close()
}
