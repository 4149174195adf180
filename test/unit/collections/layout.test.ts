/** All builds have to compute the same index entries. These are compared with their definition. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { assertEntriesFit, encodePart, entryKeys, isMissing } from '../../../src/app/collections/format/layout.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { keyBytesMax } from '../../../src/kv/options/limits.ts'

const number = 0x1234
const id = encodePart(7, 'id')
const prefix = Uint8Array.of(0x60, 0x12, 0x34)
const missing = encodePart(undefined, 'column')

/** Undefined if the index cannot hold these values. */
function defined(values: readonly unknown[], unique: boolean): Uint8Array[] | undefined {
  let rows: Uint8Array[][] = [[]]
  try {
    for (const value of values) {
      const parts = (Array.isArray(value) ? value : [value]).map(one => encodePart(one, 'column'))
      rows = rows.flatMap(row => parts.map(part => [...row, part]))
    }
  } catch {
    return undefined
  }
  const keys = rows.map(row => concatBytes(prefix, ...row, ...(unique && !row.some(isMissing) ? [] : [id])))
  return keys.some(key => key.length > keyBytesMax) ? undefined : keys
}

const scalar = fc.oneof(
  fc.constantFrom(undefined, null, true, 1, 1, 'a', {}, Number.NaN, new Date(5), new Date(Number.NaN)),
  fc.double(),
  fc.bigInt(),
  fc.string({ unit: 'binary' }),
  fc.uint8Array({ max: 3 }),
  fc.integer({ min: keyBytesMax - 30, max: keyBytesMax }).map(length => 'x'.repeat(length)),
)
const column = fc.oneof(scalar, scalar, fc.sparseArray(scalar, { maxLength: 3 }))

it('entries are the prefix, the columns and the id, or have all columns missing', async () => {
  await fc.assert(
    fc.property(fc.array(column, { minLength: 1, maxLength: 3 }), fc.boolean(), (values, unique) => {
      const index = { number, unique, on: values.map((_, i) => `${i}`) }
      const document = Object.fromEntries(values.entries())
      const keys = defined(values, unique)
      const wanted = keys ?? [concatBytes(prefix, ...values.map(() => missing), id)]
      expect(entryKeys(index, document, id).map(keyText)).toEqual([...new Set(wanted.map(keyText))])
      if (keys === undefined) expect(() => assertEntriesFit(index, document, id)).toThrow()
      else assertEntriesFit(index, document, id)
    }),
    { numRuns: 2000 },
  )
})
