/** Opens a database core with storage in memory and no network, for tests and measurements. */

import { createMemoryDirectory } from '../../platform/memory/directory.ts'
import { nextTurn, nodeClock, nodeRandom } from '../../platform/node/host.ts'
import type { LocalCore } from '../../src/kv/peer/local-core.ts'
import type { LocalCoreOptions } from '../../src/kv/peer/options.ts'
import { openLocalCore } from '../../src/kv/peer/room/room-peer.ts'
import type { Transport } from '../../src/platform.ts'

/** A transport without any peers. */
export const loneTransport: Transport = {
  connect: () => ({ introduce() {}, close() {} }),
  adopt: () => ({ introduce() {}, close() {} }),
  assertAdoptable() {},
  close() {},
}

/** For tests that open many databases. */
export const smallCacheBytes = 4 * 1024 * 1024

export const openLoneCore = (options: Partial<LocalCoreOptions> = {}): Promise<LocalCore> =>
  openLocalCore({
    platform: {
      kind: 'node',
      clock: nodeClock,
      random: nodeRandom,
      transport: loneTransport,
      foundingLock: undefined,
    },
    directory: createMemoryDirectory(),
    storageKind: 'memory',
    cacheBytes: smallCacheBytes,
    rendezvous: () => [],
    nextTurn,
    ...options,
  })
