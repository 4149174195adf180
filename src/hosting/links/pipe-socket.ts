/**
 * The guest's end of one pipe to a keeper. It runs the Noise handshake, and then looks like the
 * WebSocket to a host. Nothing here authenticates the keeper: `Connection` does that (GRANT7).
 */
import { randomBytes } from '../../base/random.ts'
import { initiate } from '../../engine/mesh/paths/noise.ts'
import { SecurePipe } from '../../engine/mesh/paths/secure-pipe.ts'
import type { DecodedGuestLink } from '../../kv/encoding/guest-link.ts'
import type { Cancel, Clock, Pipe, Random } from '../../platform.ts'
import type { GuestSocket, SocketEvents } from '../sync/client/connection.ts'
import { lane, noiseOptionsOf, noPayload } from './channel.ts'

/** A keeper that does not answer in this time is passed over, if there is another (DOOR4). */
const answerMs = 3_000

interface Deps {
  readonly clock: Pick<Clock, 'after' | 'soon'>
  readonly random: Random
}

type State =
  | { readonly type: 'new' | 'closed' }
  | { readonly type: 'greeting'; readonly pipe: SecurePipe; readonly cancel: Cancel | undefined }
  | { readonly type: 'open'; readonly pipe: SecurePipe }

export class PipeSocket implements GuestSocket {
  binding?: Uint8Array
  private readonly events: SocketEvents
  private readonly deps: Deps
  private state: State = { type: 'new' }

  constructor(events: SocketEvents, deps: Deps) {
    this.events = events
    this.deps = deps
  }

  open({ key, door }: DecodedGuestLink, openPipe: () => Pipe | undefined, hasOtherKeepers: boolean): void {
    const { events, deps } = this
    const raw = this.state.type === 'new' ? openPipe() : undefined
    if (raw === undefined) return this.close()
    const pipe = new SecurePipe(raw)
    const onClose = (): void => this.close()
    const cancel = hasOtherKeepers ? deps.clock.after(answerMs, onClose) : undefined
    this.state = { type: 'greeting', pipe, cancel }
    const noise = initiate(noiseOptionsOf(key, door), randomBytes(deps.random, 32), noPayload)
    pipe.awaitGreeting({
      onClose,
      onMessage: answer => {
        const session = noise.finish(answer)?.session
        if (session === undefined) return this.close()
        cancel?.()
        pipe.secure(session)
        this.binding = session.hash
        this.state = { type: 'open', pipe }
        events.onOpen()
        pipe.listen({ onMessage: (_lane, bytes) => events.onMessage(bytes), onDrain() {}, onClose })
      },
    })
    pipe.greet(noise.message)
  }

  send(bytes: Uint8Array): void {
    if (this.state.type === 'open') this.state.pipe.send(lane, bytes)
  }

  close(): void {
    const { state } = this
    if (state.type === 'closed') return
    this.state = { type: 'closed' }
    if (state.type === 'greeting') state.cancel?.()
    if ('pipe' in state) state.pipe.close('')
    this.deps.clock.soon(() => this.events.onClose())
  }
}
