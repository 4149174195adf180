/** The codecs of the network: round trips, sizes, and input that is damaged or too large. */
import * as fc from 'fast-check'
import { deflateSync } from 'fflate'
import { describe, expect, it } from 'vitest'
import { ByteWriter } from '../../../../src/base/byte-codec.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { compress, expand } from '../../../../src/base/compression/deflate.ts'
import { applyDelta, encodeDelta } from '../../../../src/base/compression/delta.ts'
import { partBytesMax, partsOf } from '../../../../src/base/compression/parts.ts'
import { RowDecoder, RowEncoder } from '../../../../src/base/compression/rows.ts'
import { randomBytes, seededRandom } from '../../../../src/base/random.ts'
import { encodeText } from '../../../../src/base/text.ts'

const noise = (seed: number, length: number): Uint8Array => randomBytes(seededRandom(seed), length)
/** Few different pieces, so that they repeat within one value and between two. */
const content = fc
  .array(fc.tuple(fc.nat(4), fc.nat(700)), { maxLength: 12 })
  .map(all => concatBytes(...all.map(([seed, length]) => (seed === 0 ? new Uint8Array(length) : noise(seed, length)))))
const damage = fc.tuple(fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }), fc.option(fc.nat(), { freq: 2 }))

function damaged(bytes: Uint8Array, [changes, end]: [[number, number][], number | null]): Uint8Array {
  const copy = bytes.slice()
  for (const [at, byte] of changes) copy[at % Math.min(copy.length, at % 2 ? 40 : 1e9)] = byte
  return end === null ? copy : copy.subarray(0, end % copy.length)
}

describe('compression', () => {
  it('returns the same bytes, and never more than its limit', async () => {
    await fc.assert(
      fc.property(content, damage, (bytes, how) => {
        const compressed = compress(bytes)
        expect(expand(compressed, bytes.length)).toEqual(bytes)
        expect(expand(compressed, bytes.length - 1)).toBeUndefined()
        expect(expand(damaged(compressed, how), 10_000)?.length ?? 0).toBeLessThanOrEqual(10_000)
      }),
    )
  })

  it('shrinks text beside a photo', () => {
    const bytes = concatBytes(noise(1, 600_000), encodeText('a seat is sold once '.repeat(50_000)))
    expect(compress(bytes).length).toBeLessThan(620_000)
    expect(expand(compress(bytes), bytes.length)).toEqual(bytes)
  })

  it('refuses a block that inflates past its stated length', () => {
    const block = deflateSync(new Uint8Array(20_000_000))
    expect(expand(new ByteWriter().varint(200_000).bytes(block).finish(), 2 ** 20)).toBeUndefined()
  })
})

describe('a delta', () => {
  it('gives its target or nothing, whatever the base and the damage', async () => {
    await fc.assert(
      fc.property(content, content, content, damage, (base, target, other, how) => {
        const delta = encodeDelta(base, target)
        expect(applyDelta(base, delta, target.length)).toEqual(target)
        expect(applyDelta(base, delta, target.length - 1)).toBeUndefined()
        expect(applyDelta(other, delta, 10_000) ?? target).toEqual(target)
        const result = applyDelta(base, damaged(delta, how), 10_000)
        if (base.length > 0) expect(result ?? target).toEqual(target)
      }),
      { numRuns: 1000 },
    )
  })

  it('takes a few bytes for a keystroke, and refuses a base that differs in one bit', () => {
    const base = noise(1, 400_000)
    const target = concatBytes(Uint8Array.of(9), base.subarray(1, 5000), Uint8Array.of(7), base.subarray(5000))
    const delta = encodeDelta(base, target)
    expect(delta.length).toBeLessThan(48)
    base[300_000]! ^= 1
    expect(applyDelta(base, delta, 2 ** 20)).toBeUndefined()
  })
})

it('cuts a photo into the same parts after it has shifted', () => {
  const photo = noise(1, 3_000_000)
  const parts = partsOf(photo)
  expect(concatBytes(...parts.map(({ bytes }) => bytes))).toEqual(photo)
  expect(Math.max(...parts.map(({ bytes }) => bytes.length))).toBeLessThanOrEqual(partBytesMax)
  const known = new Set(parts.map(({ digest }) => digest.join()))
  const shifted = partsOf(concatBytes(noise(2, 777), photo))
  expect(shifted.filter(({ digest }) => !known.has(digest.join())).length).toBeLessThan(3)
})

describe('the row codec', () => {
  const short = fc.uint8Array({ max: 2, maxLength: 5 })
  const rows = fc.array(fc.record({ key: short, value: fc.oneof(fc.constant(undefined), short, content) }))

  it('returns the same rows over several pages, and keeps its limits', async () => {
    await fc.assert(
      fc.property(fc.array(rows, { maxLength: 4 }), damage, (pages, how) => {
        const [encoder, decoder] = [new RowEncoder(), new RowDecoder()]
        for (const page of pages) {
          const bytes = encoder.encode(page)
          expect(decoder.decode(bytes, 2 ** 20, page.length)).toEqual(page)
          const found = new RowDecoder().decode(damaged(bytes, how), 500, 5) ?? []
          expect(found.length).toBeLessThanOrEqual(5)
          expect(found.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)).toBeLessThan(501)
        }
      }),
    )
  })

  it('stays in step when both sides forget their values', () => {
    const many = Array.from({ length: 140_000 }, (_, i) => ({ key: Uint8Array.of(1), value: encodeText(`${i >> 1}`) }))
    const found = new RowDecoder().decode(new RowEncoder().encode(many), 2 ** 24, many.length)!
    expect(found.map(({ value }) => value!.join()).join(' ')).toBe(many.map(({ value }) => value.join()).join(' '))
  })
})
