/**
 * A `Core` that is nothing but its contract: an ordered list of entries in memory, copied at every
 * write, so that every state is also a snapshot. It lets the API layer and the worker boundary be
 * tested apart from storage, Raft and the mesh.
 */

import type { DatabaseEvent } from '../../src/api/types.ts'
import { compareBytes } from '../../src/base/bytes.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import { peerId, term } from '../../src/base/ids.ts'
import { Locks } from '../../src/engine/locks/locks.ts'
import { ClosableClock } from '../../src/kv/clocks/closable-clock.ts'
import type { PackedEntries } from '../../src/kv/ports/entries.ts'
import { noStatus } from '../../src/kv/ports/no-status.ts'
import type {
  Core,
  CoreAcross,
  CoreContext,
  CoreDecide,
  CoreHistory,
  CoreJoin,
  CoreLock,
  CorePage,
  CorePart,
  CorePrepare,
  CorePrepared,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreVersions,
  CoreWatch,
  CoreWrite,
  Cursor,
  SpaceState,
  StatusSnapshot,
} from '../../src/kv/ports/ports.ts'
import { type CoreEntry, numberOf, packed, versionText } from './memory-entries.ts'
import { MemoryPrepared } from './memory-prepared.ts'
import { MemoryWatches } from './memory-watches.ts'

const statesKept = 16

export const testClock: Core['clock'] = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return () => clearTimeout(timer)
  },
  soon: run => queueMicrotask(run),
}

export class MemoryCore implements Core {
  readonly context: CoreContext = {}
  readonly isPeer = true
  readonly clock = new ClosableClock(testClock)
  /** What arrived, for tests that look at what the API layer sends. */
  readonly reads: CoreReadOptions[] = []
  readonly joins: CoreJoin[] = []
  readonly transfers: (string | undefined)[] = []
  /** While set, reads and writes wait for it. */
  hold: Promise<void> | undefined
  private entries: readonly CoreEntry[] = []
  private readonly states = new Map<string, readonly CoreEntry[]>()
  private readonly heldStates = new Map<string, readonly CoreEntry[]>()
  private readonly answered = new Map<string, string>()
  private version = 0
  private readonly watches = new MemoryWatches()
  private nextHeld = 1
  private readonly locks = new Locks({
    clock: this.clock,
    random: { fill: bytes => bytes.fill(7) },
    self: peerId('a'.repeat(32)),
    leader: () => peerId('a'.repeat(32)),
    leads: () => term(1),
    send: () => {},
  })
  private readonly waiting = new MemoryPrepared()
  private cut = false
  private closed = false
  private readonly pending = new Set<(error: HarmonyError) => void>()
  private readonly statusListeners = new Set<(statusSnapshot: StatusSnapshot) => void>()
  private readonly eventListeners = new Set<(event: DatabaseEvent) => void>()

  private readonly named = new Map<string, MemoryCore>()

  space(name: Uint8Array): MemoryCore {
    const text = name.join()
    const space = this.named.get(text) ?? new MemoryCore()
    this.named.set(text, space)
    return space
  }

  commitAcross({ home, others, idempotencyKey, timeoutMs }: CoreAcross): Promise<{ readonly version: string }> {
    return this.run(() => {
      const answer = idempotencyKey === undefined ? undefined : this.answered.get(idempotencyKey)
      if (answer !== undefined) return { version: answer }
      const parts = [home, ...others].map(part => ({
        core: part.space === undefined ? this : this.space(part.space),
        write: { ...part, idempotencyKey, timeoutMs },
      }))
      for (const { core, write } of parts) {
        core.validate(write)
        core.waiting.assertFree(write)
      }
      const [version = ''] = parts.map(({ core, write }) => core.execute(write.ops))
      if (idempotencyKey !== undefined) this.answered.set(idempotencyKey, version)
      return { version }
    })
  }

  areCurrent(parts: readonly CorePart[]): Promise<boolean> {
    return this.run(() => {
      try {
        for (const { space, ...reads } of parts)
          (space === undefined ? this : this.space(space)).validate({
            ...reads,
            idempotencyKey: undefined,
            timeoutMs: 0,
          })
        return true
      } catch {
        return false
      }
    })
  }

  async moment(names: readonly Uint8Array[] | undefined, timeoutMs: number): Promise<readonly SpaceState[]> {
    const spaces = [undefined, ...(names ?? (await this.spaces()))]
    const options: CoreReadOptions = { consistency: 'linearizable', maxStalenessMs: 0, timeoutMs }
    return Promise.all(
      spaces.map(async space => {
        const core = space === undefined ? this : this.space(space)
        return { space, state: await core.snapshot(options) }
      }),
    )
  }

  async spaces(): Promise<readonly Uint8Array[]> {
    const written = [...this.named].filter(([, space]) => space.version > 0)
    return written.map(([text]) => Uint8Array.from(text.split(','), Number)).sort(compareBytes)
  }

  async dropSpace(name: Uint8Array): Promise<void> {
    this.named.delete(name.join())
  }

  getMany(keys: readonly Uint8Array[], options: CoreReadOptions): Promise<PackedEntries> {
    return this.run(() => {
      this.reads.push(options)
      const state = options.snapshot === undefined ? this.entries : this.held(options.snapshot)
      return packed(keys.map(key => state.find(entry => compareBytes(entry.key, key) === 0)))
    })
  }

  snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    return this.run(() => {
      this.reads.push(options)
      const version = versionText(this.version)
      const name = `held ${this.nextHeld++} ${version}`
      this.heldStates.set(name, this.entries)
      return { name, version }
    })
  }

  release(snapshot: string): void {
    this.heldStates.delete(snapshot)
  }

  at(version: string): Promise<CoreSnapshot> {
    return this.run(() => {
      if (!/^[0-9a-f]{14}$/.test(version) || numberOf(version) > this.version)
        throw new HarmonyError('VALIDATION', 'no such version')
      const entries = new Map<string, CoreEntry>()
      for (const commit of this.watches.commits) {
        if (commit.version > numberOf(version)) break
        for (const op of commit.ops) {
          if (op.type === 'delete') entries.delete(String(op.key))
          else entries.set(String(op.key), { key: op.key, value: op.value, version: versionText(commit.version) })
        }
      }
      const name = `at ${version}`
      this.heldStates.set(
        name,
        [...entries.values()].sort((a, b) => compareBytes(a.key, b.key)),
      )
      return { name, version }
    })
  }

  history({ key, before }: CoreHistory): Promise<CoreVersions> {
    return this.run(() => {
      const changes = this.watches.commits.flatMap(({ version, ops }) =>
        ops.filter(op => compareBytes(op.key, key) === 0).map(op => ({ op, version })),
      )
      const older = changes.filter(({ version }) => before === undefined || version < numberOf(before)).reverse()
      // A part has one change, so that callers have to continue.
      const part = older.slice(0, 1).map(({ op, version }) => {
        return { key, value: op.type === 'put' ? op.value : new Uint8Array(0), version: versionText(version) }
      })
      return { entries: packed(part), done: older.length <= 1 }
    })
  }

  private held(name: string): readonly CoreEntry[] {
    const state = this.heldStates.get(name) ?? this.states.get(name)
    if (state === undefined) throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this state is no longer kept')
    return state
  }

  peek(key: Uint8Array): PackedEntries {
    if (this.closed) throw new HarmonyError('CLOSED', 'closed')
    return packed([this.entries.find(entry => compareBytes(entry.key, key) === 0)])
  }

  scan(request: CoreScan): Promise<CorePage> {
    return this.run(() => {
      this.reads.push(request)
      const name = request.continuation?.snapshot ?? request.snapshot
      const state = name === undefined ? this.entries : this.held(name)
      const snapshot = name ?? versionText(this.version)
      if (!this.heldStates.has(snapshot)) this.states.set(snapshot, state)
      const { from, to, reverse, limit, keysOnly, continuation } = request
      const all = state.filter(({ key }) => {
        if (from !== undefined && compareBytes(key, from) < 0) return false
        if (to !== undefined && compareBytes(key, to) >= 0) return false
        if (continuation === undefined) return true
        const order = compareBytes(key, continuation.after)
        return reverse ? order < 0 : order > 0
      })
      if (reverse) all.reverse()
      const entries = all.slice(0, limit).map(entry => (keysOnly ? { ...entry, value: new Uint8Array(0) } : entry))
      return { entries: packed(entries), snapshot, done: all.length <= limit }
    })
  }

  write(request: CoreWrite): Promise<{ readonly version: string }> {
    return this.run(() => {
      const answer = request.idempotencyKey === undefined ? undefined : this.answered.get(request.idempotencyKey)
      if (answer !== undefined) return { version: answer }
      this.validate(request)
      this.waiting.assertFree(request)
      const version = this.execute(request.ops)
      if (request.idempotencyKey !== undefined) this.answered.set(request.idempotencyKey, version)
      return { version }
    })
  }

  prepare(write: CoreWrite, as: CorePrepare): Promise<{ readonly id: string }> {
    return this.run(() => {
      this.validate(write)
      const expire = (id: string): void => void this.decide({ id, commit: false, timeoutMs: 1 }).catch(() => {})
      const id = this.waiting.add(write, as, expire)
      this.push()
      return { id }
    })
  }

  decide({ id, commit }: CoreDecide): Promise<{ readonly version: string }> {
    return this.run(() => {
      const version = this.waiting.decide(id, commit, ops => this.execute(ops))
      this.push()
      return { version }
    })
  }

  prepared(): Promise<readonly CorePrepared[]> {
    return this.run(() => this.waiting.list())
  }

  private validate(request: CoreWrite): void {
    for (const { key, at } of request.checks) {
      const found = this.entries.find(entry => compareBytes(entry.key, key) === 0)?.version ?? '0'
      if (numberOf(found) !== at) throw new HarmonyError('CONFLICT', 'a check failed', { retryable: false })
    }
    for (const { from, to, at, count } of request.ranges ?? []) {
      const inside = this.entries.filter(
        ({ key }) =>
          (from === undefined || compareBytes(key, from) >= 0) && (to === undefined || compareBytes(key, to) < 0),
      )
      if (inside.length === count && inside.every(entry => numberOf(entry.version) <= at)) continue
      throw new HarmonyError('CONFLICT', 'a range has changed', { retryable: false })
    }
  }

  private execute(ops: CoreWrite['ops']): string {
    this.version++
    const version = versionText(this.version)
    let entries = [...this.entries]
    for (const op of ops) {
      entries = entries.filter(entry => compareBytes(entry.key, op.key) !== 0)
      if (op.type === 'put') entries.push({ key: op.key, value: op.value, version })
    }
    this.watches.add({ version: this.version, resync: false, ops })
    this.entries = entries.sort((a, b) => compareBytes(a.key, b.key))
    for (const name of this.states.keys()) if (this.states.size > statesKept) this.states.delete(name)
    this.push()
    return version
  }

  watch(request: CoreWatch): Promise<Cursor> {
    return this.run(() => {
      const watch = `${this.nextHeld++}`
      const since = request.since === undefined ? this.version : Number.parseInt(request.since, 16)
      this.watches.start(watch, request.ranges, since)
      return {
        version: versionText(since),
        next: () => this.watches.next(watch),
        flush: () => this.watches.requestProgress(watch),
        close: () => this.watches.end(watch),
      }
    })
  }

  lock({ timeoutMs, ...parameters }: CoreLock): Promise<{ readonly startOrder: number }> {
    return new Promise((resolve, reject) => {
      this.run(() => {
        const cancel = this.clock.after(timeoutMs + 1, () => this.locks.tick())
        this.locks.lock(parameters, timeoutMs, answer => {
          cancel()
          this.push()
          if (answer instanceof HarmonyError) reject(answer)
          else resolve(answer)
        })
        this.push()
      }).catch(reject)
    })
  }

  unlock(transaction: number): void {
    // Like `lock`, so that it does not overtake one.
    this.run(() => {
      this.locks.unlock(transaction)
      this.push()
    }).catch(() => {})
  }

  join(options: CoreJoin): Promise<void> {
    return this.run(() => {
      this.joins.push(options)
      this.emit({ type: 'health', health: 'ok' })
    })
  }

  leave(): Promise<void> {
    return this.run(() => {})
  }

  adopt(): Promise<void> {
    return this.run(() => undefined)
  }

  async share(): Promise<string> {
    throw new HarmonyError('VALIDATION', 'this core has no room to share')
  }

  async move(): Promise<string> {
    throw new HarmonyError('VALIDATION', 'this core has no room to move')
  }

  async merge(): Promise<undefined> {}
  async mergePiece(): Promise<undefined> {}
  async mergeLacking(): Promise<never[]> {
    return []
  }

  async mergeConflict(): Promise<void> {}

  async mergeSetBack(): Promise<void> {}
  async conflicts(): Promise<undefined> {}
  async dismissConflict(): Promise<void> {}

  transferLeadership(to: string | undefined): Promise<void> {
    return this.run(() => {
      this.transfers.push(to)
    })
  }

  compact(): Promise<{ readonly bytesBefore: number; readonly bytesAfter: number }> {
    return this.run(() => ({ bytesBefore: 0, bytesAfter: 0 }))
  }

  setWitness(): Promise<void> {
    return Promise.reject(new HarmonyError('VALIDATION', 'this peer is in no room'))
  }

  order(): Promise<void> {
    return this.run(() => {
      throw new HarmonyError('VALIDATION', 'no such member')
    })
  }

  requireLevel(): Promise<void> {
    return this.run(() => undefined)
  }

  recover(): Promise<readonly Uint8Array[]> {
    return this.run(() => {
      throw new HarmonyError('VALIDATION', 'this peer is the only member of its cluster')
    })
  }

  async diagnose() {
    return { ok: true, checks: [] }
  }

  partition(cut: boolean): void {
    this.cut = cut
    this.push()
  }

  statusSnapshot(): StatusSnapshot {
    const id = 'a'.repeat(32)
    const bytes = this.entries.reduce((sum, entry) => sum + entry.key.length + entry.value.length, 0)
    return {
      cluster: {
        health: this.cut ? 'no-quorum' : 'solo',
        self: id,
        clusterId: 'c'.repeat(32),
        room: undefined,
        role: 'leader',
        leader: id,
        voters: 'servers',
        term: 1,
        commitIndex: this.version,
        appliedIndex: this.version,
        lastIndex: this.version,
        lag: 0,
      },
      members: [
        {
          id,
          role: 'voter',
          state: 'self',
          kind: 'node',
          server: false,
          essential: false,
          leader: true,
          self: true,
          rttMs: undefined,
          matchIndex: this.version,
        },
      ],
      status: {
        ...noStatus,
        storage: { ...noStatus.storage, keys: this.entries.length, bytes, durability: 'relaxed' },
        log: { ...noStatus.log, firstIndex: 1, lastIndex: this.version },
        locks: this.locks.status,
        prepared: {
          transactions: this.waiting.list().length,
          keys: this.waiting.list().reduce((sum, { keys }) => sum + keys, 0),
          bytes: 0,
        },
      },
    }
  }

  subscribe(listener: (statusSnapshot: StatusSnapshot) => void): () => void {
    this.statusListeners.add(listener)
    listener(this.statusSnapshot())
    return () => this.statusListeners.delete(listener)
  }

  events(listener: (event: DatabaseEvent) => void): () => void {
    this.eventListeners.add(listener)
    return () => this.eventListeners.delete(listener)
  }

  emit(event: DatabaseEvent): void {
    for (const listener of this.eventListeners) listener(event)
  }

  async close(): Promise<void> {
    this.closed = true
    for (const reject of this.pending) reject(new HarmonyError('CLOSED', 'closed'))
    this.watches.close()
    this.waiting.close()
    this.clock.close()
    for (const space of this.named.values()) space.clock.close()
  }

  get listeners(): number {
    return this.statusListeners.size + this.eventListeners.size
  }

  private run<T>(work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.pending.add(reject)
      const start = async () => {
        await this.hold
        if (this.closed) throw new HarmonyError('CLOSED', 'closed')
        return work()
      }
      start()
        .then(resolve, reject)
        .finally(() => this.pending.delete(reject))
    })
  }

  private push(): void {
    for (const listener of this.statusListeners) listener(this.statusSnapshot())
  }
}
