import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { viewOf } from '../../../../src/base/bytes.ts'
import { DistinctValues } from '../../../../src/base/distinct-values.ts'

test('counts as a set does, whatever is skipped or lies beside the strings', async () => {
  const strings = fc.array(fc.array(fc.constantFrom(0, 0, 0, 255), { maxLength: 13 }), { maxLength: 200, size: 'max' })
  await fc.assert(
    fc.property(strings, fc.nat(3), (all, skipped) => {
      const values = new DistinctValues(skipped)
      for (const [i, bytes] of all.entries()) values.add(viewOf(Uint8Array.of(i, ...bytes, i)), 1, 1 + bytes.length)
      expect(values.finish()).toBe(new Set(all.map(bytes => bytes.slice(skipped).join())).size)
    }),
  )
})

test('tells so many strings apart that some have the same hash', () => {
  const values = new DistinctValues()
  const source = viewOf(new Uint8Array(9))
  for (let i = 0; i < 300_000; i++) {
    source.setFloat64(1, Math.sqrt(i % 200_000))
    values.add(source, 0, 9)
  }
  expect(values.finish()).toBe(200_000)
})
