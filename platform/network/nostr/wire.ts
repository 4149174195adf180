/**
 * The calls between a worker and its page about one session at a Nostr relay. The page runs the
 * session, because only it can load the code for signatures when that is first needed.
 */
import type { PeerId } from '../../../src/base/ids.ts'
import type { NostrRelay, RendezvousServer } from '../../../src/platform.ts'

/** Goes over the port of `rtc-host-wire.ts`, and brings a port for the session. */
export interface NostrRequest {
  readonly relay: NostrRelay
  readonly self: PeerId
  readonly port: object
}

/** What the page offers. */
export interface RelayCalls {
  send(message: { readonly to: string; readonly signal: unknown }): void
  probe(): void
  close(): void
}

/** What the worker offers. */
export interface RelayEvents {
  signal(message: { readonly from: string; readonly signal: unknown }): void
  receipt(answer: { readonly isAccepted: boolean }): void
  state(change: {
    readonly state: 'open' | 'down'
    readonly reason: string
    readonly server?: RendezvousServer | undefined
  }): void
}
