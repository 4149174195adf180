/** A client of the signalling server that sends single frames, and keeps all that it gets. */

import { once } from 'node:events'
import { vi } from 'vitest'
import { WebSocket } from 'ws'
import { decodePipeFrame, encodePipeFrame, type PipeFrame } from '../../../platform/network/pipe-wire.ts'
import { buildLevel } from '../../../src/base/levels.ts'

interface Server {
  readonly via: string
  readonly headers?: Record<string, string>
}

/** `expect.poll` does not work in `beforeAll`. */
const until = (isDone: () => boolean) => vi.waitUntil(isDone, { interval: 5, timeout: 60_000 })

let clients = 0
const newId = (): string => (++clients).toString(16).padStart(32, '0')

export class RawClient {
  readonly id: string
  readonly frames: PipeFrame[] = []
  readonly signals: unknown[] = []
  readonly socket: WebSocket
  closeCode: number | undefined

  private constructor({ via, headers = {} }: Server, room: string, id: string) {
    this.id = id
    this.socket = new WebSocket(`${via}?room=${room}&id=${this.id}&v=2&level=${buildLevel}&pipes=1`, { headers })
    this.socket.on('error', () => {})
    this.socket.on('close', code => (this.closeCode = code))
    this.socket.on('message', (data: Buffer, isBinary) => {
      if (!isBinary) return void this.signals.push(JSON.parse(String(data)).message)
      const frame = decodePipeFrame(new Uint8Array(data))!
      if (frame.type === 'open' && frame.peer === this.id) this.send({ type: 'close', pipe: frame.pipe, reason: '' })
      else this.frames.push(frame)
    })
  }

  static async connect(server: Server, room: string, id = newId()): Promise<RawClient> {
    const client = new RawClient(server, room, id)
    await once(client.socket, 'message')
    return client
  }

  send(frame: PipeFrame): void {
    this.socket.send(encodePipeFrame(frame))
  }

  signal(message: unknown): void {
    this.socket.send(JSON.stringify({ to: '*', message }))
  }

  write(pipe: number, bytes: Uint8Array, isMarked = false): void {
    this.send({ type: 'data', pipe, lane: 'bulk', isMarked, bytes })
  }

  got<T extends PipeFrame['type']>(type: T): (PipeFrame & { readonly type: T })[] {
    return this.frames.filter((frame): frame is PipeFrame & { readonly type: T } => frame.type === type)
  }

  /** Opens pipe 1, 3, and so on. They arrive as 2, 4, and so on. */
  async openTo(other: RawClient, count = 1): Promise<void> {
    const before = other.got('open').length
    for (let at = 0; at < count; at++) this.send({ type: 'open', pipe: 2 * at + 1, peer: other.id })
    await until(() => other.got('open').length === before + count)
  }

  /** Resolves when the server has served all earlier frames, or has closed the socket. */
  async served(): Promise<void> {
    const before = this.got('pong').length
    this.send({ type: 'ping' })
    await until(() => this.got('pong').length > before || this.closeCode !== undefined)
  }
}
