/** The arithmetic and the encoding of additions. */

import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { HarmonyError, unwrap } from '../../../../src/base/errors.ts'
import { timestamp } from '../../../../src/base/ids.ts'
import { type Addition, decodeInteger, encodeInteger } from '../../../../src/engine/raft-group/additions/addition.ts'
import { plainWrite } from '../../../../src/engine/raft-group/additions/plain.ts'
import {
  decodeBody,
  decodeCommand,
  encodeBody,
  stampBody,
} from '../../../../src/engine/raft-group/state-machine/command.ts'
import { decodeRequest, encodeRequest, type GuestRequest } from '../../../../src/hosting/sync/protocol/requests.ts'
import { refusedAddition } from '../../../../src/hosting/sync/rules/additions.ts'
import { encodeKey } from '../../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../../src/kv/encoding/value-encode.ts'

const key = Uint8Array.of(0x30, 1)
const write = { serial: 1, idempotencyKey: undefined, checks: [], ranges: [], ops: [] }

test('ADD1: an integer has the bytes of any other value, and nothing else is one', async () => {
  const same = (value: number | bigint): void => {
    expect(encodeInteger(value)).toEqual(encodeValue(value))
    expect(decodeInteger(encodeValue(value))).toBe(value)
  }
  await fc.assert(fc.property(fc.oneof(fc.maxSafeInteger(), fc.bigInt()), same))
  for (const value of [0, -1, 0n, -1n, 255n, -257n, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]) same(value)
  expect(decodeInteger(encodeValue(-0))).toBe(0)
  for (const other of [0.5, 2 ** 53, Number.NaN, '1', null, [1], new Date(1)])
    expect(decodeInteger(encodeValue(other))).toBeUndefined()
})

test('an addition reaches the leader, and is no valid log entry', () => {
  const additions = [{ key, delta: -3n, min: 0, max: undefined, total: 'the total' }]
  const command = { type: 'writes', session: '0'.repeat(32), floor: 1, writes: [{ ...write, additions }] } as const
  const body = encodeBody(command)
  expect(unwrap(decodeBody(body))).toEqual(command)
  for (let length = 0; length < body.length; length++) expect(decodeBody(body.subarray(0, length)).ok).toBe(false)
  expect(decodeCommand(stampBody({ at: timestamp(1), wallMs: 0 }, body)).ok).toBe(false)
})

test('the bounds of a total apply to its net change, and a total of 0 has no key', () => {
  const opsAfter = (...deltas: number[]) => {
    const additions = deltas.map(delta => ({ key, delta, max: 2, total: 'the total' }))
    return plainWrite({ ...write, additions }, () => ({ at: timestamp(1), number: 2 })).ops
  }
  expect(opsAfter(1, -1)).toEqual([{ type: 'put', key, value: encodeValue(2) }])
  expect(opsAfter(1, -3)).toEqual([{ type: 'delete', key }])
  expect(opsAfter(2, -1)).toEqual([])
})

test('a host takes additions to the keys of users only, and tells a guest of a bound', () => {
  const request = (addition: Addition): GuestRequest => ({
    ...write,
    type: 'write',
    number: 1,
    startVersion: 0,
    additions: [addition],
  })
  const own = { key: encodeKey('n'), delta: 1 }
  expect(decodeRequest(encodeRequest(request(own)))).toEqual(request(own))
  const document = Uint8Array.of(0x60, 0, 0x10, 1)
  for (const other of [{ key: document }, { total: 'a total' }, { delta: 1n << 9000n }])
    expect(decodeRequest(encodeRequest(request({ ...own, ...other })))).toBeUndefined()
  expect(refusedAddition(new HarmonyError('BOUND', 'full'))?.error.code).toBe('BOUND')
})
