/** The hashes by which peers, stores and links name a room. Neither is a key or a secret. */
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, viewOf } from './bytes.ts'
import { encodeText } from './text.ts'

const label = encodeText('harmonydb room hash v1')

/** Peers compare this hash to check that they mean the same room. */
export const hashRoom = (room: string): Uint8Array => sha256(concatBytes(label, encodeText(room)))

/** Clears the two low bits, in which a store records its status in the room. */
export const hashIn = (bits: number): number => (bits & ~3) >>> 0

/** The short hash in stores and links. It is the same for all Unicode forms of the room's name. */
export const roomHash = (name: string): number => hashIn(viewOf(hashRoom(name.normalize())).getUint32(0))
