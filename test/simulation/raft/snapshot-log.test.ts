/** State of a replica's log while it installs a snapshot. */

import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { groupId, index, peerId, term, timestamp } from '../../../src/base/ids.ts'
import { encodeText } from '../../../src/base/text.ts'
import { defaultLimits } from '../../../src/engine/cluster/peer-types.ts'
import type { Entry, Message } from '../../../src/engine/raft/types.ts'
import { Checkpoints } from '../../../src/engine/raft-group/checkpoints.ts'
import { Replica } from '../../../src/engine/raft-group/replica.ts'
import { replicaNetwork } from '../../../src/engine/raft-group/replica-network.ts'
import type { SnapshotPiece } from '../../../src/engine/raft-group/snapshot/wire.ts'
import { encodeMetadata } from '../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import { noDecisionRecords } from '../../../src/engine/raft-group/state-machine/decision-records.ts'
import type { OpenedGroup } from '../../../src/engine/recovery/groups.ts'
import { openStore, type Store } from '../../../src/engine/recovery/store.ts'
import type { Directory, LogFile } from '../../../src/platform.ts'

const leader = peerId('1'.repeat(32))
const base = 5

function opened(world: World): Store {
  const { platform, directory } = world.process('p')
  let store: Store | undefined
  openStore({ directory, platform, cacheBytes: 65_536 }, result => {
    if (!result.ok) throw result.error
    store = result.value
  })
  world.runUntil(() => store !== undefined)
  return store as Store
}

/** Calls `synced` before the owner of the file `incoming` is told of a sync. */
function watched(directory: Directory, synced: () => void): Directory {
  const watch = (file: LogFile): LogFile =>
    new Proxy(file, {
      get: (target, name) => {
        // As in IndexedDB, so that each piece is followed by a sync.
        if (name === 'isWritten') return undefined
        if (name === 'sync') {
          const sync: LogFile['sync'] = done =>
            target.sync(error => {
              synced()
              done(error)
            })
          return sync
        }
        const value: unknown = Reflect.get(target, name, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  return new Proxy(directory, {
    get: (target, name) => {
      const openLog: Directory['openLog'] = (file, done) =>
        target.openLog(file, result => done(result.ok ? { ok: true, value: watch(result.value) } : result))
      const value: unknown = name === 'openLog' ? openLog : Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

const checkpointsOf = (world: World, store: Store): Checkpoints => {
  const { clock } = world.process('p').platform
  return new Checkpoints({ ...store, clock, checkpointBytes: 1024, mayWrite: () => true, damaged: () => {} })
}

const rethrow = (error: unknown): never => {
  throw error
}

function replicaOf(
  world: World,
  store: Store,
  synced: () => void,
  refused: string[] = [],
  checkpoints = checkpointsOf(world, store),
  { restored, engine }: OpenedGroup = store,
  onFatal: (error: unknown) => void = rethrow,
): Replica {
  const { platform, directory } = world.process('p')
  return new Replica(
    store.identity.id,
    defaultLimits,
    () => 7,
    restored,
    {
      clock: platform.clock,
      directory: watched(directory, synced),
      wal: store.wal,
      engine,
      checkpoints,
      leaseMs: 0,
      send: () => {},
      sendAsk: () => {},
      sendPiece: () => {},
      bulkBytesFrom: () => 0,
      marginMs: () => 0,
      tickMs: 50,
      watched: () => [],
      onReplaced: () => {},
      onInstalled: () => {},
      onRefused: problem => refused.push(problem),
      onPhases: () => {},
      onApplied: () => {},
      onReadIndex: () => {},
      onProgress: () => {},
      onFatal,
    },
    replicaNetwork,
  )
}

function pieceOf({ restored: { cluster, log } }: Store, key = 'key'): SnapshotPiece {
  const value = new Uint8Array(20)
  // In the format of `raft-group/versioned.ts`.
  value[0] = 1
  const rows = new ByteWriter(64).bytes(encodeText(key)).bytes(value).finish()
  const metadata = encodeMetadata({
    cluster,
    applied: index(base),
    timestamp: timestamp(9),
    everWritten: true,
    dissolved: false,
    fingerprint: 1,
    sessions: { sessions: [], keys: [] },
    idle: { behind: index(0), writes: [] },
    prepared: { kept: [], decided: [] },
    decisionRecords: noDecisionRecords,
  })
  const { configuration } = log.base
  const at = { index: index(base), term: term(1), configuration }
  return { snapshot: 3, base: at, after: undefined, last: true, metadata, rows, crc: crc32c(rows) }
}

const noops = (from: number, through: number): Entry[] =>
  Array.from({ length: through - from + 1 }, (_, i) => {
    return { index: index(from + i), term: term(1), kind: 'noop', data: new Uint8Array(0) }
  })

it('entries that arrive with a snapshot are in the log before its checkpoint relies on them', () => {
  for (const reads of ['synchronous', 'asynchronous'] as const) {
    const world = new World(1, { disk: { reads } })
    const store = opened(world)
    const common = { from: leader, to: store.identity.id, term: term(1) }
    const append: Message = {
      type: 'append',
      ...common,
      prevIndex: index(0),
      prevTerm: term(0),
      entries: noops(1, base + 2),
      commit: index(0),
    }
    const replica = replicaOf(world, store, () => replica.step(append))
    replica.step({ type: 'snapshot', ...common, index: index(base) })
    world.run(10)
    replica.snapshotArrived(pieceOf(store))
    expect(world.runUntil(() => store.engine.status().pages.checkpoints > 0, 10_000)).toBe(true)
    world.process('p').crash('lost')
    world.process('p').restart()
    const again = opened(world)
    expect(replicaOf(world, again, () => {}).applied).toBe(base)
  }
})

it('nothing is written to the log between a snapshot and its checkpoint', () => {
  const world = new World(2)
  const store = opened(world)
  const common = { from: leader, to: store.identity.id, term: term(1), commit: index(0) }
  const replica = replicaOf(world, store, () => {})
  replica.step({ type: 'snapshot', ...common, index: index(base) })
  world.run(10)
  replica.snapshotArrived(pieceOf(store))
  expect(world.runUntil(() => store.engine.checkpointing, 10_000)).toBe(true)
  const whole = { prevIndex: index(0), prevTerm: term(0), entries: noops(1, base + 2) }
  replica.step({ type: 'append', ...common, ...whole })
  expect(world.runUntil(() => replica.status().commit === base, 10_000)).toBe(true)
  const rest = { prevIndex: index(base), prevTerm: term(1), entries: noops(base + 1, base + 3) }
  replica.step({ type: 'append', ...common, ...rest })
  world.run(100)
  world.process('p').crash('lost')
  world.process('p').restart()
  const again = replicaOf(world, opened(world), () => {})
  expect(again.applied).toBe(base)
  expect(again.status()).toMatchObject({ firstIndex: base + 1, lastIndex: base + 3 })
})

const lastPiece = 9

/** Starts a checkpoint `waitMs` after a space has begun to install a snapshot. */
function installedBeside(waitMs: number): void {
  const world = new World(5, { disk: { reads: 'asynchronous' } })
  const store = opened(world)
  const { cluster, log } = store.restored
  let space: OpenedGroup | undefined
  store.groups.create(groupId(1), cluster, log.base.configuration, created => {
    if (created.ok) space = created.value
  })
  expect(world.runUntil(() => space !== undefined)).toBe(true)
  const checkpoints = checkpointsOf(world, store)
  replicaOf(world, store, () => {}, [], checkpoints)
  const replica = replicaOf(world, store, () => {}, [], checkpoints, space)
  const common = { from: leader, to: store.identity.id, term: term(1) }
  const entries = noops(1, base + 2).map(entry => ({ ...entry, data: new Uint8Array(5000) }))
  replica.step({ type: 'append', ...common, prevIndex: index(0), prevTerm: term(0), entries, commit: index(3) })
  replica.step({ type: 'snapshot', ...common, index: index(base) })
  world.run(10)
  expect(replica.applied).toBe(3)
  for (let n = 0; n <= lastPiece; n++) {
    const after = n === 0 ? {} : { after: encodeText(`key${n - 1}`), metadata: undefined }
    replica.snapshotArrived({ ...pieceOf(store, `key${n}`), ...after, last: n === lastPiece })
    if (n < lastPiece) world.run(30)
  }
  expect(world.runUntil(() => replica.status().applied === 0, 10_000)).toBe(true)
  world.run(waitMs)
  checkpoints.make(() => {})
  expect(world.runUntil(() => replica.status().applied === base, 10_000)).toBe(true)
  world.process('p').crash('kept')
  world.process('p').restart()
  const [again] = opened(world).groups.opened
  expect(again?.restored.log).toMatchObject({ lastIndex: base + 2 })
  expect(again?.engine.applied).toBe(base)
}

it('a snapshot that is installed beside a checkpoint needs no log that the checkpoint drops', () => {
  for (let waitMs = 0; waitMs < 4; waitMs += 0.5) installedBeside(waitMs)
})

it('an invalid snapshot is refused, and the replica continues and installs a valid one later', () => {
  const world = new World(3)
  const store = opened(world)
  const refused: string[] = []
  const replica = replicaOf(world, store, () => {}, refused)
  const needed: Message = { type: 'snapshot', from: leader, to: store.identity.id, term: term(1), index: index(base) }
  replica.step(needed)
  world.run(10)
  const sound = pieceOf(store)
  replica.snapshotArrived({ ...sound, metadata: (sound.metadata as Uint8Array).subarray(0, 40) })
  world.run(100)
  expect(refused).toHaveLength(1)
  expect([replica.applied, replica.receivedBytes]).toEqual([0, undefined])
  world.run(30_000)
  replica.step(needed)
  world.run(10)
  replica.snapshotArrived(sound)
  expect(world.runUntil(() => replica.applied === base, 10_000)).toBe(true)
  expect(refused).toHaveLength(1)
})

it('a peer that becomes leader stops receiving its snapshot', () => {
  const world = new World(4)
  const store = opened(world)
  const replica = replicaOf(world, store, () => {})
  replica.step({ type: 'snapshot', from: leader, to: store.identity.id, term: term(1), index: index(base) })
  world.run(10)
  replica.snapshotArrived({ ...pieceOf(store), last: false })
  expect(world.runUntil(() => (replica.receivedBytes ?? 0) > 0, 10_000)).toBe(true)
  replica.campaign()
  expect(world.runUntil(() => replica.status().role === 'leader', 10_000)).toBe(true)
  replica.tick()
  expect(replica.receivedBytes).toBeUndefined()
})

it('a log that fails is the reason that the peer learns, before readers learn that the engine is closed', () => {
  const world = new World(6)
  const store = opened(world)
  const codes: unknown[] = []
  const told = (error: unknown): void => void codes.push(isHarmonyError(error) && error.code)
  const replica = replicaOf(world, store, () => {}, [], checkpointsOf(world, store), store, told)
  store.engine.reset(true)
  store.engine.read(
    () => undefined,
    read => told(read.ok ? undefined : read.error),
  )
  world.process('p').disk.failNextSync()
  // A new term has to be stored.
  replica.step({ type: 'heartbeat', from: leader, to: store.identity.id, term: term(9), commit: index(0), context: 0 })
  expect(world.runUntil(() => codes.length === 2, 10_000)).toBe(true)
  expect(codes).toEqual(['STORAGE_LOST', 'CLOSED'])
})
