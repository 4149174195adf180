/** Runs a session at a Nostr relay for the core (`network/nostr/wire.ts`). Loaded on demand. */
import { type RelayDeps, RelaySession } from '../../network/nostr/relay-session.ts'
import type { NostrRequest, RelayEvents } from '../../network/nostr/wire.ts'

const deps: RelayDeps = {
  clock: {
    wall: () => Date.now(),
    now: () => performance.now(),
    after(delayMs, run) {
      const timer = setTimeout(run, delayMs)
      return () => clearTimeout(timer)
    },
  },
  random: { fill: bytes => void crypto.getRandomValues(bytes as Uint8Array<ArrayBuffer>) },
  openSocket: url => new WebSocket(url),
}

export function runRelaySession({ relay, self }: NostrRequest, core: RelayEvents, ended: AbortSignal): RelaySession {
  const session = new RelaySession(deps, relay, self, {
    onMessage: (from, signal) => core.signal({ from, signal }),
    onReceipt: isAccepted => core.receipt({ isAccepted }),
    onState: (state, reason, server) => core.state({ state, reason, server }),
  })
  ended.addEventListener('abort', () => session.close())
  addEventListener('online', session.probe, { signal: ended })
  return session
}
