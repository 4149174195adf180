/**
 * Links over endpoints that a test controls: it sees every sent message, can inject others, and
 * decides when buffers drain.
 */

import { World } from '../../../platform/simulation/world.ts'
import { copyBytes } from '../../../src/base/bytes.ts'
import type { HarmonyError } from '../../../src/base/errors.ts'
import { hashRoom } from '../../../src/base/room-hash.ts'
import { Handshake, type HandshakeOptions } from '../../../src/engine/mesh/handshake.ts'
import { Link, type LinkDeps } from '../../../src/engine/mesh/link.ts'
import { defaultTiming } from '../../../src/engine/mesh/mesh.ts'
import type { Traffic } from '../../../src/engine/mesh/outbox.ts'
import { deriveRoomKey } from '../../../src/engine/mesh/room-key.ts'
import type { Advert, LinkEnd, Pace } from '../../../src/engine/mesh/types.ts'
import type { Clock, Endpoint, EndpointEvents, Lane } from '../../../src/platform.ts'
import { secret } from '../../support/room-secret.ts'
import { advert, identityOf, patterned } from './mesh-kit.ts'

const key = deriveRoomKey('room', secret)
const lowWaterBytes = 65_536

export class HandEndpoint implements Endpoint {
  readonly binding: Uint8Array
  readonly messageBytesMax = 65_536
  readonly sent: { readonly lane: Lane; readonly bytes: Uint8Array }[] = []
  closedWith: string | undefined
  trusted = 0
  events: EndpointEvents | undefined
  /** The receiver of `send`; undefined: messages stay in the buffer until `drain`. */
  other: HandEndpoint | undefined
  private readonly buffered: Record<Lane, number> = { consensus: 0, bulk: 0 }
  private readonly clock: Clock
  private early: (() => void)[] = []

  constructor(clock: Clock, binding = patterned(32)) {
    this.clock = clock
    this.binding = binding
  }

  listen(events: EndpointEvents): void {
    this.events = events
    for (const run of this.early) run()
    this.early = []
  }

  send(lane: Lane, bytes: Uint8Array): void {
    if (this.closedWith !== undefined) return
    this.sent.push({ lane, bytes })
    const { other } = this
    if (other === undefined) this.buffered[lane] += bytes.length
    else this.clock.soon(() => other.inject(lane, copyBytes(bytes)))
  }

  inject(lane: Lane, bytes: Uint8Array): void {
    if (this.closedWith !== undefined) return
    if (this.events === undefined) this.early.push(() => this.inject(lane, bytes))
    else this.events.onMessage(lane, bytes)
  }

  bufferedBytes(lane: Lane): number {
    return this.buffered[lane]
  }

  trust(): void {
    this.trusted++
  }

  drain(lane: Lane): void {
    const full = this.buffered[lane] > lowWaterBytes
    this.buffered[lane] = 0
    if (full) this.events?.onDrain(lane)
  }

  close(reason: string): void {
    if (this.closedWith !== undefined) return
    this.closedWith = reason
    this.events?.onClose(reason)
    const { other } = this
    if (other !== undefined) this.clock.soon(() => other.close(`closed by the other side: ${reason}`))
  }
}

/** A link with all the events that it reported. */
export class LinkUnderTest implements LinkDeps {
  readonly clock: Clock
  readonly timing = defaultTiming
  pace: Pace = 'busy'
  readonly traffic: Traffic = { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0 }
  readonly endpoint: HandEndpoint
  readonly link: Link
  readonly received: { readonly lane: Lane; readonly bytes: Uint8Array }[] = []
  readonly refused: HarmonyError[] = []
  readonly closed: { readonly reason: string; readonly cause: LinkEnd }[] = []
  advert = advert
  advertOfOther: Advert | undefined
  linked = 0
  drains = 0
  cut = false
  /** Sent from within `onLinked`, on both lanes. */
  greeting: Uint8Array | undefined
  private flushDue = false

  constructor(clock: Clock, self: string, peer: string, changes: Partial<HandshakeOptions> = {}) {
    this.clock = clock
    this.endpoint = new HandEndpoint(clock, changes.binding)
    const identity = identityOf(self)
    const handshake = new Handshake({
      identity,
      expected: identityOf(peer).id,
      kind: 'node',
      roomHash: hashRoom('room'),
      roomKey: () => key,
      nonce: patterned(32, self.charCodeAt(0)),
      instance: patterned(8),
      binding: this.endpoint.binding,
      ...changes,
    })
    const { endpoint } = this
    this.link = new Link({
      peer: identityOf(peer).id,

      endpoint,
      handshake,
      advert: () => this.advert,
      deps: this,
    })
  }

  isSideLink(): boolean {
    return false
  }
  isCut(): boolean {
    return this.cut
  }
  onDirty(): void {
    if (this.flushDue) return
    this.flushDue = true
    this.clock.soon(() => {
      this.flushDue = false
      this.link.flush()
    })
  }
  onLinked(_link: Link, said: Advert): void {
    this.linked++
    this.advertOfOther = said
    if (this.greeting === undefined) return
    this.link.send('consensus', this.greeting)
    this.link.send('bulk', this.greeting)
  }
  onAnswered(): void {}
  onAdvert(_link: Link, said: Advert): void {
    this.advertOfOther = said
  }
  onMessage(_link: Link, lane: Lane, bytes: Uint8Array): void {
    this.received.push({ lane, bytes })
  }
  onDrain(): void {
    this.drains++
  }
  onIntroduction(): void {}
  onNeighbours(): void {}
  onRefused(_link: Link, error: HarmonyError): void {
    this.refused.push(error)
  }
  onClosed(_link: Link, reason: string, cause: LinkEnd): void {
    this.closed.push({ reason, cause })
  }
}

export interface Bench {
  readonly world: World
  readonly a: LinkUnderTest
  readonly b: LinkUnderTest
  /** Runs the simulation for this long, and ticks both links. */
  run(durationMs: number): void
}

/** Two connected and started ends. They link unless the given options prevent it. */
export function bench(forA: Partial<HandshakeOptions> = {}, forB: Partial<HandshakeOptions> = {}): Bench {
  const world = new World(1)
  const a = new LinkUnderTest(world.process('a').platform.clock, 'a', 'b', forA)
  const b = new LinkUnderTest(world.process('b').platform.clock, 'b', 'a', forB)
  a.endpoint.other = b.endpoint
  b.endpoint.other = a.endpoint
  a.link.start()
  b.link.start()
  const run = (durationMs: number): void => {
    for (let ms = 0; ms < durationMs; ms += 200) {
      world.run(Math.min(200, durationMs - ms))
      a.link.tick()
      b.link.tick()
    }
  }
  run(400)
  return { world, a, b, run }
}
