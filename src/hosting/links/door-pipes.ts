/**
 * The keeper's ends of the pipes that guests open at its doors. It answers each Noise handshake,
 * and hands the encrypted pipe to the `GuestHost`, which treats it like a WebSocket.
 *
 * Anyone with a poster's link can open pipes. So their number is shared fairly among doors and
 * addresses, and each key exchange waits for its turn among the host's admissions.
 */
import { randomBytes } from '../../base/random.ts'
import { Shares, type Tenant } from '../../base/shares.ts'
import { type NoiseOptions, type NoiseSession, respond } from '../../engine/mesh/paths/noise.ts'
import { SecurePipe } from '../../engine/mesh/paths/secure-pipe.ts'
import { type Cancel, type Clock, type Pipe, pipeLowWaterBytes } from '../../platform.ts'
import { anonymous } from '../sync/server/fair/tenants.ts'
import type { GuestHost } from '../sync/server/guest-host.ts'
import type { GuestConnection } from '../sync/server/way-in.ts'
import { lane, noPayload } from './channel.ts'

const greetingMs = 10_000
/** How long the last messages of a pipe may take to leave. */
const flushMs = 1_000

type Host = Pick<GuestHost, 'gateway' | 'accept'>
type PipeClock = Pick<Clock, 'after' | 'soon'>

export class DoorPipes {
  private readonly host: Host
  private readonly clock: PipeClock
  private readonly pipes = new Shares<GuestPipe>()

  constructor(host: Host, clock: PipeClock) {
    this.host = host
    this.clock = clock
  }

  /** @param tenant The kind of the door, and the server's tag for the guest's address. */
  accept(raw: Pipe, noise: NoiseOptions, tenant: Tenant): void {
    const { host, pipes } = this
    const { links, linksPerAddress } = host.gateway.limits
    if (pipes.amountOf(tenant) >= linksPerAddress) return raw.close('')
    if (pipes.total >= links) pipes.preemptedBy(tenant)?.end()
    if (pipes.total >= links) return raw.close('')
    const pipe = new GuestPipe(raw, host, this.clock, tenant.join(' '), () => pipes.delete(share))
    const share = pipes.add(tenant, pipe)
    pipe.start(noise)
  }
}

type State =
  | { readonly type: 'greeting'; readonly cancel: Cancel }
  | { readonly type: 'open'; readonly guest: GuestConnection }
  | { readonly type: 'closed' }

class GuestPipe {
  private readonly pipe: SecurePipe
  private readonly host: Host
  private readonly clock: PipeClock
  private readonly address: string
  private readonly onEnd: () => void
  /** The callbacks of the messages that wait for room in the pipe's window. */
  private readonly unsent: (() => void)[] = []
  private state: State

  constructor(raw: Pipe, host: Host, clock: PipeClock, address: string, onEnd: () => void) {
    this.pipe = new SecurePipe(raw)
    this.host = host
    this.clock = clock
    this.address = address
    this.onEnd = onEnd
    this.state = { type: 'greeting', cancel: clock.after(greetingMs, this.end) }
  }

  start(noise: NoiseOptions): void {
    this.pipe.awaitGreeting({ onClose: this.end, onMessage: message => this.onGreeting(noise, message) })
  }

  readonly end = (): void => {
    const { state } = this
    if (state.type === 'closed') return
    this.state = { type: 'closed' }
    this.onEnd()
    this.pipe.close('')
    this.onDrain()
    if (state.type === 'greeting') state.cancel()
    else state.guest.onClosed()
  }

  private onGreeting(noise: NoiseOptions, message: Uint8Array): void {
    const invitation = respond(noise, message)
    if (invitation === undefined) return this.end()
    const { admissions, random } = this.host.gateway
    const answer = (): void => {
      if (this.state.type !== 'greeting') return
      const answered = invitation.answer(randomBytes(random, 32), noPayload)
      if (answered === undefined) return this.end()
      this.state.cancel()
      this.pipe.greet(answered.message)
      this.open(answered.session)
    }
    admissions.request(anonymous(this.address, 'unchecked', ''), answer, this.end)
  }

  private open(session: NoiseSession): void {
    const { pipe, clock, address, onDrain, end } = this
    pipe.secure(session)
    const guest = this.host.accept({
      address,
      binding: session.hash,
      send: (bytes, sent) => {
        pipe.send(lane, bytes)
        if (this.state.type === 'open' && pipe.bufferedBytes(lane) > pipeLowWaterBytes) this.unsent.push(sent)
        else clock.soon(sent)
      },
      close: () => (pipe.bufferedBytes(lane) === 0 ? end() : void clock.after(flushMs, end)),
    })
    this.state = { type: 'open', guest }
    pipe.listen({ onMessage: (_lane, bytes) => guest.onMessage(bytes), onDrain, onClose: end })
  }

  private readonly onDrain = (): void => {
    for (const sent of this.unsent.splice(0)) sent()
  }
}
