/**
 * A keeper that is no owner. It has what a guest and the server have together: a guest link and the
 * pass of its door. So it completes the Noise handshake, but cannot sign with the guest key.
 */
import { hexEncode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { doorName, keeperPlace } from '../../../src/engine/mesh/door.ts'
import { encodeHostHello, guestNonceBytes, ownVersions } from '../../../src/engine/mesh/guest-handshake.ts'
import { respond } from '../../../src/engine/mesh/paths/noise.ts'
import { SecurePipe } from '../../../src/engine/mesh/paths/secure-pipe.ts'
import { lane, noiseOptionsOf, noPayload } from '../../../src/hosting/links/channel.ts'
import { PipeSocket } from '../../../src/hosting/links/pipe-socket.ts'
import { doorKindOf, RoomLinks } from '../../../src/hosting/links/room-links.ts'
import { encodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { decodeGuestLink } from '../../../src/kv/encoding/guest-link.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import type { Pipe } from '../../../src/platform.ts'
import type { Stage } from './stage.ts'

/** `relays`: it passes the guest's hello to the one real owner, and that one's answer back. */
export type Trick = 'refuses' | 'signs wrongly' | 'relays'

/** Returns, for each pipe, the number of messages that its guest has sent. */
export function standAtDoor(stage: Stage, text: string, trick: Trick): readonly number[] {
  const link = decodeGuestLink(text)
  const { platform, rendezvous } = stage.cluster.world.process('impostor')
  const { random } = platform
  const newId = () => peerId(hexEncode(randomBytes(random, 16)))
  const quiet = { onMessage() {}, onState() {}, onPipe() {} }
  const asGuest = rendezvous.connect(doorName(link.door), newId(), quiet)
  const counts: number[] = []

  const answer = (hello: Uint8Array, pipe: SecurePipe): void => {
    if (trick === 'refuses')
      return pipe.send(lane, encodeHostMessage({ type: 'refused', code: 'ABSENT', message: 'the room is gone' }))
    if (trick === 'signs wrongly') {
      const own = encodeHostHello({ ...ownVersions, peer: newId(), nonce: randomBytes(random, guestNonceBytes) })
      return pipe.send(lane, encodeHostMessage({ type: 'hello', hello: own, proof: randomBytes(random, 64) }))
    }
    const onMessage = (bytes: Uint8Array): void => {
      pipe.send(lane, bytes)
      socket.close()
    }
    const socket: PipeSocket = new PipeSocket({ onOpen: () => socket.send(hello), onMessage, onClose() {} }, platform)
    // The impostor has come last, so it has the place 0.
    socket.open(link, () => asGuest.relay!.open(keeperPlace(1)), false)
  }

  const onPipe = (_tag: string, raw: Pipe): void => {
    const pipe = new SecurePipe(raw)
    const at = counts.push(0) - 1
    pipe.awaitGreeting({
      onClose() {},
      onMessage(greeting) {
        const invitation = respond(noiseOptionsOf(link.key, link.door), greeting)!
        const { message, session } = invitation.answer(randomBytes(random, 32), noPayload)!
        pipe.greet(message)
        pipe.secure(session)
        pipe.listen({ onMessage: (_, bytes) => ++counts[at]! === 1 && answer(bytes, pipe), onDrain() {}, onClose() {} })
      },
    })
  }
  const pass = new RoomLinks(decodeLink(stage.link!)).passOf(doorKindOf(link.as))
  rendezvous.connect(doorName(link.door), newId(), { ...quiet, pass, onPipe })
  return counts
}
