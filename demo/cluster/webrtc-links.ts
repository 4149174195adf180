/**
 * Moves the links between this browser's tabs to WebRTC, which they do not need by themselves. Each
 * pair makes a connection, and hands it to `cluster.adopt`. The higher id asks and the lower one
 * offers, so no connection is made for a member that has no page to answer.
 */
import type { Cluster } from '../../src/api/types.ts'

type Signal =
  | { readonly type: 'ask' }
  | { readonly type: 'offer' | 'answer'; readonly sdp: string }
  | { readonly type: 'candidate'; readonly candidate: RTCIceCandidateInit }
type Message = Signal & { readonly from: string; readonly to: string }

const askEveryMs = 1_000
/** An attempt gets this long before the next one replaces it. */
const attemptMs = 10_000

/** Returns a function that closes the connections. The tabs then link as before. */
export function linkByWebRtc(cluster: Cluster, onError: (error: unknown) => void): () => void {
  const channel = new BroadcastChannel('harmonydb-demo:webrtc')
  const attempts = new Map<string, { readonly connection: RTCPeerConnection; readonly begunMs: number }>()
  const send = (to: string, signal: Signal) => channel.postMessage({ ...signal, from: cluster.status().self, to })
  /** After a cut or a reload, a member is among these again. */
  const unmoved = () => cluster.members().flatMap(({ id, link }) => (link === 'browser' ? [id] : []))

  function connect(id: string): RTCPeerConnection {
    attempts.get(id)?.connection.close()
    const connection = new RTCPeerConnection()
    attempts.set(id, { connection, begunMs: performance.now() })
    // Without a channel, the offer would have no section for data.
    connection.createDataChannel('demo', { negotiated: true, id: 0 })
    connection.onicecandidate = ({ candidate }) => {
      if (candidate !== null) send(id, { type: 'candidate', candidate: candidate.toJSON() })
    }
    connection.onconnectionstatechange = () => {
      if (connection.connectionState !== 'connected') return
      connection.onconnectionstatechange = null
      cluster.adopt(id, connection).catch(onError)
    }
    return connection
  }

  async function describe(to: string, connection: RTCPeerConnection, type: 'offer' | 'answer'): Promise<void> {
    await connection.setLocalDescription()
    send(to, { type, sdp: connection.localDescription!.sdp })
  }

  async function receive(message: Message): Promise<void> {
    const { from, to } = message
    if (to !== cluster.status().self) return
    const attempt = attempts.get(from)
    switch (message.type) {
      case 'ask':
        if (attempt !== undefined && performance.now() - attempt.begunMs < attemptMs) return
        return unmoved().includes(from) ? describe(from, connect(from), 'offer') : undefined
      case 'offer': {
        const connection = connect(from)
        await connection.setRemoteDescription(message)
        return describe(from, connection, 'answer')
      }
      case 'answer':
        return attempt?.connection.setRemoteDescription(message)
      case 'candidate':
        return attempt?.connection.addIceCandidate(message.candidate)
    }
  }

  channel.onmessage = ({ data }: MessageEvent<Message>) => void receive(data).catch(onError)
  const asking = setInterval(() => {
    for (const id of unmoved()) if (id < cluster.status().self) send(id, { type: 'ask' })
  }, askEveryMs)

  return () => {
    clearInterval(asking)
    channel.close()
    for (const { connection } of attempts.values()) connection.close()
  }
}
