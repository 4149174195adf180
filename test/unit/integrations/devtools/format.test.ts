import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { editableOf, isPlainText, parseEdited } from '../../../../integrations/devtools/editable.ts'
import {
  editableKey,
  formatKey,
  formatValue,
  parseFilter,
  parseKey,
  rangeBeginningWith,
} from '../../../../integrations/devtools/format.ts'

describe('keys as people type them', () => {
  test('plain text is a tuple of one, JSON arrays are tuples', () => {
    expect(parseKey(' lamp ')).toEqual({ ok: true, value: ['lamp'] })
    expect(parseKey('["stock", 7, true]')).toEqual({ ok: true, value: ['stock', 7, true] })
    expect(parseKey('42')).toEqual({ ok: true, value: ['42'] })
  })

  test.each(['', '  ', '[', '[]', '[null]', '[["a"]]', '[{"a":1}]'])('%j is refused with a reason', text => {
    const key = parseKey(text)
    expect(key.ok).toBe(false)
    expect(!key.ok && key.message.length).toBeGreaterThan(10)
  })

  test('keys that the table offers for editing are read back unchanged', async () => {
    const part = fc.oneof(fc.string(), fc.constant('a\nb'), fc.integer(), fc.boolean(), fc.bigInt(), fc.uint8Array())
    await fc.assert(
      fc.property(fc.array(part, { minLength: 1, maxLength: 4 }), key => {
        expect(parseKey(editableKey(key))).toEqual({ ok: true, value: key })
      }),
    )
  })

  test('a filter matches the last part as a prefix', () => {
    expect(parseFilter('')).toEqual({ ok: true, value: undefined })
    expect(parseFilter('["city", "par"]')).toEqual({
      ok: true,
      value: { start: ['city', 'par'], end: ['city', 'par\u{10FFFF}'] },
    })
    expect(rangeBeginningWith(['user', 17])).toEqual({ prefix: ['user', 17] })
    expect(parseFilter('[').ok).toBe(false)
  })
})

describe('values as people read them', () => {
  test('values that the table offers for editing are read back unchanged', async () => {
    const value = fc.oneof(
      fc.jsonValue({ maxDepth: 4 }),
      fc.string(),
      fc.array(fc.integer(), { minLength: 90, maxLength: 150 }),
      fc.anything({ withBigInt: true, withDate: true, withMap: true, withTypedArray: true, withSparseArray: true }),
    )
    await fc.assert(
      fc.property(value, given => {
        const { text, kept } = editableOf(given)
        expect(parseEdited(text, kept)).toStrictEqual(given)
      }),
      { numRuns: 300 },
    )
    expect(editableOf({ a: [1, 'x', null] }, 0).text).toBe('{"a":[1,"x",null]}')
    expect(['42', '"a"', '{oops', 'a b'].map(isPlainText)).toEqual([false, false, false, true])
  })

  test('files and large parts are left out of the text, and come back where it names them', () => {
    const photo = new File(['abc'], 'a "cat".png', { type: 'image/png' })
    const large = [new Uint8Array(5_000), 'x'.repeat(200_000), new Array(3_000).fill(1)]
    const { text, kept } = editableOf({ photo, large, lookalike: new Map([[1, { $kept: '1: mine' }]]) })
    expect(text.length).toBeLessThan(500)
    const edited = parseEdited(text.replace('"photo"', '"renamed"'), kept) as Record<string, unknown>
    expect(edited.renamed).toBe(photo)
    expect(edited).toEqual({ renamed: photo, large, lookalike: new Map([[1, { $kept: '1: mine' }]]) })
    expect(() => parseEdited(text.replace('image/png', 'image/gif'), kept)).toThrow('has no part')
    expect(Object.keys(parseEdited('{"__proto__": {"a": 1}}') as object)).toEqual(['__proto__'])
  })

  test('every storable value has a readable form of limited length', () => {
    const cases: [unknown, string][] = [
      [undefined, 'undefined'],
      [-0, '-0'],
      [12n, '12n'],
      [new Uint8Array([1, 255]), '0x01ff'],
      [new Date(0), 'Date(1970-01-01T00:00:00.000Z)'],
      [new Date(Number.NaN), 'Date(invalid)'],
      [new Map([['a', 1]]), 'Map {"a" → 1}'],
      [new Set([1, 'x']), 'Set {1, "x"}'],
      [{ a: [1, null] }, '{"a": [1, null]}'],
    ]
    for (const [value, text] of cases) expect(formatValue(value)).toBe(text)
    expect(formatValue('x'.repeat(1e6)).length).toBeLessThanOrEqual(160)
    expect(formatValue(new Array(1e5).fill(7), 80)).toHaveLength(80)
    expect(formatKey('lamp')).toBe('["lamp"]')
  })
})
