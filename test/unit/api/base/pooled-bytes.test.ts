import { expect, it } from 'vitest'
import { pooledBytes } from '../../../../src/base/pooled-bytes.ts'

it('returns zeros that overlap no other result, also across pools and for more than a pool', () => {
  const lengths = [0, 1, 40_000, ...Array.from({ length: 250 }, (_, i) => 3 * i)]
  const filled = lengths.map((length, i) => {
    const bytes = pooledBytes(length)
    expect([bytes.length, bytes.some(Boolean)]).toEqual([length, false])
    return bytes.fill(i + 1)
  })
  expect(filled.every((bytes, i) => bytes.every(byte => byte === i + 1))).toBe(true)
})
