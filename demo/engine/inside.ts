/**
 * Reads the insides of simulated peers. No view changes a run: none calls the database, touches a
 * frame or adds an event. That needs disks with synchronous reads.
 */
import { insideOf, type SimulatedPeer } from '../../platform/simulation/cluster.ts'
import { assert } from '../../src/base/assert.ts'
import { index } from '../../src/base/ids.ts'
import type { Group } from '../../src/engine/cluster/group.ts'
import type { Peer } from '../../src/engine/cluster/peer.ts'
import type { LinkedGroup } from '../../src/engine/cluster/room/group-side.ts'
import { decodeConfiguration, isJoint } from '../../src/engine/raft/configuration.ts'
import type { Entry, Message, RaftStatus } from '../../src/engine/raft/types.ts'
import { decodeCommand, type Write } from '../../src/engine/raft-group/state-machine/command.ts'
import { kindLeaf, Pages } from '../../src/engine/storage/btree/page.ts'
import { headerWords, pageWord, pinsWord } from '../../src/engine/storage/buffer-pool/pool-memory.ts'
import { decodeKey, encodeKey } from '../../src/kv/encoding/key.ts'
import { decodeValue } from '../../src/kv/encoding/value-decode.ts'
import type { EntryView, PageView, PoolView, WalView } from './view.ts'

export type RaftMessage = Message

const inside = (peer: SimulatedPeer): Peer => insideOf(peer)!
const partsOf = (peer: SimulatedPeer) => inside(peer).store.engine.inside

function groupOf(peer: SimulatedPeer, space?: string): Group | undefined {
  const core = insideOf(peer)
  if (core === undefined || space === undefined) return core?.group
  const row = core.spaces.directory.find(encodeKey(space))
  return row && core.spaces.get(row.group)
}

export const idOf = (peer: SimulatedPeer): string | undefined => insideOf(peer)?.id
export const clusterOf = (peer: SimulatedPeer): string | undefined => insideOf(peer)?.cluster
export const raftOf = (peer: SimulatedPeer, space?: string): RaftStatus | undefined =>
  groupOf(peer, space)?.replica?.status()
export const statusOf = (peer: SimulatedPeer) => inside(peer).store.engine.status()
export const timestampOf = (peer: SimulatedPeer): number => inside(peer).group.stateTimestamp
export const sectorBytesOf = (peer: SimulatedPeer): number => inside(peer).store.pages.sectorBytes

/** An action, unlike the rest of this file. No public call makes only a checkpoint. */
export const checkpoint = (peer: SimulatedPeer): Promise<void> =>
  new Promise((resolve, reject) => inside(peer).checkpoints.make(error => (error ? reject(error) : resolve())))

/** Covers the Raft groups that the peer has now. */
export function listen(
  peer: SimulatedPeer,
  trace: (sent: Message) => void,
  traceReceived: (got: Message) => void,
): void {
  const core = insideOf(peer)
  if (core === undefined) return
  for (const { side } of [core.group, ...core.spaces.groups])
    Object.assign((side as LinkedGroup).deps, { trace, traceReceived })
}

/** By replica and offset in its log file. Without it, views take longer than the run. */
const decodedEntries = new WeakMap<object, Map<number, EntryView>>()

/** Those of these entries that the log has. */
export function entriesOf(peer: SimulatedPeer, indexes: readonly number[], space?: string): EntryView[] {
  const replica = groupOf(peer, space)?.replica
  if (replica === undefined) return []
  const { firstIndex, lastIndex } = replica.status()
  const positions = replica.log.inside
  const last = Math.min(lastIndex, positions.lastIndex)
  const known = decodedEntries.get(replica) ?? new Map<number, EntryView>()
  decodedEntries.set(replica, known)
  return indexes.flatMap(at => {
    if (at < Math.max(firstIndex, positions.firstIndex) || at > last) return []
    const { lsn } = positions.get(index(at))
    if (!known.has(lsn))
      replica.readEntry(
        index(at),
        entry => entry && known.set(lsn, { index: at, term: entry.term, label: labelOf(entry) }),
      )
    return known.get(lsn) ?? []
  })
}

/** Raft decides first, and hands its entries to the log file in a later event. */
export function isLogWritten(peer: SimulatedPeer, space?: string): boolean {
  const replica = groupOf(peer, space)?.replica
  if (replica === undefined) return true
  const { firstIndex, lastIndex, lastTerm } = replica.status()
  return lastIndex < firstIndex || entriesOf(peer, [lastIndex], space)[0]?.term === lastTerm
}

export const lastIndexes = (last: number, most: number): number[] =>
  Array.from({ length: most }, (_, n) => last - most + 1 + n).filter(at => at > 0)

function labelOf({ kind, data }: Entry): string {
  if (kind === 'noop') return 'no-op'
  if (kind === 'configuration') {
    const decoded = decodeConfiguration(data)
    assert(decoded.ok, 'a configuration is readable')
    const { voters, outgoing, learners } = decoded.value
    if (isJoint(decoded.value)) return `joint ${outgoing.length}→${voters.length}`
    return learners.length > 0 ? `learners: ${learners.length}` : `voters: ${voters.length}`
  }
  const decoded = decodeCommand(data)
  assert(decoded.ok, 'a command is readable')
  const { command } = decoded.value
  if (command.type === 'writes') return command.writes.map(writeLabel).join(', ')
  return command.type === 'openSession' ? 'session' : command.type
}

function writeLabel({ phase, ops: [op] }: Write): string {
  if (phase?.type === 'prepareParticipant') return 'prepare'
  if (phase?.type === 'decideAtHome') return phase.commit ? 'decide commit' : 'ask to abort'
  if (phase?.type === 'decide') return phase.decision === 'committed' ? 'commit' : 'roll back'
  if (phase !== undefined || op?.type !== 'put') return phase?.type ?? 'write'
  const value = decodeValue(op.value)
  const key = keyLabel(op.key) || 'system'
  return value.ok && typeof value.value === 'number' ? `${key}=${value.value}` : key
}

/** Leaves out the dots with which scenes pad their keys. */
function keyLabel(bytes: Uint8Array): string {
  const key = decodeKey(bytes)
  return key.ok ? key.value.join(' ').replaceAll('.', '') : ''
}

export function walOf(peer: SimulatedPeer): WalView {
  const { store, replica } = inside(peer)
  const positions = replica!.log.inside
  const records = entriesOf(peer, lastIndexes(positions.lastIndex, 8)).map(entry => {
    const { lsn, bytes } = positions.get(index(entry.index))
    return { label: entry.label, from: lsn, to: lsn + bytes }
  })
  return { isOn: true, durable: store.wal.durableLsn, end: store.wal.endLsn, records }
}

/** Reads around the pool, which would count, touch and evict. */
export function treeOf(peer: SimulatedPeer, page = partsOf(peer).tree.root): PageView {
  const { tree, store } = partsOf(peer)
  const { pool, filters } = tree.core
  const frame = pool.find(page)
  const bytes = frame < 0 ? new Uint8Array(pool.pageBytes) : pool.bytes(frame)
  if (frame < 0) store.read(page, bytes, error => assert(error === undefined, `page ${page} is readable`))
  const pages = new Pages(bytes, pool.pageBytes)
  const isLeaf = pages.kind(0) === kindLeaf
  const keys = Array.from({ length: pages.count(0) }, (_, slot) => {
    if (!isLeaf) return ''
    const cell = pages.cell(0, slot)
    const key = new Uint8Array(pages.localBytes(0, cell))
    pages.copyLocal(0, cell, key, 0)
    return keyLabel(key)
  })
  const children = Array.from({ length: isLeaf ? 0 : keys.length + 1 }, (_, at) => treeOf(peer, pages.child(0, at - 1)))
  const sectors = store.extentOf(page)?.sectors ?? 0
  return { page, keys, isCached: frame >= 0, hasFilter: filters?.has(page) === true, sectors, children }
}

export function poolOf(peer: SimulatedPeer): PoolView {
  const { pool } = partsOf(peer).tree.core
  const { header, used, hand } = pool.inside
  const frames = Array.from({ length: pool.capacity }, (_, frame) => ({
    page: header[frame * headerWords + pageWord]!,
    pins: header[frame * headerWords + pinsWord]!,
    isDirty: pool.isDirty(frame),
    isUsed: used[frame] === 1,
  }))
  return { frames, hand }
}

/** Pins and evictions begin and end inside one event, so no view between events has them. */
export function watchPool(peer: SimulatedPeer, seen: (pool: PoolView) => void): void {
  const { pool } = partsOf(peer).tree.core
  const { onEvict } = pool
  pool.onEvict = (page, victim) => {
    seen({ ...poolOf(peer), victim })
    onEvict?.(page, victim)
  }
  const pin = pool.pin.bind(pool)
  pool.pin = frame => {
    pin(frame)
    seen(poolOf(peer))
  }
}

/** Each run has the versions that were replaced after `before`, up to `to`. */
export const runsOf = (peer: SimulatedPeer): { bytes: number; before: number; to: number }[] =>
  (partsOf(peer).history?.inside ?? []).map(({ bytes, groups }) => ({ bytes, ...groups.get(0)! }))
