/** How the outbox of a link cuts the bulk lane into channel messages, and what may overtake. */
import { expect, it } from 'vitest'
import { decodeFrames } from '../../../src/engine/mesh/frame.ts'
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

it('lets urgent messages overtake a backlog in their own order, but no message that is half sent', () => {
  let buffered = 0
  const begun: number[] = []
  const send = (_: Lane, bytes: Uint8Array): void => {
    buffered += bytes.length
    const decoded = decodeFrames(bytes)
    for (const frame of decoded.ok ? decoded.frames : [])
      if (frame.type === 'whole' || frame.type === 'first' || frame.type === 'more') begun.push(frame.bytes[0]!)
  }
  const bufferedBytes = (lane: Lane) => (lane === 'consensus' ? buffered : 0)
  const endpoint = { messageBytesMax: 65_536, send, bufferedBytes } as Endpoint
  const outbox = new Outbox(endpoint, { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0 })
  outbox.message('consensus', Uint8Array.of(1))
  outbox.message('consensus', Uint8Array.of(2), true)
  for (const mark of [3, 6]) outbox.message('consensus', new Uint8Array(500_000).fill(mark))
  outbox.flush()
  for (const mark of [4, 5]) outbox.message('consensus', Uint8Array.of(mark), true)
  for (buffered = 0; outbox.bufferedBytes > 0; buffered = 0) outbox.flush()
  expect(begun.filter((mark, at) => mark !== begun[at - 1])).toEqual([1, 2, 3, 4, 5, 6])
})
