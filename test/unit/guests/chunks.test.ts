/** The layer below the messages of guests: order, malformed frames, and the memory of the host. */
import { expect, test } from 'vitest'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { ChunkedTransport } from '../../../src/hosting/sync/client/transport.ts'
import { encodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { Chunks } from '../../../src/hosting/sync/protocol/chunks.ts'
import { chunkBytes } from '../../../src/hosting/sync/protocol/send-queue.ts'
import { expanded, ValueTable } from '../../../src/hosting/sync/protocol/value-table.ts'
import { MessageMemory } from '../../../src/hosting/sync/server/fair/message-memory.ts'
import { SentValues } from '../../../src/hosting/sync/server/sent-values.ts'
import { SessionTransport } from '../../../src/hosting/sync/server/session-transport.ts'
import { packBatches } from '../../../src/kv/ports/watch-batches.ts'

const options = { clock: { now: () => 0 }, timeouts: { pause() {} }, messageBytesMax: 1e6, write() {} }
const chunk = (rest: number, bytes = chunkBytes) =>
  new ByteWriter(16).u8(6).varint(rest).raw(new Uint8Array(bytes)).finish()

function commitOf(version: number, value: Uint8Array) {
  const batches = packBatches([{ version, resync: false, ops: [{ type: 'put', key: Uint8Array.of(1), value }] }])
  return { type: 'answer', number: 1, answer: { type: 'commits', batches } } as const
}

test('CHUNK1 each message arrives once and whole, in the order of its stream', () => {
  const random = seededRandom('streams')
  const [up, down, arrived]: [Uint8Array[], Uint8Array[], Uint8Array[]] = [[], [], []]
  const sender = new Chunks({ ...options, write: frame => up.push(frame) })
  const receiver = new Chunks({ ...options, write: frame => down.push(frame) })
  const deliver = (): void => {
    const received = up.length > 0 ? receiver.receive(up.shift()!) : undefined
    if (received !== undefined) arrived.push(received as Uint8Array)
    if (down.length > 0) expect(sender.receive(down.shift()!)).toBeUndefined()
  }
  const sent = Array.from({ length: 400 }, () => {
    const message = randomBytes(random, random.pick([9, 9, 9_000, chunkBytes, chunkBytes + 1, 3 * chunkBytes]))
    message[0] = 16 + random.below(40)
    sender.send(message, `${message[0]}`)
    if (random.below(3) === 0) deliver()
    return message
  })
  while (up.length > 0) deliver()
  const isAlike = () => sent.every((message, i) => equalBytes(message, arrived[i]!))
  expect(isAlike()).toBe(false)
  for (const list of [sent, arrived]) list.sort((a, b) => a[0]! - b[0]!)
  expect([isAlike(), arrived.length, sender.heldBytes, receiver.heldBytes]).toEqual([true, 400, 0, 0])
})

test.each([
  ['an ack that is not due', [Uint8Array.of(7)]],
  ['a chunk without a head', [Uint8Array.of(6)]],
  ['a message above the limit', [chunk(1e6)]],
  ['a short chunk in the middle', [chunk(5, 1)]],
  ['a message that grows', [chunk(chunkBytes), chunk(chunkBytes)]],
  ['a message that ends early', [chunk(5), chunk(0, 4)]],
])('CHUNK2 %s is malformed', (_, frames) => {
  const receiver = new Chunks(options)
  expect(frames.map(frame => receiver.receive(frame)).indexOf('malformed')).toBe(frames.length - 1)
})

test('no frame makes a decoder throw', () => {
  const random = seededRandom('frames')
  const receiver = new ChunkedTransport(options)
  for (let n = 0; n < 5_000; n++) {
    const body = Array.from({ length: random.below(12) }, () => random.pick([0, 1, 2, 3, 9, 128, 255]))
    expect(() => receiver.receive(Uint8Array.of(6 + random.below(4), ...body))).not.toThrow()
  }
})

test('both ends evict the same values', () => {
  const random = seededRandom('values')
  const [host, table] = [new SentValues(), new ValueTable<number, Uint8Array>()]
  let whole = 0
  for (let n = 0; n < 2_000; n++) {
    const version = 1 + random.below(700)
    const message = commitOf(version, new Uint8Array(chunkBytes + version).fill(version))
    const encoded = encodeHostMessage(message)
    const indexed = host.indexed(message.answer, encoded)!
    whole += Number(indexed.length > chunkBytes)
    expect(equalBytes(expanded(indexed, table)!, encoded)).toBe(true)
  }
  expect(whole).toBeGreaterThan(700)
  expect(whole).toBeLessThan(1_000)
})

test('CHUNK2 a host counts unfinished transfers, limits them, and frees them', () => {
  const clock = { ms: 0, now: () => clock.ms, after: () => () => {} }
  const memory = new MessageMemory(1e9)
  const host = new SessionTransport({ send: (_, sent) => sent(), close() {} }, clock, memory.accountOf([]), true)
  host.send({ type: 'welcome', id: '', claims: {}, version: 0, rules: 0, rights: 0, messageBytes: 1e6 })
  host.receive(chunk(900_000))
  expect(memory.bytes).toBe(chunkBytes)
  clock.ms = 70_000
  host.receive(Uint8Array.of(16))
  expect(host.silentMs).toBe(70_000)
  const verdicts = [1, 2, 3].map(version => {
    host.send(commitOf(version, new Uint8Array(1e6)))
    return host.isOverrun(1e5) ? 'overrun' : host.isCongested(1e5) ? 'congested' : 'free'
  })
  expect(verdicts).toEqual(['free', 'congested', 'overrun'])
  expect(memory.bytes).toBeGreaterThan(3e6)
  host.close()
  expect(memory.bytes).toBe(0)
})
