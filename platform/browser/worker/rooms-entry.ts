/**
 * The worker's second file, `rooms.js`: lets the store of the first one become a peer of a room.
 */
import { openPeer } from './open-core.ts'
import { addRooms } from './store-entry.ts'

addRooms(openPeer)
