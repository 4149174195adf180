/**
 * Large messages that wait for room in the bulk lane of their link. The lane drops what it cannot
 * take, and the sender would have to send that again, with everything after it (SEND1 in
 * `raft/leader.ts`). Senders keep within windows of their own, so the limit here is seldom reached.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { SendResult } from '../../mesh/types.ts'

/** The most bytes that wait for one peer. */
const bytesMax = 64 * 1024 * 1024

export class BulkBacklog {
  private readonly offer: (to: PeerId, bytes: Uint8Array) => SendResult
  private readonly waiting = new Map<PeerId, { readonly messages: Uint8Array[]; bytes: number }>()

  /** @param offer Sends on the bulk lane. */
  constructor(offer: (to: PeerId, bytes: Uint8Array) => SendResult) {
    this.offer = offer
  }

  get bytes(): number {
    return [...this.waiting.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** False if the message was dropped. */
  send(to: PeerId, bytes: Uint8Array): boolean {
    const queue = this.waiting.get(to)
    if (queue === undefined) {
      const result = this.offer(to, bytes)
      if (result === 'full') this.waiting.set(to, { messages: [bytes], bytes: bytes.length })
      return result !== 'unlinked'
    }
    if (queue.bytes + bytes.length > bytesMax) return false
    queue.messages.push(bytes)
    queue.bytes += bytes.length
    return true
  }

  /** The lane to this peer has room again. */
  drained(to: PeerId): void {
    const messages = this.waiting.get(to)?.messages ?? []
    this.waiting.delete(to)
    for (const bytes of messages) this.send(to, bytes)
  }

  unlinked(peer: PeerId): void {
    this.waiting.delete(peer)
  }

  clear(): void {
    this.waiting.clear()
  }
}
