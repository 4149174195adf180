/**
 * Whose data a peer's store holds: its own, a room's, or none yet. Reads, exports and drafts depend
 * on that, because an empty store that waits for its room must not pass for an empty database.
 * `kv/peer/room/holding.ts` computes it.
 */

/**
 * - `own`: those of a database that has never been in a room.
 * - `room`: those of a room, which the device may have left.
 * - `nothing`: it has never had the data of the room that it joins, or has failed to join. It is
 *   empty, or amid its first download.
 * - `former`: a staged copy of what it had before the drop, until it is a member or has them back.
 * - `merging`: those of its room, and a staged copy with items that the room still lacks.
 * - `vacant`: like `own`, but the store is no place for the drafts of a room. The application has
 *   given its data up, or a join that is over has dropped them.
 */
export type Holding = 'own' | 'room' | 'nothing' | 'former' | 'merging' | 'vacant'

/** Whether the store is only a placeholder until a join brings the data of a room. */
export const standsIn = (holding: Holding): boolean => holding === 'nothing' || holding === 'vacant'

/**
 * The application has asked for a room, of which the peer has not been a member since (INVITE8).
 * Shared tabs pass this on to their next holder, so it contains no secret.
 */
export interface Binding {
  readonly room: string
  /**
   * `empty`: an awaited join, which leaves a database with data of its own as it was. `any`: the
   * database was opened for the room, or is a declared server, whose data may be an old backup.
   */
  readonly store: 'empty' | 'any'
  readonly stage: 'joining' | 'failed'
}

/** What the holder of shared tabs needs of its peer, to pass a binding on. */
export interface Bindable {
  readonly binding: Binding | undefined
  /** Takes over the binding of the last holder's peer. */
  inherit(binding: Binding): void
}
