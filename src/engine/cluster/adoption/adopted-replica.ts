/**
 * Opens the store of a tab that is gone, and runs its replica beside this process's peer
 * (`other-slots.ts` decides when). To the other members it is the same peer as before. It has no
 * clients, and its only event is its end.
 *
 * Opening cuts a torn tail of the log, as the owner would. It does not create, repair or replace a
 * store: an empty or damaged store, or one of another format, stays as it is.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import { roomHash } from '../../../base/room-hash.ts'
import type { Completion, Directory, SlotEntry, Slots } from '../../../platform.ts'
import { pairsIn } from '../../recovery/files.ts'
import { closeFiles, openStore, type Store, type StoreOptions } from '../../recovery/store.ts'
import { openSuperblock } from '../../storage/page-file/superblock.ts'
import { Lifecycle, type LifecycleOptions } from '../lifecycle/driver.ts'
import { decodeHome, isElsewhere } from '../lifecycle/home.ts'
import { hasCaughtUp, hasNoMembers, isSole, type PeerJoin, votersInAll, votersOf } from '../peer-types.ts'
import type { DepartureKind } from '../voters/departures.ts'
import { EntryKeeper, entryOfStore } from './slot-list.ts'

/** Small, because the replica serves no client reads. */
const cacheBytesMax = 8 * 1024 * 1024

type OwnStoreOptions = Pick<StoreOptions, 'platform' | 'cacheBytes'>

const optionsFor = (directory: Directory, { platform, cacheBytes }: OwnStoreOptions): StoreOptions => ({
  directory,
  platform,
  cacheBytes: Math.min(cacheBytes, cacheBytesMax),
  refuseDamaged: true,
})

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

function openIfStored(directory: Directory, options: OwnStoreOptions, done: Completion<Store | undefined>): void {
  readStoredPeer(directory, found => {
    if (!found.ok) done(found)
    else if (found.value !== undefined) openStore(optionsFor(directory, options), done)
    else done({ ok: true, value: undefined })
  })
}

/** Makes the entry of a store that the list of slots lacks. Undefined if the store is empty. */
export function readSlotEntry(
  directory: Directory,
  options: OwnStoreOptions,
  done: Completion<SlotEntry | undefined>,
): void {
  openIfStored(directory, options, store => {
    if (!store.ok) return done(store)
    if (store.value === undefined) return done({ ok: true, value: undefined })
    const entry = entryOfStore(store.value, 0)
    closeFiles(store.value, () => done({ ok: true, value: entry }))
  })
}

/** Undefined: there is no store. Reads the superblock alone, because opening would create one. */
export function readStoredPeer(directory: Directory, done: Completion<PeerId | undefined>): void {
  directory.list(names => {
    if (!names.ok) return done(names)
    const [{ pages: name }, older] = pairsIn(names.value)
    if (!names.value.includes(name)) return done({ ok: true, value: undefined })
    directory.openPages(name, pages => {
      if (!pages.ok) return done(pages)
      openSuperblock(pages.value, directory.encryption, opened => {
        pages.value.close(() => {
          if (!opened.ok) return done(opened)
          const { current } = opened.value
          const hasLog = current !== undefined && (current.durableLsn !== 0 || current.root !== undefined)
          done({ ok: true, value: hasLog || older !== undefined ? current?.peerId : undefined })
        })
      })
    })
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
    if (hasCaughtUp(match, raft.lastIndex)) peer.transferLeadership(own, () => {})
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
