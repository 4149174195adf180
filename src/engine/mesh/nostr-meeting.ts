/**
 * Recognizes the address of a Nostr relay among those of signalling servers, and derives the secret
 * that the members of a room share there.
 *
 *   address   'nostr+' | the relay's ws:// or wss:// address
 *   secret    HKDF-SHA256(room key, no salt, info = label), 32 bytes
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { encodeText } from '../../base/text.ts'
import type { NostrRelay } from '../../platform.ts'
import { deriveRoomKey } from './room-key.ts'

const prefix = 'nostr+'
const label = encodeText('harmonydb nostr secret v1')

/** Undefined for the address of a signalling server. */
export function nostrRelayAt(
  address: string,
  { room, secret }: { readonly room: string; readonly secret: string },
): NostrRelay | undefined {
  if (!address.startsWith(prefix)) return undefined
  const roomKey = deriveRoomKey(room.normalize('NFC'), secret.normalize('NFC'))
  return { url: address.slice(prefix.length), secret: hkdf(sha256, roomKey, undefined, label, 32) }
}
