/**
 * Opens the store of a tab that is gone, and runs its replica beside this process's peer
 * (`other-slots.ts` decides when). To the other members it is the same peer as before. It has no
 * clients, and its only event is its end.
 */

import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import { roomHash } from '../../../base/room-hash.ts'
import type { Completion, Directory, SlotEntry, Slots } from '../../../platform.ts'
import { closeFiles, type Store } from '../../recovery/store.ts'
import { Lifecycle, type LifecycleOptions } from '../lifecycle/driver.ts'
import { decodeHome, isElsewhere } from '../lifecycle/home.ts'
import { hasCaughtUp, hasNoMembers, isSole, type PeerJoin, votersInAll, votersOf } from '../peer-types.ts'
import type { DepartureKind } from '../voters/departures.ts'
import { EntryKeeper, entryOfStore } from './slot-list.ts'
import { openIfStored, optionsFor } from './stored-peer.ts'

/** The open store of a tab that is gone. The caller either runs it or closes it. */
export interface LeftStore {
  readonly entry: SlotEntry
  /** The voters of all Raft groups, by the newest configurations in the store's log. */
  readonly voters: readonly PeerId[]
  /** @param onStopped The replica has stopped by itself, and has to be closed. */
  run(room: PeerJoin, onStopped: (why: HarmonyError) => void): Replica
  /** The directory stays open. */
  close(done: () => void): void
}

export type Replica = Pick<AdoptedReplica, keyof AdoptedReplica>

interface ReplicaDeps {
  /** The options of this process's own peer. */
  readonly options: LifecycleOptions
  readonly slots: Slots
  readonly slot: number
}

/** Completes with undefined if the directory has no store. */
export function openLeftStore(directory: Directory, deps: ReplicaDeps, done: Completion<LeftStore | undefined>): void {
  openIfStored(directory, deps.options.storeOptions, opened => {
    const store = opened.ok ? opened.value : undefined
    if (store === undefined) return done(opened.ok ? { ok: true, value: undefined } : opened)
    const logs = [store.restored, ...store.groups.opened.map(({ restored }) => restored)].map(({ log }) => log)
    const value: LeftStore = {
      entry: entryOfStore(store, 0),
      voters: logs.flatMap(log => votersOf((log.configurations.at(-1) ?? log.base).configuration)),
      run: (room, onStopped) => new AdoptedReplica(store, deps, room, onStopped),
      close: closed => closeFiles(store, closed),
    }
    done({ ok: true, value })
  })
}

class AdoptedReplica {
  readonly id: PeerId
  private readonly lifecycle: Lifecycle
  private readonly keeper: EntryKeeper

  constructor(
    store: Store,
    { options, slots, slot }: ReplicaDeps,
    room: PeerJoin,
    onStopped: (why: HarmonyError) => void,
  ) {
    const ignore = (): void => {}
    this.id = store.identity.id
    this.lifecycle = new Lifecycle(
      {
        ...options,
        storeOptions: optionsFor(store.directory, options.storeOptions),
        adopted: true,
        onStopped,
        onChange: () => this.keeper.onChange(),
        onEvent: ignore,
        onReplaced: ignore,
        onPaused: ignore,
        onRepaired: ignore,
      },
      store,
    )
    this.keeper = new EntryKeeper(this.lifecycle, options.platform.clock, slots, slot)
    // A replica from another room is a newcomer here, like the own peer (ADOPT9). It waits without
    // a limit until it meets its cluster.
    const arrival = isOfAnotherRoom(store, room)
      ? ({ bootstrap: 'auto', background: true } as const)
      : ({ bootstrap: 'settled' } as const)
    this.lifecycle.join({ ...room, requestedRole: 'auto', onConflict: 'fail', voting: undefined, ...arrival }, ignore)
  }

  get entry(): SlotEntry {
    return this.keeper.entry
  }

  /** The voters of all Raft groups, as the replica knows them now. */
  get voters(): readonly PeerId[] {
    return votersInAll(this.lifecycle.peer.status())
  }

  /** It can ask a leader for its removal. */
  get hasLeader(): boolean {
    return this.lifecycle.peer.summary().health === 'ok'
  }

  /** An adopted replica serves no clients, so the live tab's peer is the better leader (ADOPT6). */
  passLeadershipTo(own: PeerId): void {
    const { peer } = this.lifecycle
    const { raft } = peer.summary()
    if (raft.role !== 'leader' || raft.transferee !== undefined) return
    if (!raft.configuration.voters.includes(own) || !peer.links.adverts.has(own)) return
    // The group accepts no writes during a transfer of leadership, so the successor must be nearly
    // caught up.
    const match = raft.progress.find(({ id }) => id === own)?.match ?? 0
    if (hasCaughtUp(match, raft.lastIndex)) peer.room!.transferLeadership(own, () => {})
  }

  /** The slot is free afterwards. @param departure Default: as a tab's own peer departs. */
  close(departure: DepartureKind | undefined, done: () => void): void {
    this.keeper.stop(true)
    this.lifecycle.close(() => done(), departure)
  }

  /**
   * Another process has taken the slot's lock. The replica stops without another write (ADOPT8).
   */
  lose(): void {
    this.keeper.stop(false)
    this.lifecycle.lose(new HarmonyError('STORAGE_LOST', 'another process took the lock of this storage'))
  }
}

function isOfAnotherRoom({ identity, restored, superblock }: Store, { room }: PeerJoin): boolean {
  const hasMoved = isElsewhere(decodeHome(superblock.home), roomHash(room))
  return hasMoved && !isSole(restored, identity.id) && !hasNoMembers(restored)
}
