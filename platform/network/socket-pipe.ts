/**
 * One end of a pipe on a signalling socket (PIPE1 to PIPE5), in a client or in a witness. Each lane
 * sends while its window has room, and `channel-endpoint.ts` queues the rest.
 */
import { assert } from '../../src/base/assert.ts'
import type { Clock, Lane, Pipe, PipeMedium } from '../../src/platform.ts'
import { pipeMessageBytesMax } from '../../src/platform.ts'
import { type ChannelEndpoint, createChannelEndpoint, type HostChannel, lanes } from './channel-endpoint.ts'
import { PipeWindow } from './pipe-window.ts'
import type { PipeFrame } from './pipe-wire.ts'

export interface SocketPipeOptions {
  /** Its number on the socket. */
  readonly pipe: number
  readonly medium: PipeMedium
  readonly windowBytes: number
  readonly clock: Clock
  /** Never throws. */
  send(frame: PipeFrame): void
  /** While it is true, messages wait whatever their window allows. `resume` sends them. */
  isSocketFull?(): boolean
  /** Called once, when the pipe has ended for any reason. */
  released(reason: string): void
}

export class SocketPipe {
  /** What the user of this end holds. */
  readonly port: Pipe
  private readonly options: SocketPipeOptions
  private readonly endpoint: ChannelEndpoint
  private readonly windows: Readonly<Record<Lane, PipeWindow>>

  constructor(options: SocketPipeOptions) {
    const { medium, windowBytes, clock, released } = options
    const channels = { consensus: this.channel('consensus'), bulk: this.channel('bulk') }
    const endpoint = createChannelEndpoint({ binding: new Uint8Array(0), channels, clock, released })
    this.options = options
    this.endpoint = endpoint
    this.windows = { consensus: new PipeWindow(windowBytes), bulk: new PipeWindow(windowBytes) }
    this.port = {
      medium,
      messageBytesMax: pipeMessageBytesMax,
      listen: events =>
        endpoint.listen({
          onMessage: (lane, bytes) => events.onMessage(lane, bytes),
          onDrain: lane => events.onDrain(lane),
          onClose: reason => clock.soon(() => events.onClose(reason)),
        }),
      send(lane, bytes) {
        assert(bytes.length <= pipeMessageBytesMax, 'a message has at most messageBytesMax bytes')
        endpoint.send(lane, bytes)
      },
      bufferedBytes: endpoint.bufferedBytes,
      close: endpoint.close,
    }
  }

  get bytesInFlight(): number {
    return this.windows.consensus.bytesInFlight + this.windows.bulk.bytesInFlight
  }

  receive(frame: Extract<PipeFrame, { lane: Lane }>): void {
    const { pipe, lane } = frame
    if (frame.type === 'ack') {
      this.windows[lane].onAck(this.options.clock.now())
      return this.endpoint.low(lane)
    }
    if (frame.isMarked) this.options.send({ type: 'ack', pipe, lane })
    this.endpoint.received(lane, frame.bytes)
  }

  resume(): void {
    for (const lane of lanes) this.endpoint.low(lane)
  }

  private channel(lane: Lane): HostChannel {
    return {
      send: bytes => {
        const { pipe, clock, send, isSocketFull } = this.options
        if (this.windows[lane].isFull || isSocketFull?.()) return 'full'
        send({ type: 'data', pipe, lane, isMarked: this.windows[lane].onSend(bytes.length, clock.now()), bytes })
        return 'taken'
      },
      bufferedBytes: () => 0,
      close() {},
    }
  }
}
