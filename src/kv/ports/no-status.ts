/** An all-zero status, for a core that has no storage to report on. */
import { noLocks } from '../../engine/locks/no-locks.ts'
import { noCache, noWriters } from '../../engine/storage/no-cache.ts'
import type { CoreStatus } from './ports.ts'

export const noStatus: CoreStatus = {
  storage: {
    kind: 'memory',
    logBytes: 0,
    keys: 0,
    bytes: 0,
    pageBytes: 0,
    fileBytes: 0,
    usedBytes: 0,
    checkpoints: 0,
  },
  cache: noCache,
  readers: { threads: 0, answered: 0, declined: 0 },
  writers: noWriters,
  snapshots: { held: 0, bytes: 0, givenUp: 0 },
  history: undefined,
  log: { firstIndex: 0, lastIndex: 0, cachedBytes: 0, syncs: 0, records: 0, receivedBytes: undefined },
  adopted: [],
  queues: { pendingWrites: 0, pendingReads: 0, bytes: 0, bytesMax: 1 },
  locks: noLocks,
  prepared: { transactions: 0, keys: 0, bytes: 0 },
  frames: { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0, bytesInFlight: 0 },
  spaces: [],
}
