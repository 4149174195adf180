/** A Nostr relay as a Rendezvous, whose sessions the page runs (`network/nostr/wire.ts`). */
import { transfer } from 'comlink'
import { openBridge } from '../../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../../src/kv/rpc/protocol.ts'
import type { NostrRelay, Rendezvous } from '../../../../src/platform.ts'
import type { RelayCalls, RelayEvents } from '../../../network/nostr/wire.ts'
import type { RtcCalls } from '../../../network/rtc-host-wire.ts'

export const nostrBehind = (page: RtcCalls, relay: NostrRelay): Rendezvous => ({
  isSparing: true,
  connect(_room, self, events) {
    const { port1: own, port2: port } = new MessageChannel()
    const { remote, close } = openBridge<RelayEvents, RelayCalls>(own as RpcPort, {
      signal: ({ from, signal }) => events.onMessage(from, signal),
      receipt: ({ isAccepted }) => events.onReceipt?.(isAccepted),
      state: ({ state, reason, server }) => events.onState(state, reason, server),
    })
    page.nostr(transfer({ relay, self, port }, [port]))
    return {
      send: (to, signal) => void remote.send({ to, signal }),
      probe: () => void remote.probe(),
      close() {
        void remote.close()
        close()
      },
    }
  },
})
