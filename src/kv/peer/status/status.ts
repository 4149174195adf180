/** Collects the numbers of `Database.status`: storage, threads, queues and frames. */
import { timestamp } from '../../../base/ids.ts'
import { leaderOf, type PeerStatus, type SpaceStatus } from '../../../engine/cluster/peer-types.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { Store } from '../../../engine/recovery/store.ts'
import { partsOf } from '../../encoding/key.ts'
import type { CoreStatus } from '../../ports/ports.ts'
import type { HeldSnapshots } from '../reads/held-snapshots.ts'

export interface About extends Pick<CoreStatus, 'readers' | 'adopted'> {
  readonly storageKind: string
  readonly snapshots: HeldSnapshots
}

export function coreStatus(
  store: Store,
  status: PeerStatus,
  { storageKind, readers, snapshots, adopted }: About,
): CoreStatus {
  const { wal, engine } = store
  const { cache, pages, writers, held, history } = engine.status()
  const { keys, bytes } = sizeOf(store, status)
  const limit = Number.isFinite(store.history.bytes) && { bytesMax: store.history.bytes }
  return {
    storage: {
      kind: storageKind,
      logBytes: wal.endLsn - wal.startLsn,
      keys,
      bytes,
      pageBytes: pages.pageBytes,
      fileBytes: pages.fileBytes,
      usedBytes: pages.usedBytes,
      checkpoints: pages.checkpoints,
    },
    cache,
    readers,
    writers,
    history: history && { from: versionOf(timestamp(history.from)), bytes: history.bytes, ...limit },
    snapshots: { held: snapshots.count, bytes: held.bytes, givenUp: snapshots.evicted },
    log: {
      firstIndex: status.raft.firstIndex,
      lastIndex: status.raft.lastIndex,
      cachedBytes: status.raft.cachedEntryBytes,
      syncs: wal.counters.syncs,
      records: wal.counters.records,
      receivedBytes: status.receivedBytes,
    },
    adopted,
    queues: {
      pendingWrites: status.pendingWrites,
      pendingReads: status.pendingReads,
      bytes: status.queuedBytes,
      bytesMax: status.queuedBytesMax,
    },
    locks: status.locks,
    prepared: status.prepared,
    frames: status.frames,
    spaces: status.spaces.map(spaceStatus),
  }
}

/** The data of users in all spaces. */
function sizeOf({ engine }: Store, { spaces, directory }: PeerStatus): Pick<CoreStatus['storage'], 'keys' | 'bytes'> {
  const home = engine.status()
  let keys = home.keys - directory.keys
  let bytes = home.bytes - directory.bytes
  for (const space of spaces) {
    keys += space.keys
    bytes += space.bytes
  }
  return { keys, bytes }
}

function spaceStatus({ name, health, raft, keys, bytes }: SpaceStatus): CoreStatus['spaces'][number] {
  return { name: partsOf(name), health, leader: raft && leaderOf(raft), appliedIndex: raft?.applied ?? 0, keys, bytes }
}
