/** The line of a device: it shapes its links to peers, and carries its sockets to the hosts. */

import type { GuestSocket, SocketEvents } from '../../../src/hosting/sync/client/guest-core.ts'
import type { GuestConnection, GuestLink } from '../../../src/hosting/sync/server/way-in.ts'
import type { Clock } from '../../../src/platform.ts'
import type { Context } from './context.ts'
import { deviceNames } from './plan.ts'

/** A running host, as a socket sees it. */
export interface Listener {
  readonly clock: Clock
  /** The functions that end its sockets. */
  readonly sockets: Set<() => void>
  accept(link: GuestLink): GuestConnection
}

/** In bytes a millisecond. Links between peers then need no queue. */
const fast = 10_000
/** A message that waits this long behind others can cost a holder its lock. */
const jamMs = 2000

export class Line {
  /** `offline`: the device knows that it has no network. `silent`: it does not. */
  state: 'up' | 'offline' | 'silent' = 'up'
  shape = { roundTripMs: 20, bytesPerMs: fast }
  private readonly context: Context
  private readonly device: string
  private readonly sockets = new Map<() => void, Clock>()

  constructor(context: Context, device: string) {
    this.context = context
    this.device = device
    this.reshape({})
  }

  reshape(change: Partial<Line['shape']>): void {
    this.shape = { ...this.shape, ...change }
    const { roundTripMs, bytesPerMs } = this.shape
    this.context.cluster.world.network.shape(this.device, bytesPerMs < fast ? this.shape : { roundTripMs })
  }

  become(state: Line['state']): void {
    const { cluster, history, nowMs } = this.context
    this.state = state
    if (state === 'offline') this.cut()
    if (state !== 'up') return cluster.world.network.isolate(this.device)
    cluster.world.network.heal(this.device)
    for (const edit of history.edits) if (edit.device === this.device) edit.exposedMs = Math.min(edit.exposedMs, nowMs)
  }

  /** Ends all connections. The messages that are under way are lost. */
  cut(): void {
    for (const end of [...this.sockets.keys()]) end()
    for (const other of [...deviceNames, 'witness']) this.context.cluster.world.network.reset(this.device, other)
  }

  /** The system closes the sockets of a page that has ended. */
  closeSocketsOf(page: Clock): void {
    for (const [end, clock] of [...this.sockets]) if (clock === page) end()
  }

  connect(page: Clock, host: Listener | undefined, events: SocketEvents): GuestSocket {
    if (host === undefined || this.state === 'offline') {
      page.after(this.state === 'offline' ? 1 : this.shape.roundTripMs, () => events.onClose())
      return { send() {}, close() {} }
    }
    let connection: GuestConnection | undefined
    const end = (): void => {
      if (!this.sockets.delete(end)) return
      host.sockets.delete(end)
      page.soon(() => events.onClose())
      host.clock.soon(() => connection?.onClosed())
    }
    this.sockets.set(end, page)
    host.sockets.add(end)
    const isOpen = (): boolean => this.sockets.has(end)
    const [up, down] = [this.direction(host.clock, isOpen), this.direction(page, isOpen)]
    const link: GuestLink = {
      send(bytes, sent) {
        const copy = bytes.slice()
        const sendingMs = down(copy.length, () => events.onMessage(copy))
        host.clock.after(sendingMs, sent)
      },
      close: () => void down(0, end),
    }
    up(0, () => {
      connection = host.accept(link)
      down(0, () => events.onOpen())
    })
    return {
      send(bytes) {
        const copy = bytes.slice()
        up(copy.length, () => connection?.onMessage(copy))
      },
      close: end,
    }
  }

  /** Returns a function that sends a message, and says when its last byte will have left. */
  private direction(receiver: Clock, isOpen: () => boolean): (bytes: number, arrive: () => void) => number {
    const { cluster, history } = this.context
    const { world } = cluster
    let freeMs = 0
    let arrivalMs = 0
    return (bytes, arrive) => {
      // No message of a stream follows one that was lost.
      if (this.state !== 'up') arrivalMs = Number.POSITIVE_INFINITY
      // The event has ended long ago, but the line is still narrow.
      if (freeMs - world.nowMs > jamMs)
        history.spans.push({ kind: 'narrow-line', device: this.device, fromMs: world.nowMs, untilMs: freeMs })
      freeMs = Math.max(freeMs, world.nowMs) + bytes / this.shape.bytesPerMs
      arrivalMs = Math.max(arrivalMs + 0.001, freeMs + this.shape.roundTripMs / 2)
      if (Number.isFinite(arrivalMs))
        world.after(arrivalMs - world.nowMs, 'socket', () => receiver.soon(() => isOpen() && arrive()))
      return freeMs - world.nowMs
    }
  }
}
