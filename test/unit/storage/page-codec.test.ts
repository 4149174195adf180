import { readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { SnappyDecompressor } from 'snappyjs/snappy_decompressor.js'
import { describe, expect, it } from 'vitest'
import { nodeWebAssembly } from '../../../platform/node/host.ts'
import { programFile } from '../../../scripts/assemble.mjs'
import { equalBytes } from '../../../src/base/bytes.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { compressedBytesMax } from '../../../src/engine/storage/page-file/compression.ts'
import { createPageCodec, type PageCodec } from '../../../src/engine/storage/page-file/page-codec.ts'

const script = createPageCodec(undefined)
const wasm = createPageCodec(nodeWebAssembly)
const codecs = { script, wasm }

/** Runs, repetitions at any distance, and noise, in any mixture. */
function contentOf(random: SeededRandom, length: number): Uint8Array {
  const bytes = new Uint8Array(length)
  const noise = 1 + random.below(256)
  const nearest = 1 + random.below(40)
  for (let at = 0; at < length;) {
    const to = Math.min(length, at + 1 + random.below(random.chance(0.1) ? 3000 : 90))
    const distance = random.chance(0.5) ? nearest : 1 + random.below(Math.max(1, at))
    const repeats = at >= distance && random.chance(0.7)
    for (; at < to; at++) bytes[at] = repeats ? bytes[at - distance]! : random.below(noise)
  }
  return bytes
}

function compressed(codec: PageCodec, content: Uint8Array): Uint8Array {
  const into = new Uint8Array(compressedBytesMax(content.length) + 9)
  const length = codec.compress(content, into, 7)
  expect(into.subarray(0, 7)).toEqual(new Uint8Array(7))
  return into.slice(7, 7 + length)
}

/** Undefined if the codec refuses the bytes. Fails if it writes outside of its range. */
function decompressed(codec: PageCodec, bytes: Uint8Array, length: number): Uint8Array | undefined {
  const guarded = new Uint8Array(length + 64).fill(0xaa)
  const out = guarded.subarray(32, 32 + length)
  const isValid = codec.decompress(bytes, 0, bytes.length, out)
  for (let i = 0; i < 32; i++) if (guarded[i] !== 0xaa || guarded.at(-1 - i) !== 0xaa) throw new Error('an overrun')
  return isValid ? out : undefined
}

const lengths = fc.oneof(fc.nat(100), fc.nat(9000), fc.constantFrom(8192, 65_536, 65_537))

describe('page codec', () => {
  it('its program is what its source says', async () => {
    const path = new URL('../../../src/engine/storage/page-file/page-codec-program.ts', import.meta.url)
    expect(readFileSync(path, 'utf8')).toBe(await programFile())
  })

  it('is JavaScript where programs are forbidden', () => {
    const Module = class {
      constructor() {
        throw new Error('refused by the policy')
      }
    }
    const codec = createPageCodec({ Module, Instance: nodeWebAssembly!.Instance })
    const content = new Uint8Array(3000).fill(7)
    expect(compressed(codec, content)).toEqual(compressed(script, content))
  })

  it('each codec, and earlier versions, read what the other one writes', async () => {
    await fc.assert(
      fc.property(fc.nat(), lengths, (seed, length) => {
        const content = contentOf(seededRandom(seed), length)
        for (const writer of [script, wasm]) {
          const stored = compressed(writer, content)
          expect(stored.length).toBeLessThanOrEqual(compressedBytesMax(length))
          const checksum = script.checksum(stored, seed, 1, stored.length)
          expect(wasm.checksum(stored, seed, 1, stored.length)).toBe(checksum)
          expect(crc32c(stored, seed, 1)).toBe(checksum)
          for (const reader of [script, wasm]) {
            expect(equalBytes(decompressed(reader, stored, length)!, content)).toBe(true)
            if (length > 0) expect(decompressed(reader, stored, length - 1)).toBeUndefined()
            expect(decompressed(reader, stored, length + 1)).toBeUndefined()
            expect(decompressed(reader, stored.subarray(0, -1), length)).toBeUndefined()
          }
          const decompressor = new SnappyDecompressor(stored)
          const earlier = new Uint8Array(decompressor.readUncompressedLength())
          expect(decompressor.uncompressToBuffer(earlier)).toBe(true)
          expect(equalBytes(earlier, content)).toBe(true)
        }
      }),
      { numRuns: 100 },
    )
  })

  it('checksums agree at every length around the division, and up to the longest extent', () => {
    const random = seededRandom('checksums')
    const bytes = new Uint8Array(200_000)
    random.fill(bytes)
    const { extent } = wasm
    extent.set(bytes.subarray(0, extent.length))
    // A short input follows a long one, whose quotient is still in memory.
    for (let to = 1000; to < 1100; to++) {
      for (const end of [to, extent.length - 1099 + to]) {
        const [previous, from] = [random.below(2 ** 32), random.below(20)]
        expect(wasm.checksum(extent, previous, from, end)).toBe(script.checksum(bytes, previous, from, end))
      }
    }
    expect(wasm.checksum(bytes, 0, 0, bytes.length)).toBe(script.checksum(bytes, 0, 0, bytes.length))
  })

  it('repeats short patterns, with and without zeros, and refuses a repetition that is cut', () => {
    for (let distance = 1; distance <= 17; distance++) {
      for (let one = -1; one < distance; one++) {
        const pattern = Array.from({ length: distance }, (_, i) => (i === one ? 1 : 0))
        const copy = [0xfe, distance, 0]
        const length = distance + 192
        const stored = Uint8Array.of(length | 128, 1, (distance - 1) << 2, ...pattern, ...copy, ...copy, ...copy)
        const expected = Uint8Array.from({ length }, (_, i) => pattern[i % distance]!)
        expect(decompressed(wasm, stored, length)).toEqual(expected)
        for (const cut of [1, 2, 3]) expect(decompressed(wasm, stored.subarray(0, -cut), length)).toBeUndefined()
      }
    }
  })

  it('changed bytes: both refuse them, or both read the same', async () => {
    let accepted = 0
    await fc.assert(
      fc.property(fc.nat(), fc.nat(3000), fc.boolean(), (seed, length, byScript) => {
        const random = seededRandom(seed)
        const stored = compressed(byScript ? script : wasm, contentOf(random, length))
        for (let i = random.below(4); i >= 0; i--) stored[random.below(stored.length)] = random.below(256)
        const read = decompressed(script, stored, length)
        const same = decompressed(wasm, stored, length)
        expect(same === undefined).toBe(read === undefined)
        if (read !== undefined) expect(equalBytes(read, same!)).toBe(true)
        if (read !== undefined) accepted++
      }),
      { numRuns: 1000 },
    )
    expect(accepted).toBeGreaterThan(100)
  })

  it.each(Object.entries(codecs))('%s: any bytes give exactly the requested length, or false', async (_, codec) => {
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 400 }), bytes => void decompressed(codec, bytes, 300)))
    for (const tag of [62 << 2, 63 << 2]) {
      // A literal whose length looks negative.
      expect(decompressed(codec, new Uint8Array([64, tag, 0xfa, 0xff, 0xff, 0xff, 0, 0, 0, 0]), 64)).toBeUndefined()
    }
  })
})
