/**
 * Keeps snapshots of the storage engine alive between calls: for a scan between two pages, and for
 * a user's snapshot or transaction between two reads. Callers refer to one by its name, and readers
 * of the same state share one. A retained snapshot costs memory and disk space, and a caller may
 * never come back, so this file also decides when one is evicted.
 *
 * Expiry: a snapshot that only scans use expires a minute after its last use, or when there are
 * more than 64 of them, and so does one that is left to cursors. One that a user holds expires when
 * it is released, ten minutes after its last use, or when there are more than 4096. Reading an
 * expired snapshot fails with SNAPSHOT_TOO_OLD.
 *
 * A scan that has reached its limit leaves its snapshot to its cursor, which may never be used. A
 * list that reads its first rows again after each change leaves one behind each time. All of these
 * together retain at most a quarter of the cache. With more, every write would copy pages and push
 * others out of the cache.
 *
 * Disk space: a snapshot retains at most as much as the data's size when it was taken, however
 * often the data is overwritten, because each page is copied once. Snapshots of different moments
 * add up. Above four times the data (or 256 MiB if that is more), the least recently used ones are
 * evicted, except the last.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { EngineSnapshot } from '../../../engine/storage/engine.ts'

const scansMax = 64
const scanKeptMs = 60_000
const heldMax = 4096
const heldKeptMs = 600_000
const keptBytesMin = 256 * 1024 * 1024
const keptOfData = 4
const leftOfCache = 0.25

/** The space that retained snapshots take, and the sizes of the data and of the cache. */
export interface HeldCost {
  readonly keptBytes: number
  readonly dataBytes: number
  readonly cacheBytes: number
}

export interface HeldState {
  readonly name: string
  /** Names the state that it shows. Snapshots of the same state are shared. */
  readonly of: string
  readonly version: string
  readonly snapshot: EngineSnapshot
  /** The number of scans that use the snapshot. */
  scans: number
  /** A scan has ended, and its cursor may still need the snapshot. */
  left: boolean
  /** The number of user snapshots and transactions that use this state. */
  users: number
  usedMs: number
  /** The snapshot is known not to show a half-finished import (WHOLE1). */
  isChecked: boolean
  /** As in `CoreSnapshot`. */
  isDetached: boolean
  takesChains: boolean
}

export class HeldSnapshots {
  /** The retained snapshots, in order of last use. */
  private readonly states = new Map<string, HeldState>()
  private serial = 0
  /** The newest snapshot. Undefined once it is released. */
  private newest: HeldState | undefined
  /** The last one in `states`. */
  private lastUsed: HeldState | undefined
  private readonly now: () => number
  private readonly cost: () => HeldCost
  private readonly keptMin: number
  /** Snapshots evicted while in use. */
  evicted = 0

  constructor(now: () => number, cost: () => HeldCost, keptMin = keptBytesMin) {
    this.now = now
    this.cost = cost
    this.keptMin = keptMin
  }

  get count(): number {
    return this.states.size
  }

  /** Shares the newest snapshot if no commit has followed it. */
  takeNewest(by: 'scans' | 'users'): HeldState | undefined {
    const { newest } = this
    if (newest?.snapshot.status() !== 'present') return undefined
    newest[by]++
    this.used(newest)
    return newest
  }

  /**
   * Takes ownership of `snapshot`.
   * @param of Names the state that it shows.
   */
  take(of: string, snapshot: EngineSnapshot, version: string, by: 'scans' | 'users'): HeldState {
    const known = this.newest?.of === of ? this.newest : undefined
    if (known !== undefined) snapshot.release()
    // Unique, so that a late release of an evicted snapshot cannot affect a newer one of the same
    // state.
    const name = known?.name ?? `${of}.${(++this.serial).toString(36)}`
    const state = known ?? {
      name,
      of,
      version,
      snapshot,
      scans: 0,
      left: false,
      users: 0,
      usedMs: 0,
      isChecked: false,
      isDetached: false,
      takesChains: false,
    }
    state[by]++
    this.newest = state
    this.used(state)
    if (known === undefined && this.states.size > 1) this.withinCache()
    if (this.states.size > scansMax) this.expire()
    return state
  }

  /** @throws SNAPSHOT_TOO_OLD */
  use(name: string): HeldState {
    const state = this.states.get(name)
    if (state === undefined) {
      const message = `this snapshot has expired: it was idle too long (${scanKeptMs / 1000} s for a scan, ${heldKeptMs / 1000} s for a snapshot or transaction), was evicted to free space, or the database was reopened; take a new one and retry`
      throw new HarmonyError('SNAPSHOT_TOO_OLD', message)
    }
    this.used(state)
    return state
  }

  /** Starts a scan on a snapshot that was kept for a cursor. @throws SNAPSHOT_TOO_OLD */
  resume(name: string): HeldState {
    const state = this.use(name)
    state.scans++
    return state
  }

  /** The scan has reached its limit. Only its cursor can come back for the snapshot. */
  leaveToCursor(state: HeldState): void {
    if (state.scans > 0) state.scans--
    state.left = true
  }

  private withinCache(): void {
    for (const state of this.states.values()) {
      if (isInUse(state)) continue
      const { keptBytes, cacheBytes } = this.cost()
      if (keptBytes <= leftOfCache * cacheBytes) return
      this.evict(state)
    }
  }

  /** Ends one use. The last one releases the snapshot, unless a cursor may need it. */
  release(state: HeldState, by: 'scans' | 'users'): void {
    if (state[by] > 0) state[by]--
    if (!isInUse(state) && !state.left && this.states.get(state.name) === state) this.remove(state)
  }

  releaseNamed(name: string): void {
    const state = this.states.get(name)
    if (state !== undefined) this.release(state, 'users')
  }

  expire(): void {
    const now = this.now()
    // Counted apart: cursors that may never be used must not end a scan that goes on slowly.
    const count = { scans: 0, cursors: 0 }
    const kindOf = ({ users, scans }: HeldState) => (users > 0 ? undefined : scans > 0 ? 'scans' : 'cursors')
    for (const state of this.states.values()) {
      const kind = kindOf(state)
      if (kind !== undefined) count[kind]++
    }
    for (const state of this.states.values()) {
      const kind = kindOf(state)
      const tooMany = kind === undefined ? this.states.size > heldMax : count[kind] > scansMax
      if (!tooMany && now - state.usedMs <= (kind === undefined ? heldKeptMs : scanKeptMs)) continue
      if (kind !== undefined) count[kind]--
      this.evict(state)
    }
    if (this.states.size > 1) this.withinBytes()
  }

  private withinBytes(): void {
    for (const state of this.states.values()) {
      const { keptBytes, dataBytes } = this.cost()
      if (this.states.size === 1 || keptBytes <= Math.max(this.keptMin, keptOfData * dataBytes)) return
      this.evict(state)
    }
  }

  private evict(state: HeldState): void {
    if (isInUse(state)) this.evicted++
    this.remove(state)
  }

  close(): void {
    for (const state of [...this.states.values()]) this.remove(state)
  }

  private used(state: HeldState): void {
    state.usedMs = this.now()
    if (this.lastUsed === state) return
    this.lastUsed = state
    this.states.delete(state.name)
    this.states.set(state.name, state)
  }

  private remove(state: HeldState): void {
    state.snapshot.release()
    this.states.delete(state.name)
    if (this.newest === state) this.newest = undefined
    if (this.lastUsed === state) this.lastUsed = undefined
  }
}

const isInUse = ({ scans, users }: HeldState): boolean => scans > 0 || users > 0
