/** Packed entries, messages and snapshot pieces: damaged, too large, or over a wrong base. */

import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { ByteWriter } from '../../src/base/byte-codec.ts'
import { compress, expand } from '../../src/base/compression/deflate.ts'
import { RowDecoder } from '../../src/base/compression/rows.ts'
import { clusterId, groupId, index, peerId, term } from '../../src/base/ids.ts'
import { randomBytes, seededRandom } from '../../src/base/random.ts'
import { encodePeerMessage, type LinkMessage } from '../../src/engine/cluster/network/wire.ts'
import { openPacked, pack, unpack, unpackedBytesMax } from '../../src/engine/cluster/traffic/packed.ts'
import { PackedLink } from '../../src/engine/cluster/traffic/packed-link.ts'
import { unpackPiece } from '../../src/engine/cluster/traffic/packed-piece.ts'
import { RecentValues } from '../../src/engine/cluster/traffic/recent-values.ts'
import { packedMark } from '../../src/engine/cluster/witness/appends.ts'
import { Intake, type IntakeDeps } from '../../src/engine/cluster/witness/intake.ts'
import { partRowOf } from '../../src/engine/raft-group/part-rows.ts'
import { MemoryEngine } from '../../src/engine/storage/memory-engine.ts'
import { samples } from '../golden/levels/samples.ts'

const id = 'a'.repeat(32)
const group = groupId(0)
const base = { key: Uint8Array.of(0x20, 1), value: randomBytes(seededRandom(1), 2000) }
const forward = { type: 'forward', group, session: id, serial: 1, body: base.value } as const
const packed = pack(encodePeerMessage(clusterId(id), forward), [base])

/** Below the compression, where the fields are. */
const changed = (compressed: Uint8Array) =>
  fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }).map(changes => {
    const bytes = expand(compressed, 2 ** 20)!
    for (const [at, byte] of changes) bytes[at % bytes.length] = byte
    return compress(bytes)
  })

function receiver(value: Uint8Array) {
  const seen = { delivered: [] as LinkMessage[], sent: [] as LinkMessage[], errors: [] as string[] }
  const recent = new RecentValues()
  recent.add({ ...base, value })
  const link = new PackedLink({
    ...{ peer: peerId(id), cluster: clusterId(id), recent, onDropped() {} },
    engineOf: () => new MemoryEngine(),
    guarded: run => run(),
    send: message => seen.sent.push(message),
    deliver: message => seen.delivered.push(message),
    onMalformed: ({ code }) => seen.errors.push(code),
  })
  return { link, ...seen }
}

it('a link delivers the message that was packed, or says why not', async () => {
  await fc.assert(
    fc.property(fc.oneof(changed(packed), fc.uint8Array()), data => {
      const { link, delivered, sent, errors } = receiver(base.value)
      link.receive({ type: 'packed', group, data })
      expect(delivered).toEqual(sent.length + errors.length === 0 ? [forward] : [])
    }),
    { numRuns: 2000 },
  )
})

it('PACK1: after a wrong base, no write passes until the sender has begun again', () => {
  const { link, delivered, sent } = receiver(base.value.with(7, ~base.value[7]!))
  link.receive({ type: 'packed', group, data: packed })
  link.receive({ ...forward, serial: 2 })
  expect([delivered, sent[0]]).toEqual([[], { type: 'missed', round: 1, keys: [base.key] }])
  link.receive({ type: 'resumed', round: 1 })
  link.receive(forward)
  expect(delivered).toEqual([forward])
})

it.each([packed, packed.subarray(0, -1)])('an entry without its base, or a damaged one, reaches no log', async data => {
  const given: unknown[] = []
  const replica: Partial<IntakeDeps['replica']> = {
    has: () => false,
    status: () => ({ commit: 0 }) as never,
    whenApplied: (_, run) => run(),
    pulled: ({ entries }) => given.push(...entries) >= 0,
  }
  const last = { index: index(1), term: term(1) }
  const entry = { ...last, kind: 'command', commit: index(0), data: Uint8Array.of(packedMark, ...data) } as const
  const result = await new Promise(done => {
    const clock = { after: (_: number, run: () => void) => run() }
    const host = { clock, replica, engine: new MemoryEngine(), resume: queueMicrotask, done } as unknown as IntakeDeps
    new Intake(host, { last, term: last.term, prev: { ...last, index: index(0) } }, [entry]).step()
  })
  expect([result, given]).toMatchObject([{ code: 'CORRUPT' }, []])
})

it('pieces and the keys of parts decode without an exception', async () => {
  await fc.assert(
    fc.property(changed(samples.packedPiece[0]!), fc.uint8Array({ minLength: 1 }), (piece, key) => {
      expect(unpackPiece(piece, new RowDecoder())?.rows.length ?? 0).toBeLessThan(1000)
      expect(partRowOf(key).length).toBeGreaterThanOrEqual(0)
    }),
    { numRuns: 2000 },
  )
})

it('what would grow past the limit is refused before any of it is made', () => {
  const tooMuch = unpackedBytesMax + 1
  const inflating = new ByteWriter().varint(tooMuch).raw(new Uint8Array(50_000)).finish()
  const hugeBase = compress(new ByteWriter().varint(1).bytes(base.key).varint(tooMuch).u32(0).finish())
  const repeated = new ByteWriter()
    .varint(2 ** 40)
    .u8(0)
    .bytes(base.key)
    .varint(0)
    .varint(2 ** 40 - 2)
    .u8(0)
  expect([
    openPacked(inflating),
    unpackPiece(inflating, new RowDecoder()),
    openPacked(hugeBase),
    unpack({ names: [], delta: repeated.finish() }, []),
  ]).toEqual(Array(4).fill(undefined))
})
