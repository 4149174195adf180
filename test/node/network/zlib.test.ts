/**
 * Node's zlib beside the JavaScript codec, which browsers and all earlier releases use: each reads
 * what the other writes, and both give the same answer to damaged input.
 */
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { nodeZlib } from '../../../platform/node/zlib.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { compress, expand } from '../../../src/base/compression/deflate.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'

/** Stretches of zeros, of few different bytes and of noise give all three kinds of blocks. */
const contentOf = (stretchMax: number) =>
  fc
    .array(fc.tuple(fc.nat(3), fc.constantFrom(0, 3, 63, 255), fc.nat(stretchMax)), { maxLength: 8 })
    .map(all => all.map(([seed, mask, length]) => randomBytes(seededRandom(seed), length).map(byte => byte & mask)))
    .map(stretches => concatBytes(...stretches))

const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0
const framed = (length: number, block: Uint8Array): Uint8Array => new ByteWriter().varint(length).bytes(block).finish()

it('each codec reads what the other has written', async () => {
  await fc.assert(
    fc.property(contentOf(120_000), bytes => {
      expect(isSame(expand(compress(bytes, nodeZlib), bytes.length), bytes)).toBe(true)
      expect(isSame(expand(compress(bytes), bytes.length, nodeZlib), bytes)).toBe(true)
    }),
    { numRuns: 40 },
  )
})

it('zlib does the work where it is given', () => {
  const zlib = { deflate: vi.fn(nodeZlib.deflate), inflate: vi.fn(nodeZlib.inflate) }
  const bytes = new Uint8Array(5000)
  expect(expand(compress(bytes, zlib), bytes.length, zlib)).toEqual(bytes)
  expect(zlib.deflate).toHaveBeenCalledOnce()
  expect(zlib.inflate).toHaveReturnedWith(Buffer.from(bytes))
})

it('both accept and refuse the same blocks', async () => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.nat(7)), { maxLength: 2 })
  const offset = fc.constantFrom(0, 0, 0, -1, 1, 5000)
  await fc.assert(
    fc.property(contentOf(5000), fc.nat(9), changes, offset, offset, (bytes, level, flips, longer, stated) => {
      const whole = nodeZlib.deflate(bytes, level)
      const block = new Uint8Array(whole.length + longer)
      block.set(whole.subarray(0, block.length))
      for (const [at, bit] of flips) block[at % Math.min(block.length, at % 2 ? 40 : 1e9)]! ^= 1 << bit
      const input = framed(Math.max(0, bytes.length + stated), block)
      expect(isSame(expand(input, 2 ** 20, nodeZlib), expand(input, 2 ** 20))).toBe(true)
    }),
    { numRuns: 1000 },
  )
})

it('a block that only the JavaScript decoder accepts is accepted in Node, too', () => {
  const bytes = new Uint8Array(5000).fill(7)
  // It begins with an empty stored block, whose length lacks its complement.
  const block = concatBytes(new Uint8Array(5), nodeZlib.deflate(bytes, 4))
  expect(nodeZlib.inflate(block, bytes.length)).toBeUndefined()
  expect(expand(framed(bytes.length, block), bytes.length, nodeZlib)).toEqual(bytes)
})

it('a block that inflates past its stated length is refused', () => {
  const block = nodeZlib.deflate(new Uint8Array(20_000_000), 1)
  expect(nodeZlib.inflate(block, 200_000)).toBeUndefined()
  expect(expand(framed(200_000, block), 2 ** 20, nodeZlib)).toBeUndefined()
})
