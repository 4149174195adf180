/** Messages between peers: encoding round-trips, and decoding accepts any input. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { crc32c } from '../../src/base/checksum.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { clusterId, groupId, index, term, timestamp } from '../../src/base/ids.ts'
import { keyText } from '../../src/base/key-map.ts'
import {
  decodePeerMessage,
  encodePeerMessage,
  type PeerMessage,
  returnReasons,
} from '../../src/engine/cluster/network/wire.ts'
import { deadlockPolicies, lockModes } from '../../src/engine/locks/lock-kinds.ts'
import { lockOutcomes } from '../../src/engine/locks/lock-wire.ts'
import { requestedRoles } from '../../src/engine/mesh/types.ts'
import { packRows, unpackRows } from '../../src/engine/raft-group/snapshot/wire.ts'
import { MemoryEngine } from '../../src/engine/storage/memory-engine.ts'
import { damaged } from '../support/damaged.ts'
import { anyConfiguration, anyMessage, anyPeer } from '../unit/raft/arbitrary.ts'

const id = fc.string({ unit: fc.constantFrom(...'0123456789abcdef'), minLength: 32, maxLength: 32 })
const bytes = fc.uint8Array({ maxLength: 60 })
const group = fc.nat().map(groupId)
const optional = fc.option(bytes, { nil: undefined })
const base = fc.record({
  index: fc.integer({ min: 1, max: 2 ** 40 }).map(index),
  term: fc.integer({ min: 1, max: 2 ** 40 }).map(term),
  configuration: anyConfiguration,
})
const epochs = [{ term: term(2), index: index(3), first: timestamp(1), id: '00000002fedcba98' }]
const position = fc.record({
  ...{ index: fc.nat().map(index), commit: fc.nat().map(index), lastIndex: fc.nat().map(index) },
  ...{ term: fc.nat().map(term), leadsIn: fc.nat().map(term), at: fc.maxSafeNat().map(timestamp) },
  ...{ voters: fc.nat(9), isAbridged: fc.boolean(), epochs: fc.subarray(epochs) },
})
const moment = fc.record({ nowMs: fc.double({ noNaN: true }), wallMs: fc.maxSafeNat() })
const message: fc.Arbitrary<PeerMessage> = fc.oneof(
  fc.record({ type: fc.constant('raft' as const), group, message: anyMessage(anyPeer, anyPeer) }),
  fc.record({ type: fc.constant('forward' as const), group, session: id, serial: fc.nat(), body: bytes }),
  fc.record({
    type: fc.constant('returned' as const),
    group,
    session: id,
    serial: fc.nat(),
    reason: fc.constantFrom(...returnReasons),
  }),
  fc.record({ type: fc.constant('admit' as const), requestedRole: fc.constantFrom(...requestedRoles) }),
  fc.record({ type: fc.constant('depart' as const), remove: fc.boolean() }),
  fc.record({ type: fc.constant('position' as const), group, position }),
  fc.record({ type: fc.constantFrom('positionAsk' as const, 'refuted' as const), group }),
  fc.record({ type: fc.constant('committed' as const), commit: fc.nat().map(index) }),
  fc.record({ type: fc.constant('clockAsk' as const), asked: moment }),
  fc.record({ type: fc.constant('clock' as const), asked: moment, wallMs: fc.maxSafeNat() }),
  fc.record({ type: fc.constant('readAsk' as const), group, id: fc.nat(), keys: fc.array(bytes) }),
  fc.record({ type: fc.constant('rows' as const), group, id: fc.nat(), values: fc.array(bytes) }),
  fc.constant({ type: 'forgotten' as const }),
  fc.constant({ type: 'departed' as const }),
  fc.constant({ type: 'dismissed' as const }),
  fc.record({
    type: fc.constant('lock' as const),
    group,
    transaction: fc.maxSafeNat(),
    request: fc.nat(),
    mode: fc.constantFrom(...lockModes),
    policy: fc.constantFrom(...deadlockPolicies),
    isAcross: fc.boolean(),
    startOrder: fc.maxSafeNat(),
    spans: fc.array(fc.record({ from: bytes.map(keyText), to: fc.option(bytes.map(keyText), { nil: undefined }) })),
  }),
  fc.record({
    type: fc.constant('locked' as const),
    group,
    transaction: fc.maxSafeNat(),
    request: fc.nat(),
    startOrder: fc.maxSafeNat(),
    outcome: fc.constantFrom(...lockOutcomes),
    why: fc.string(),
  }),
  fc.record({ type: fc.constant('unlock' as const), group, transaction: fc.maxSafeNat() }),
  fc.record({ type: fc.constant('locking' as const), group, transactions: fc.array(fc.maxSafeNat()) }),
  fc.record({
    type: fc.constant('order' as const),
    order: fc.constantFrom('promote' as const, 'remove' as const),
    id: anyPeer,
  }),
  fc.record({
    type: fc.constant('state' as const),
    group,
    mark: fc.record({ index: fc.nat().map(index), fingerprint: fc.nat(), keys: fc.nat(), bytes: fc.maxSafeNat() }),
  }),
  fc.record({
    type: fc.constant('snapshotAsk' as const),
    group,
    ask: fc.record({ snapshot: fc.nat(0xffff_ffff), after: optional }),
  }),
  fc.record({
    type: fc.constant('snapshotPiece' as const),
    group,
    piece: fc.record({
      snapshot: fc.integer({ min: 1, max: 0xffff_ffff }),
      base,
      after: optional,
      last: fc.boolean(),
      metadata: optional,
      rows: bytes,
      crc: fc.nat(0xffff_ffff),
    }),
  }),
)
const cluster = clusterId('c'.repeat(32))

describe('messages between peers', () => {
  test('round-trip', async () => {
    await fc.assert(
      fc.property(message, sent => {
        expect(decodePeerMessage(encodePeerMessage(cluster, sent))).toEqual({
          ok: true,
          value: { cluster, message: sent },
        })
      }),
      { numRuns: 500 },
    )
  })

  test('peers of protocol version 1 understand messages of group 0', () => {
    const session = 'ab'.repeat(16)
    const returned = { type: 'returned', group: groupId(0), session, serial: 7, reason: 'full' } as const
    expect(hexEncode(encodePeerMessage(cluster, returned))).toBe(`03${cluster}${session}0701`)
    const unlock = { type: 'unlock', group: groupId(0), transaction: 5 } as const
    expect(hexEncode(encodePeerMessage(cluster, unlock))).toBe(`0e${cluster}05`)
    expect(hexEncode(encodePeerMessage(cluster, { ...unlock, group: groupId(3) }))).toBe(`0e${cluster}0503`)
  })

  test('decodes random bytes and changed messages without throwing', async () => {
    const changed = damaged(message, sent => encodePeerMessage(cluster, sent))
    await fc.assert(
      fc.property(fc.oneof(changed, fc.uint8Array({ maxLength: 200 })), given => {
        const decoded = decodePeerMessage(given)
        if (!decoded.ok) expect(decoded.error.code).toBe('CORRUPT')
      }),
      { numRuns: 2000 },
    )
  })
})

describe('rows of a snapshot', () => {
  test('arrive once and in order, in pieces of any size', async () => {
    const row = fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 8 }), bytes)
    await fc.assert(
      fc.property(fc.array(row, { maxLength: 40 }), fc.integer({ min: 1, max: 200 }), (rows, bytesMax) => {
        const engine = new MemoryEngine()
        const changes = rows.map(([key, value]) => ({ key: Uint8Array.of(1, ...key), value }))
        engine.update(
          () => ({ changes, result: undefined }),
          index(1),
          () => {},
        )
        const copy = new MemoryEngine()
        let after: Uint8Array | undefined
        for (let last = false; !last;) {
          let piece: Uint8Array = new Uint8Array(0)
          engine.read(packRows(after, bytesMax), packed => {
            if (!packed.ok) throw packed.error
            piece = packed.value.rows
            last = packed.value.last
            expect(packed.value.crc).toBe(crc32c(piece))
          })
          const unpacked = unpackRows(piece)!
          copy.load(unpacked, error => expect(error).toBeUndefined())
          expect(unpacked.length > 0 || last).toBe(true)
          after = unpacked.at(-1)?.key
        }
        const all = (from: MemoryEngine): string[] => {
          const found: string[] = []
          from.read(
            view =>
              view.scan(undefined, undefined, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
                found.push(`${key.subarray(0, keyBytes).join()}=${value.subarray(valueFrom, valueTo).join()}`)
                return true
              }),
            () => {},
          )
          return found
        }
        expect(all(copy)).toEqual(all(engine))
      }),
    )
  })

  test("are refused if they are malformed, or write to keys that are not the user's", async () => {
    await fc.assert(
      fc.property(bytes, given => {
        const rows = unpackRows(given)
        for (const { key } of rows ?? []) expect(key[0]).toBeGreaterThan(0)
      }),
    )
    expect(unpackRows(Uint8Array.of(1, 0, 0))).toBeUndefined()
    expect(unpackRows(Uint8Array.of(5, 1))).toBeUndefined()
  })
})
