/**
 * The parts that a test of guest links plays itself: a guest, a keeper, and a server that meddles.
 */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { decodePipeFrame, encodePipeFrame, type PipeFrame } from '../../../platform/network/pipe-wire.ts'
import { nodeClock as clock, nodeRandom as random } from '../../../platform/node/host.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import { randomBytes } from '../../../src/base/random.ts'
import { doorName, keeperPlace } from '../../../src/engine/mesh/door.ts'
import { respond } from '../../../src/engine/mesh/paths/noise.ts'
import { SecurePipe } from '../../../src/engine/mesh/paths/secure-pipe.ts'
import { lane, noiseOptionsOf, noPayload } from '../../../src/hosting/links/channel.ts'
import { PipeSocket } from '../../../src/hosting/links/pipe-socket.ts'
import { doorKindOf, RoomLinks } from '../../../src/hosting/links/room-links.ts'
import { decodeGuestLink } from '../../../src/kv/encoding/guest-link.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import type { Pipe } from '../../../src/platform.ts'
import { until } from '../../support/waiting.ts'

export const doorOfLink = (link: string): string => doorName(decodeGuestLink(link).door)

/** The pass of the link's door. Owners derive it, and the server sees it. */
export const passOf = (full: string, link: string): string =>
  new RoomLinks(decodeLink(full)).passOf(doorKindOf(decodeGuestLink(link).as))

/** Connects to the door at the link's first address. With the right pass, that is as a keeper. */
export async function knock(link: string, pass?: string, onPipe = (pipe: Pipe): void => pipe.close('')) {
  let keepers: number | undefined
  const rendezvous = createNodeRendezvous({ url: decodeGuestLink(link).signaling[0]!, clock, random })
  const session = rendezvous.connect(doorOfLink(link), peerId(hexEncode(randomBytes(random, 16))), {
    pass,
    onMessage() {},
    onState() {},
    onKeepers(count) {
      keepers = count
    },
    onPipe: (_from, pipe) => onPipe(pipe),
  })
  onTestFinished(() => session.close())
  await until(() => keepers !== undefined, 'the offer')
  return { session, keepers: () => keepers }
}

/** One end of a pipe, after the Noise handshake. */
export interface PipeEnd {
  /** In plain text. */
  readonly received: Uint8Array[]
  readonly binding: Uint8Array | undefined
  isClosed: boolean
  send(bytes: Uint8Array): void
  close(): void
}

/** Opens a pipe to the newest keeper. It resolves also if the keeper ends the pipe at once. */
export async function pipeTo(link: string, onMessage = (_bytes: Uint8Array): void => {}): Promise<PipeEnd> {
  const { session, keepers } = await knock(link)
  await until(() => keepers() !== 0, 'a keeper')
  const events = {
    onOpen() {},
    onMessage(bytes: Uint8Array) {
      end.received.push(bytes)
      onMessage(bytes)
    },
    onClose() {
      end.isClosed = true
    },
  }
  const socket = new PipeSocket(events, { clock, random })
  const end: PipeEnd = Object.assign(socket, { received: [], isClosed: false }) as unknown as PipeEnd
  socket.open(decodeGuestLink(link), () => session.relay?.open(keeperPlace(0)), false)
  await until(() => end.isClosed || end.binding !== undefined, 'the Noise handshake')
  return end
}

/**
 * Stands at the door, and completes Noise, as any holder of a link can. It lacks the room's key.
 */
export async function poseAsKeeper(link: string, pass: string, answer: (end: PipeEnd, bytes: Uint8Array) => void) {
  const { key, door } = decodeGuestLink(link)
  const ends: PipeEnd[] = []
  const accept = (pipe: SecurePipe, greeting: Uint8Array): void => {
    const { message, session } = respond(noiseOptionsOf(key, door), greeting)!.answer(
      randomBytes(random, 32),
      noPayload,
    )!
    const end: PipeEnd = {
      received: [],
      binding: session.hash,
      isClosed: false,
      send: bytes => pipe.send(lane, bytes),
      close: () => pipe.close(''),
    }
    ends.push(end)
    pipe.greet(message)
    pipe.secure(session)
    pipe.listen({
      onMessage(_lane, bytes) {
        end.received.push(bytes)
        answer(end, bytes)
      },
      onDrain() {},
      onClose() {
        end.isClosed = true
      },
    })
  }
  const knocked = await knock(link, pass, raw => {
    const pipe = new SecurePipe(raw)
    pipe.awaitGreeting({ onClose() {}, onMessage: greeting => accept(pipe, greeting) })
  })
  return { ...knocked, ends }
}

export interface Passing {
  readonly frame: PipeFrame
  /** From the client to the server. */
  readonly isUp: boolean
  readonly url: string
}

/**
 * A proxy before a signalling server. It keeps all that passes, and `change` may replace frames.
 */
export async function startTap(via: string) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  await once(server, 'listening')
  onTestFinished(() => {
    for (const client of server.clients) client.terminate()
    server.close()
  })
  const tap = {
    via: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/signal`,
    /** URLs and frames. */
    seen: [] as Buffer[],
    passed: [] as Passing[],
    change: ({ frame }: Passing): PipeFrame[] => [frame],
  }
  server.on('connection', (near, { url = '' }) => {
    const far = new WebSocket(new URL(url, via))
    tap.seen.push(Buffer.from(url))
    near.pause()
    far.on('open', () => near.resume())
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('error', () => {}).on('close', () => to.terminate())
      from.on('message', (data: Buffer, binary) => {
        tap.seen.push(data)
        const frame = binary ? decodePipeFrame(new Uint8Array(data)) : undefined
        if (frame === undefined) return to.send(data, { binary })
        const passing = { frame, isUp: from === near, url }
        tap.passed.push(passing)
        for (const changed of tap.change(passing)) to.send(encodePipeFrame(changed))
      })
    }
  })
  return tap
}
