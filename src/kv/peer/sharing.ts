/**
 * The seam between a store and what makes it a peer of a room. `LocalCore` has all that works on
 * one device, and knows rooms only through `Sharing`. That has two forms:
 *
 *   alone.ts             the database has never been in a room, and enters none (`harmonydb/local`)
 *   room/room-peer.ts    it can join, share, move and merge
 *
 * The choice is made when the core is opened, and never changes while it runs. So a program that
 * opens only stores loads no code of rooms (`test/tidy/seam.ts`).
 */
import type { ClusterStatus, DatabaseEvent } from '../../api/types.ts'
import type { Adoption } from '../../engine/cluster/adoption/adoption.ts'
import type { AdoptionOptions } from '../../engine/cluster/adoption/own-peer.ts'
import type { LifecycleOptions } from '../../engine/cluster/lifecycle/driver.ts'
import type { PeerJoin, PeerSummary } from '../../engine/cluster/peer-types.ts'
import type { Store } from '../../engine/recovery/store.ts'
import type { Directory } from '../../platform.ts'
import type { Bindable, Holding } from '../ports/holding.ts'
import type {
  Backend,
  CoreJoin,
  DraftData,
  DraftRooms,
  Joining,
  Maintenance,
  Membership,
  MergeConflicts,
  Merging,
  Preparing,
  Spaces,
  Witnessing,
} from '../ports/ports.ts'
import type { FormerState } from './merge/former-state.ts'
import type { StatusFeed } from './status/status-feed.ts'
import type { WriteGate } from './writes/write-gate.ts'

/** Where the database stands with its room. */
export interface RoomFacts {
  /** Whose data the device has. */
  readonly holding: Holding
  readonly currentJoin: CoreJoin | undefined
  /** Another device has moved the room. */
  readonly hasMoved: boolean
  /** The rooms that drafts are for. */
  readonly draftRooms: DraftRooms
  draftData(shown: DraftData['shown']): DraftData
}

export type FormerReader = 'read' | 'snapshot' | 'export'

/** The data that a device has set aside to merge them into a room. See `merge/staging.ts`. */
export interface StagedData {
  readonly state: ClusterStatus['merge']
  /** Whether items have yet to be added. */
  readonly hasItems: boolean
  /** The join has failed, and the data are being added back to a store of the device's own. */
  readonly isRestoring: boolean
  /** The cluster whose data local snapshots show. */
  readonly shownCluster: string
  /** The state from before the merge, if this reader is to see it. Else the store answers. */
  former(space: Uint8Array | undefined, by: FormerReader): FormerState | undefined
  /** An empty state, for live queries after the data were discarded. */
  emptied(): FormerState | undefined
}

/** The calls of a core that concern its room. */
export interface RoomCalls
  extends Joining,
    Membership,
    Merging,
    MergeConflicts,
    Bindable,
    Pick<Witnessing, 'setWitness'>,
    Pick<Maintenance, 'diagnose' | 'partition'> {
  /** The link whose room `rejoin` joins. */
  readonly rememberedLink: string | undefined
  /**
   * For `openDatabase`, and not for tools: joins the room of the remembered link in the background.
   */
  rejoin(): void
  /** In place of `rejoin`, for a tool, or if the transport is missing (INVITE8). */
  stayOutside(): void
  /**
   * Tells the room that a join is coming, so that an empty device commits nothing alone before the
   * first attempt or between two attempts (INVITE7).
   * @returns A function that withdraws this.
   */
  expectJoin(options: CoreJoin): () => void
  /** For `serve`, which never gives up its join. See `Room.noteJoin`. */
  noteJoin(options: CoreJoin | undefined): Promise<unknown>
  /**
   * For `harmonydb init`. A join that waits for this room then creates it.
   * @throws EXISTS, and the errors of the storage.
   */
  createRoom(room: string): Promise<void>
  /**
   * For a cell: servers that replicate hosted rooms, over connections that they make themselves.
   */
  joinAsPeer(join: PeerJoin): Promise<void>
}

export interface Sharing {
  /** Runs the peer. */
  readonly adoption: Adoption
  readonly room: RoomFacts
  readonly staging: StagedData
  /** Undefined for a store. */
  readonly calls: RoomCalls | undefined
  /** The rooms from which this one has moved. */
  readonly movedRooms: readonly number[]
  /**
   * The last step of opening.
   * @param files Those beside the store: the link, and the files of an unfinished merge.
   * @returns Undefined if there is nothing to wait for.
   */
  load(files: readonly string[]): Promise<void> | undefined
  /** The summary as the application sees it. */
  shown<S extends PeerSummary>(summary: S): S
  /** Called after each change of the peer. It tells the status feed. */
  onChange(): void
}

/** What a core gives to its `Sharing`. */
export interface SharingDeps {
  readonly core: Backend & Preparing & Spaces & { isWholeIn(snapshot: string): Promise<boolean> }
  readonly store: Store
  readonly directory: Directory
  readonly gate: WriteGate
  /** For the peer, which the `Sharing` starts. */
  readonly peerOptions: Omit<LifecycleOptions, 'network'>
  readonly slots: AdoptionOptions | undefined
  /** It exists once the peer does. */
  statusFeed(): Pick<StatusFeed, 'onChange' | 'pushNow' | 'hasNewHolding'>
  isClosed(): boolean
  emit(event: DatabaseEvent): void
  /** Tells reader threads whether they may answer from the stored state. */
  showState(): void
  /** Ends the live results of all spaces. */
  endLive(): void
  /** Resolves once an import that its writer has abandoned is finished. */
  untilImported(): Promise<void>
}

/** Starts the peer of a core, alone or with the code of rooms. */
export type StartSharing = (deps: SharingDeps) => Sharing
