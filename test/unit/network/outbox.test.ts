/** How the outbox of a link cuts the bulk lane into channel messages. */
import { expect, it } from 'vitest'
import { Outbox } from '../../../src/engine/mesh/outbox.ts'
import type { Endpoint, Lane } from '../../../src/platform.ts'

it('lets messages of one packet follow each message of the consensus lane, and sends full chunks otherwise', () => {
  let sent: number[] = []
  const endpoint = {
    messageBytesMax: 65_536,
    send: (lane: Lane, bytes: Uint8Array) => void (lane === 'bulk' && sent.push(bytes.length)),
    bufferedBytes: (lane: Lane) => (lane === 'bulk' ? sent.reduce((sum, bytes) => sum + bytes, 0) : 0),
  } as Endpoint
  const outbox = new Outbox(endpoint, { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0 })
  /** The endpoint has drained, and is filled again. */
  const shortChunks = (): number => {
    sent = []
    outbox.flush()
    expect(sent.length).toBeGreaterThan(15)
    return sent.filter(bytes => bytes <= 1000).length
  }
  outbox.message('bulk', new Uint8Array(2_000_000))
  expect(shortChunks()).toBe(0)
  for (let n = 0; n < 3; n++) {
    outbox.message('consensus', new Uint8Array(20))
    outbox.flush()
  }
  expect([shortChunks(), shortChunks()]).toEqual([6, 0])
})
