/** What a channel counts against the memory of a witness while its device does not read. */
import { expect, it } from 'vitest'
import { Channel } from '../../../src/engine/witness/channel.ts'
import { answerCodec, chunkBytes, requestCodec } from '../../../src/engine/witness/wire.ts'
import type { EndpointEvents, Pipe } from '../../../src/platform.ts'

it('WIT8: a short answer counts with its objects until it is sent', () => {
  let [held, buffered] = [0, 1e6]
  const listeners: EndpointEvents[] = []
  const pipe: Pipe = {
    medium: 'websocket',
    messageBytesMax: 16_384,
    listen: events => listeners.push(events),
    send() {},
    bufferedBytes: () => buffered,
    close() {},
  }
  const onHeld = (bytes: number): void => {
    held += bytes
  }
  const channel = new Channel(pipe, requestCodec, answerCodec, {
    onMessage() {},
    onFragment() {},
    onClose() {},
    onHeld,
  })
  channel.listen()
  for (let i = 0; i < 100; i++) channel.send({ type: 'alive' })
  expect(held).toBeGreaterThan(100 * 200)
  channel.send({ type: 'chunk', snapshot: 'a'.repeat(32), number: 0, data: new Uint8Array(chunkBytes) })
  buffered = 0
  for (const lane of ['consensus', 'bulk'] as const) listeners[0]!.onDrain(lane)
  expect(held).toBe(0)
})
