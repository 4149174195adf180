/**
 * Wraps an application's own `Signaling` as a `Rendezvous` for cores. The application's code may
 * fail, throw, answer late, or run in another realm. A rendezvous may lose messages, so lost ones
 * need no repair here.
 *
 * SIG1  Until closed, a failed connection is retried, after 0.5 s at first, doubling up to 15 s.
 * SIG2  Messages sent without a connection are queued, at most `queueMax` (the oldest are dropped),
 *       and sent once there is one.
 * SIG3  A connection that opens after `close` is closed at once.
 * SIG4  The application's code runs outside the core's turn, and what it delivers arrives outside
 *   of its own calls. So it can call the database, and can deliver messages synchronously.
 */

import type { Signaling } from '../../../api/types.ts'
import { Backoff } from '../../../base/backoff.ts'
import { messageOf } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock, Rendezvous, RendezvousEvents, RendezvousSession } from '../../../platform.ts'
import { outsideCore } from '../callbacks.ts'

const retryPolicy = { minMs: 500, maxMs: 15_000 }
const queueMax = 256

type Connection = Awaited<ReturnType<Signaling['connect']>>

export function rendezvousOf(signaling: Signaling, clock: Clock): Rendezvous {
  return {
    connect: (room, self, events) => new OwnSession(signaling, clock, room, self, events),
  }
}

class OwnSession implements RendezvousSession {
  private readonly signaling: Signaling
  private readonly clock: Clock
  private readonly room: string
  private readonly self: PeerId
  private readonly events: RendezvousEvents
  private connection: Connection | undefined
  private readonly queue: { readonly to: string; readonly message: unknown }[] = []
  private readonly backoff = new Backoff(retryPolicy)
  private cancelRetry: Cancel = () => {}
  private closed = false

  constructor(signaling: Signaling, clock: Clock, room: string, self: PeerId, events: RendezvousEvents) {
    this.signaling = signaling
    this.clock = clock
    this.room = room
    this.self = self
    this.events = events
    clock.soon(() => void this.open())
  }

  send(to: string, message: unknown): void {
    if (this.closed) return
    this.queue.push({ to, message })
    if (this.queue.length > queueMax) this.queue.shift()
    if (this.connection !== undefined && this.queue.length === 1) this.clock.soon(() => this.flush())
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    this.cancelRetry()
    this.clock.soon(() => {
      this.flush() // a last word, such as "I am leaving"
      this.drop()
    })
  }

  private async open(): Promise<void> {
    if (this.closed) return
    try {
      const deliver = outsideCore(this.clock, (from: string, message: unknown) => {
        if (!this.closed && typeof from === 'string') this.events.onMessage(from, message)
      })
      const connection = await this.signaling.connect(this.room, this.self, deliver)
      if (typeof connection?.send !== 'function' || typeof connection.close !== 'function')
        throw new TypeError('connect() of the signaling must resolve with an object that has send() and close()')
      if (this.closed) return closeQuietly(connection)
      this.connection = connection
      this.backoff.reset()
      this.events.onState('open', '')
      this.flush()
    } catch (error) {
      this.fail(error)
    }
  }

  private flush(): void {
    for (;;) {
      const { connection } = this
      if (connection === undefined) return
      const next = this.queue.shift()
      if (next === undefined) return
      try {
        connection.send(next.to, next.message)
      } catch (error) {
        this.drop()
        this.fail(error)
      }
    }
  }

  private fail(error: unknown): void {
    if (this.closed) return
    this.events.onState('down', messageOf(error))
    this.cancelRetry = this.clock.after(this.backoff.nextMs(), () => void this.open())
  }

  private drop(): void {
    const { connection } = this
    this.connection = undefined
    if (connection !== undefined) closeQuietly(connection)
  }
}

function closeQuietly(connection: Connection): void {
  try {
    connection.close()
  } catch {
    // The connection is abandoned anyway, so a failure to close it does not matter.
  }
}
