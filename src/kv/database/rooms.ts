/**
 * The seam between a store and a room, for the `db` object. A store has none of the code of joins,
 * links, guests and merges, so that `harmonydb/local` need not load it. Every other entry passes
 * that code in as `Rooms`, from `app/assembly/rooms.ts`.
 */
import type { Cluster, Database, OpenOptions } from '../../api/types.ts'
import type { Cancel } from '../../platform.ts'
import type { GivenJoin } from '../ports/join-options.ts'
import type { Backend } from '../ports/ports.ts'
import type { quorumLoss } from '../ports/quorum-loss.ts'
import type { LayersAbove } from './layers/layers-above.ts'

export interface Rooms {
  /** Checks the option `cluster` of `openDatabase`. @throws VALIDATION */
  assertOption(cluster: NonNullable<OpenOptions['cluster']>): void
  /** Called once for each database, from its constructor. */
  attach(store: DatabaseParts): RoomPart
}

/** What a database shows to the code of rooms. */
export interface DatabaseParts {
  readonly db: Database
  readonly core: Backend
  readonly layers: LayersAbove
  /** @throws CLOSED */
  assertOpen(): void
  /** Undefined without drafts, and until they have opened. */
  drafts(): WaitingDrafts | undefined
}

/** The drafts that wait for a merge to end. */
export interface WaitingDrafts {
  /** Calls the listener at once, and after each change of the drafts. */
  subscribe(listener: () => void): Cancel
  /** @throws The errors of the core. */
  wouldFreeSpace(): Promise<boolean>
}

/** What rooms add to one database. */
export interface RoomPart {
  readonly cluster: Cluster
  /**
   * For `openDatabase`: joins the room, if one is given, and waits for an unfinished merge.
   * @throws As `Cluster.join`.
   */
  enter(room: GivenJoin | undefined): Promise<void>
  /** Called when the database begins to close. Undefined: there is nothing to wait for. */
  stop(): Promise<unknown> | undefined
  /** Leaves the room before a deletion. Undefined for the client of a host, which has no vote. */
  leave(): Promise<void> | undefined
  /** The warning that leaving now would leave the room without a voter, if it would. */
  warningOfLeaving(): ReturnType<typeof quorumLoss>
}
