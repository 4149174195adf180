import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { base64Decode, base64Encode, base64UrlDecode, base64UrlEncode } from '../../../../src/base/base64.ts'
import { compareBytes, concatBytes, copyBytes, equalBytes, firstNonZero } from '../../../../src/base/bytes.ts'
import { hexDecode, hexEncode, id128Text } from '../../../../src/base/hex.ts'

describe('bytes', () => {
  it('compare and equal agree with Buffer', async () => {
    const short = fc.uint8Array({ maxLength: 4, max: 3 })
    await fc.assert(
      fc.property(short, short, (a, b) => {
        expect(Math.sign(compareBytes(a, b))).toBe(Buffer.compare(a, b))
        expect(equalBytes(a, b)).toBe(Buffer.compare(a, b) === 0)
      }),
    )
  })

  it('concat and copy; a copy of a Buffer is not a view', () => {
    expect(concatBytes(Uint8Array.of(1), new Uint8Array(0), Uint8Array.of(2, 3))).toEqual(Uint8Array.of(1, 2, 3))
    const original = Buffer.from([1, 2])
    const copy = copyBytes(original)
    original[0] = 9
    expect(copy).toEqual(Uint8Array.of(1, 2))
  })

  it('a copy of a part has its own buffer and is no Buffer, whatever its length', () => {
    const whole = Buffer.from(Array.from({ length: 10_000 }, (_, i) => i))
    for (const source of [whole, new Uint8Array(whole)]) {
      for (const to of [3, 100, 8194, 8195, 10_000]) {
        const copy = copyBytes(source, 3, to)
        expect([copy.constructor, copy.buffer.byteLength]).toEqual([Uint8Array, to - 3])
        expect(Buffer.compare(copy, whole.subarray(3, to))).toBe(0)
      }
    }
  })

  it('hex and base64 agree with Buffer, round trip, and refuse every other text', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), bytes => {
        expect(hexEncode(bytes)).toBe(Buffer.from(bytes).toString('hex'))
        expect(base64UrlEncode(bytes)).toBe(Buffer.from(bytes).toString('base64url'))
        expect(base64Encode(bytes)).toBe(Buffer.from(bytes).toString('base64'))
        expect(base64Decode(base64Encode(bytes))).toEqual(bytes)
        expect(hexDecode(hexEncode(bytes))).toEqual(bytes)
        expect(base64UrlDecode(base64UrlEncode(bytes))).toEqual(bytes)
      }),
    )
    const anyText = fc.oneof(
      fc.string({ maxLength: 9 }),
      fc.string({ unit: fc.constantFrom(...'AQgwZ_-09af=+/é'), maxLength: 9 }),
    )
    await fc.assert(
      fc.property(anyText, given => {
        const fromHex = hexDecode(given)
        if (fromHex !== undefined) expect(hexEncode(fromHex)).toBe(given)
        const fromBase64 = base64UrlDecode(given)
        if (fromBase64 !== undefined) expect(base64UrlEncode(fromBase64)).toBe(given)
      }),
      { numRuns: 1000 },
    )
    for (const given of ['A', 'AB', 'AAB', 'AA==', 'A+/A', 'AAAAA'])
      expect(base64UrlDecode(given), given).toBeUndefined()
    for (const given of ['AA', 'AB==', 'AA=', 'A-_A', 'AA ==']) expect(base64Decode(given), given).toBeUndefined()
    for (const given of ['a', 'AA', '0g', ' 0', '0x00']) expect(hexDecode(given), given).toBeUndefined()
  })
})

describe('firstNonZero', () => {
  it('finds the same byte as a loop, at any alignment', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 9), { maxLength: 60 }),
        fc.nat(7),
        fc.nat(60),
        (list, shift, start) => {
          const bytes = new Uint8Array(new ArrayBuffer(shift + list.length), shift)
          bytes.set(list)
          const from = Math.min(start, list.length)
          const found = list.findIndex((byte, i) => i >= from && byte !== 0)
          expect(firstNonZero(bytes, from, bytes.length)).toBe(found < 0 ? bytes.length : found)
        },
      ),
      { numRuns: 2000 },
    )
  })
})

it('reads ids with the same first byte in turn', () => {
  const ids = ['00'.repeat(16), `00${'17'.repeat(15)}`, `00${'17'.repeat(14)}18`, 'ff'.repeat(16)]
  for (const each of [...ids, ...ids.toReversed(), ...ids]) {
    const bytes = hexDecode(`aa${each}bb`) as Uint8Array
    expect(id128Text(bytes, 1)).toBe(each)
  }
})
