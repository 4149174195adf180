/**
 * What makes a store a peer of a room. The store imports none of this code, and gets it as
 * `PeerOptions.network`. Each verb adds to one of the store's three outer objects.
 */
import type { Network } from '../adoption/adoption.ts'
import { watchOtherSlots } from '../adoption/own-peer.ts'
import { JoinDriver } from '../room/join-driver.ts'
import { RoomSide } from '../room/room-side.ts'

export const network: Network = {
  addRoomSide: (peer, options, deps) => new RoomSide(peer, options, deps),
  driveJoins: (lifecycle, options) => new JoinDriver(lifecycle, options),
  watchOtherSlots,
}
