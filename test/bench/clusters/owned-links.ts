/**
 * Tracks the WebRTC connections that HarmonyDB makes in this process, so that the benchmark can
 * close them as a network failure would. It replaces the class `PeerConnection` of
 * node-datachannel, and must therefore run before HarmonyDB loads that package.
 */
import { createRequire } from 'node:module'

/** As HarmonyDB loads it: `import` would return another copy. */
const nodeDataChannel = createRequire(import.meta.url)('node-datachannel') as typeof import('node-datachannel')

export interface OwnedLinks {
  /**
   * Closes all connections, and until `mend` each new one, too, before it answers.
   * @returns How many were connected.
   */
  cut(): number
  mend(): void
}

export function ownLinks(): OwnedLinks {
  const { PeerConnection } = nodeDataChannel
  const made = new Set<InstanceType<typeof PeerConnection>>()
  let isCut = false
  const isOver = (connection: InstanceType<typeof PeerConnection>): boolean => connection.state() === 'closed'
  class OwnedConnection extends PeerConnection {
    constructor(...args: ConstructorParameters<typeof PeerConnection>) {
      super(...args)
      for (const one of made) if (isOver(one)) made.delete(one)
      made.add(this)
      if (!isCut) return
      // If it answered and then closed, the other side would wait for its whole connect timeout.
      // The leader would hand over meanwhile, and a new leader has another snapshot.
      this.setRemoteDescription = () => {}
      this.addRemoteCandidate = () => {}
      // Closed later, so that HarmonyDB can first attach its handlers.
      setImmediate(() => this.close())
    }
  }
  nodeDataChannel.PeerConnection = OwnedConnection
  return {
    cut() {
      isCut = true
      let connected = 0
      for (const one of made) {
        if (one.state() === 'connected') connected++
        one.close()
      }
      made.clear()
      return connected
    },
    mend() {
      isCut = false
    },
  }
}
