/**
 * Guests in a simulated cluster: some peers are hosts, and a guest is connected to any of them, as
 * behind a load balancer. Connections are streams whose messages take a moment each.
 */
import { turnsOf } from '../../../platform/simulation/clock.ts'
import { coreOf, type SimulatedCluster, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import type { CollectionDefinitions, Database, DatabaseEvent, NoNames } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { encodeGuestKey } from '../../../src/engine/mesh/guest-key.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import {
  type Device,
  type GuestCoreOptions,
  type GuestSocket,
  openGuestCore,
  type SocketEvents,
} from '../../../src/hosting/sync/client/guest-core.ts'
import { ChunkedTransport } from '../../../src/hosting/sync/client/transport.ts'
import { isAck } from '../../../src/hosting/sync/protocol/chunks.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { GuestHost } from '../../../src/hosting/sync/server/guest-host.ts'
import type { Clock } from '../../../src/platform.ts'

interface MemberOptions {
  readonly seed?: Uint8Array
  readonly user?: string | undefined
  readonly collections?: CollectionDefinitions
  readonly onEvent?: ((event: DatabaseEvent) => void) | undefined
}

const room = 'simulation'
const secret = 'hs1_simulationsimulationsimulation'

interface Serving {
  readonly host: GuestHost
  /** End the connections of its guests. */
  readonly ends: Set<() => void>
}

export interface SimulatedGuest<C = NoNames> {
  /** As the rules see it. */
  readonly id: string
  readonly db: Database<C>
}

/** Lets chains of promises end between the steps, as they would on a real event loop. */
export async function advance(cluster: SimulatedCluster, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 20) {
    await cluster.advance(Math.min(20, left))
    await new Promise(setImmediate)
  }
}

export class GuestWorld {
  /** What guests are not told. */
  readonly reports: unknown[] = []
  /** Called with each whole message to a guest. */
  onBytes: (guest: string, bytes: Uint8Array) => void = () => {}
  /** Called after each message has arrived, in either direction. */
  onDelivered = (): void => {}
  /** One way. Default: a few random milliseconds. */
  latencyMs: number | undefined
  private readonly clock: Clock
  private readonly random: SeededRandom
  private readonly serving = new Map<string, Serving>()
  private key = ''

  constructor(cluster: SimulatedCluster, seed: string) {
    this.clock = cluster.world.process('guests').platform.clock
    this.random = seededRandom(`guests ${seed}`)
  }

  get address(): string {
    return `ws://localhost/guest#${this.key}`
  }

  /** Makes the peer a host. Resolves when it is known whether it may admit guests. */
  async serve(peer: SimulatedPeer, rules: Rules, rulesHash = `${rules.version}`, db = peer.db): Promise<void> {
    this.leave(peer)
    const core = coreOf(peer)
    const host = new GuestHost({
      db,
      core,
      random: this.random.fork(),
      nextTurn: turnsOf(core.clock),
      room,
      secret,
      rules,
      rulesHash,
      report: error => this.reports.push(error),
    })
    this.key = host.key
    this.serving.set(peer.name, { host, ends: new Set() })
    await host.start()
  }

  /** The peer is no host any more. Call it also before it crashes. */
  leave(peer: SimulatedPeer): void {
    const serving = this.serving.get(peer.name)
    this.serving.delete(peer.name)
    serving?.host.close()
    for (const end of serving?.ends ?? []) end()
  }

  admits(peer: SimulatedPeer): boolean {
    return this.serving.get(peer.name)?.host.isAdmitting === true
  }

  /** From now on, guests expect hosts with another secret. */
  pretend(publicKey: Uint8Array): void {
    this.key = encodeGuestKey(publicKey)
  }

  /** Ends all connections. Guests come back by themselves. */
  cut(): void {
    for (const { ends } of this.serving.values()) for (const end of [...ends]) end()
  }

  /** Does not advance time. */
  async guest<C extends CollectionDefinitions = NoNames>(
    collections?: C,
    token?: GuestCoreOptions['token'],
  ): Promise<SimulatedGuest<C>> {
    const seed = new Uint8Array(32)
    this.random.fill(seed)
    const id = `visitor:${makeIdentity(seed).id}`
    const core = await openGuestCore(`ws://localhost/guest#${this.key}`, seed, {
      clock: this.clock,
      random: this.random.fork(),
      token,
      openSocket: (_url, events) => this.connect(id, events),
    })
    const layers = { collections: collections && collectionLayer(collections, () => {}, false), live: createLivePage }
    return { id, db: createDatabase<C>(core, undefined, layers) }
  }

  /**
   * A tab of a member's device. Does not advance time.
   * @param isDead Its process was killed, so it hears nothing more.
   */
  async member(
    device: Device,
    clock: GuestCoreOptions['clock'],
    isDead: () => boolean,
    token?: GuestCoreOptions['token'],
    { seed = new Uint8Array(32), user, collections, onEvent }: MemberOptions = {},
  ): Promise<Database> {
    const openSocket = (_url: string, events: SocketEvents): GuestSocket => {
      const socket = this.connect('member', {
        onOpen: () => isDead() || events.onOpen(),
        onMessage: bytes => (isDead() ? socket.close() : events.onMessage(bytes)),
        onClose: () => isDead() || events.onClose(),
      })
      return socket
    }
    const options = { clock, random: this.random.fork(), openSocket }
    const address = `ws://localhost/guest#${this.key}`
    const core = await openGuestCore(address, seed, { ...options, device, token, user })
    if (onEvent !== undefined) core.events(onEvent)
    const layer = collections && collectionLayer<NoNames>(collections as never, () => {}, false)
    return createDatabase(core, undefined, { collections: layer, live: createLivePage, merges: { onEvent: undefined } })
  }

  /** A guest that no code of ours controls can use it, too. */
  connect(guest: string, events: SocketEvents): GuestSocket {
    const hosts = [...this.serving.values()].filter(({ host }) => host.isAdmitting)
    let isOver = false
    let lastMs = this.clock.now()
    // Messages stay in their order, which timers for the same moment do not.
    const underWay: (() => void)[] = []
    const later = (run: () => void): void => {
      underWay.push(run)
      lastMs = Math.max(lastMs, this.clock.now() + (this.latencyMs ?? 1 + this.random.below(10)))
      this.clock.after(lastMs - this.clock.now(), () => underWay.shift()!())
    }
    const serving = hosts.length === 0 ? undefined : this.random.pick(hosts)
    const end = (): void => {
      if (isOver) return
      isOver = true
      serving?.ends.delete(end)
      later(() => {
        events.onClose()
        connection?.onClosed()
      })
    }
    const observer = new ChunkedTransport({ clock: this.clock, timeouts: { pause() {} }, write() {} })
    const connection = serving?.host.accept({
      send: (bytes, sent) => {
        const copy = bytes.slice()
        later(() => {
          sent()
          if (isOver) return
          const message = isAck(copy) ? undefined : observer.receive(copy)
          if (message !== undefined) this.onBytes(guest, message === 'malformed' ? copy : message)
          events.onMessage(copy)
          this.onDelivered()
        })
      },
      close: () => later(end),
    })
    if (serving === undefined) later(end)
    else {
      serving.ends.add(end)
      later(() => {
        if (!isOver) events.onOpen()
      })
    }
    return {
      send: bytes => {
        const copy = bytes.slice()
        later(() => {
          if (isOver) return
          connection?.onMessage(copy)
          this.onDelivered()
        })
      },
      close: end,
    }
  }
}
