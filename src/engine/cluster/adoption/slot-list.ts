/**
 * Each tab of a browser profile keeps its store in a numbered *slot*. A shared list (`Slots` in
 * `src/platform.ts`) has an entry for each: its peer, cluster, room and progress. From the list a
 * process knows the other stores without opening them, even those that a frozen tab has locked.
 * This file makes the entries, from a closed store or from a running peer.
 */

import { roomHash } from '../../../base/room-hash.ts'
import type { Cancel, Clock, SlotEntry, Slots } from '../../../platform.ts'
import type { RestoredGroup } from '../../raft-group/group-log.ts'
import type { Store } from '../../recovery/store.ts'
import type { Lifecycle } from '../lifecycle/driver.ts'
import { decodeHome, encodeHome, isAtHome } from '../lifecycle/home.ts'

/**
 * Progress alone is recorded at most this often. Each record is a write to the platform's storage.
 */
const progressEveryMs = 1000

/** The slot is a member of this room, and has its data. */
export function isListedFor(entry: SlotEntry, room: string): boolean {
  const home = decodeHome(entry.home)
  return entry.hasData && home.status !== 'left' && home.room === roomHash(room)
}

export const hasOtherData = (entry: SlotEntry | undefined, own: SlotEntry): boolean =>
  entry?.hasData === true && entry.cluster !== own.cluster

export function otherDataEvent(slot: number) {
  const message = `storage slot ${slot} has other data, which a tab of its own has written. They are not part of this database, and stay as they are; open them with tabs: 'separate'`
  return { type: 'otherData', slot, message } as const
}

/** Each term starts with an empty entry. Only applying the other commands shows if they wrote. */
const mayHaveData = ({ log }: RestoredGroup): boolean => log.lastIndex > log.termRuns.length + log.configurations.length

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

/** The entry of a store whose peer does not run. */
export function entryOfStore({ identity, restored, groups, superblock }: Store, openedMs: number): SlotEntry {
  return {
    peer: identity.id,
    cluster: restored.cluster,
    home: superblock.home,
    hasData: mayHaveData(restored),
    applied: restored.log.hardState.commit,
    appliedInSpaces: sum(groups.opened.map(({ restored: space }) => space.log.hardState.commit)),
    openedMs,
  }
}

/** Keeps the entry of a slot true while its peer runs in this process. */
export class EntryKeeper {
  /** As last recorded. */
  entry: SlotEntry
  /** The application has called `leave`. A full disk may keep the superblock from saying so. */
  hasLeft = false
  private readonly lifecycle: Lifecycle
  private readonly clock: Clock
  private readonly record: (entry: SlotEntry, room: string | undefined) => void
  /** The last room of the peer. It outlasts a pause and a failure, which end the peer's links. */
  private room: string | undefined
  private cancelProgress: Cancel | undefined
  private isStopped = false

  constructor(lifecycle: Lifecycle, clock: Clock, slots: Slots, slot: number) {
    this.lifecycle = lifecycle
    this.clock = clock
    this.record = (entry, room) => slots.record(slot, entry, room)
    this.entry = entryOfStore(lifecycle.store, clock.wall())
    this.record(this.entry, undefined)
  }

  /** Called with every change of the peer, so it must be cheap. */
  onChange(): void {
    if (this.isStopped) return
    const { entry } = this
    const { id, cluster, room = this.room } = this.lifecycle.peer.summary()
    const home = this.home()
    const isSamePeer = id === entry.peer && cluster === entry.cluster && this.hasData() === entry.hasData
    if (!isSamePeer || home !== entry.home || room !== this.room) return this.update(room)
    // A cluster that was never in a room has one slot, so its progress is compared with no other.
    if (home === 0) return
    this.cancelProgress ??= this.clock.after(progressEveryMs, () => this.update(this.room))
  }

  /** @param isHeld This process still has the slot's lock, and records the last state. */
  stop(isHeld: boolean): void {
    if (isHeld && !this.isStopped) this.update(this.room)
    this.cancelProgress?.()
    this.isStopped = true
  }

  private home(): number {
    const { home } = this.lifecycle.store.superblock
    if (!this.hasLeft || this.room === undefined) return home
    const room = roomHash(this.room)
    return isAtHome(decodeHome(home), room) ? encodeHome({ status: 'left', room }) : home
  }

  private hasData(): boolean {
    const { cluster, hasData, raft } = this.lifecycle.peer.summary()
    const { restored } = this.lifecycle.store
    const isReplaying = cluster === restored.cluster && raft.applied < restored.log.lastIndex
    return hasData || (isReplaying && mayHaveData(restored))
  }

  private update(room: string | undefined): void {
    this.cancelProgress?.()
    this.cancelProgress = undefined
    const { id, cluster, raft, spaces } = this.lifecycle.peer.status()
    const entry: SlotEntry = {
      peer: id,
      cluster,
      home: this.home(),
      hasData: this.hasData(),
      applied: raft.applied,
      appliedInSpaces: sum(spaces.map(space => space.raft?.applied ?? 0)),
      openedMs: this.entry.openedMs,
    }
    if (room === this.room && JSON.stringify(entry) === JSON.stringify(this.entry)) return
    this.entry = entry
    this.room = room
    this.record(entry, room !== undefined && isListedFor(entry, room) ? room.normalize() : undefined)
  }
}
