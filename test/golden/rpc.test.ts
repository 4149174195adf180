/**
 * What a client packs for its core. A tab or a command of another build may be at the other end, so
 * these bytes change only together with the number of the protocol.
 */
import { expect, it } from 'vitest'
import { hexEncode } from '../../src/base/hex.ts'
import { timestamp } from '../../src/base/ids.ts'
import { packKeys, packScan, packWrite } from '../../src/kv/ports/pack.ts'
import { protocolVersion } from '../../src/kv/rpc/protocol.ts'

const [a, b] = [Uint8Array.of(0xaa), Uint8Array.of(0xbb)]

it('keys, scans and writes have the form of their protocol', () => {
  const read = { consistency: 'local', maxStalenessMs: 1, timeoutMs: 2, snapshot: 's' } as const
  const range = { from: a, to: b, limit: 3, reverse: true, keysOnly: false, once: true, with: [a], follow: b }
  const scan = packScan({ ...read, ...range, continuation: { snapshot: 't', after: a } })
  const write = packWrite({
    ops: [
      { type: 'put', key: a, value: b },
      { type: 'delete', key: b },
    ],
    additions: [{ key: a, delta: 1, max: 2 }],
    checks: [{ key: a, at: timestamp(4) }],
    ranges: [{ from: a, to: undefined, at: timestamp(5), count: 6 }],
    state: 's',
    lineage: 'l',
    idempotencyKey: 'k',
    timeoutMs: 7,
  })
  expect([protocolVersion, ...[packKeys([a, b]), scan, write].map(bytes => hexEncode(bytes))]).toEqual([
    16,
    '0201aa01bb',
    '056c6f63616c000000000000f03f00000000000000400000000000000840410001730101aa0101bb0101bb010101aa01017401aa',
    '0101aa04010101aa000506020101aa01bb0001bb0101aa020501050201017301016c01016b07',
  ])
})
