/**
 * The names under which members of a room meet on signalling servers.
 *
 *   the name of the room   public. Only here does a peer with a wrong secret meet the members,
 *                          and get UNAUTHORIZED. Otherwise it would found a second room.
 *   32 hexadecimal digits  private: HKDF-SHA256(room key, no salt, info = label), first 16 bytes
 *
 * A server admits every client that knows a room's name. A stranger that knows only the public name
 * can neither fill the private room nor see who is in it. Pass phrases have no private name: the
 * server could test guesses with it. Pipes under the private name have a pre-shared key, which is
 * derived in the same way with another label.
 */
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { hexEncode } from '../../base/hex.ts'
import { isGeneratedSecret } from '../../base/secret.ts'
import { encodeText } from '../../base/text.ts'
import type { Rendezvous } from '../../platform.ts'
import { generatedRoomKey } from './room-key.ts'

const keyLabel = encodeText('harmonydb meeting key v1')
const label = encodeText('harmonydb meeting name v1')

/** The same in all Unicode forms of the room's name. @param secret A generated one. */
export const deriveFromRoom = (room: string, secret: string, info: Uint8Array, bytes: number): Uint8Array =>
  hkdf(sha256, generatedRoomKey(room.normalize('NFC'), secret), undefined, info, bytes)

/** The private name. @param secret A generated one. */
export const meetingName = (room: string, secret: string): string => hexEncode(deriveFromRoom(room, secret, label, 16))

/** The rendezvous at which the members of this room meet on a server, the preferred one first. */
export function meetingsOn(
  server: Rendezvous,
  { room, secret }: { readonly room: string; readonly secret: string },
): readonly Rendezvous[] {
  if (!isGeneratedSecret(secret)) return [server]
  const name = meetingName(room, secret)
  return [
    {
      key: deriveFromRoom(room, secret, keyLabel, 32),
      connect: (_room, self, events) => server.connect(name, self, events),
    },
    { isPublic: true, connect: (given, self, events) => server.connect(given, self, events) },
  ]
}
