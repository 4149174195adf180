import { inspect } from 'node:util'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isHarmonyError } from '../../src/base/errors.ts'
import { decodeFields, decodeValue, fieldNames } from '../../src/kv/encoding/value-decode.ts'
import { encodeValue } from '../../src/kv/encoding/value-encode.ts'

const typedArrays = fc.oneof(
  fc.uint8Array(),
  fc.int8Array(),
  fc.uint8ClampedArray(),
  fc.int16Array(),
  fc.uint16Array(),
  fc.int32Array(),
  fc.uint32Array(),
  fc.float32Array(),
  fc.float64Array(),
  fc.bigInt64Array(),
  fc.bigUint64Array(),
)

const units = fc
  .array(fc.constantFrom(0, 0x61, 0x80, 0x800, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xffff), { maxLength: 6 })
  .map(codes => String.fromCharCode(...codes))

const leaf = fc.oneof(
  fc.constantFrom(
    null,
    undefined,
    true,
    false,
    Number.NaN,
    -0,
    Infinity,
    Number.MAX_SAFE_INTEGER,
    -Number.MAX_SAFE_INTEGER,
  ),
  fc.double(),
  fc.integer(),
  fc.maxSafeInteger(),
  fc.bigInt(),
  fc.string(),
  units,
  fc.date({ noInvalidDate: false }),
  typedArrays,
  fc.uint8Array().map(bytes => bytes.slice().buffer),
  fc.uint8Array().map(bytes => new DataView(bytes.slice().buffer)),
)

const names = fc.oneof(
  fc.string({ maxLength: 4 }),
  units,
  fc.constantFrom('__proto__', 'constructor', 'toString', '0', '10'),
)

const fromPairs = (pairs: readonly (readonly [string, unknown])[]) => {
  const object: Record<string, unknown> = {}
  for (const [name, value] of pairs) {
    Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true })
  }
  return object
}

const anyValue = fc.letrec(tie => ({
  value: fc.oneof(
    { depthSize: 'small' },
    { arbitrary: leaf, weight: 4 },
    tie('array'),
    tie('holey'),
    tie('object'),
    tie('map'),
    tie('set'),
  ),
  array: fc.array(tie('value'), { maxLength: 5 }),
  holey: fc.array(fc.option(tie('value')), { maxLength: 5 }).map(items => {
    const array: unknown[] = []
    items.forEach((item, i) => {
      if (item === null) array.length = i + 1
      else array[i] = item
    })
    return array
  }),
  object: fc.array(fc.tuple(names, tie('value')), { maxLength: 5 }).map(fromPairs),
  map: fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 4 }).map(pairs => new Map(pairs)),
  set: fc.array(tie('value'), { maxLength: 4 }).map(items => new Set(items)),
})).value

/**
 * Compares values down to -0, holes, prototypes and the order of names and entries. (Node's own
 * comparison treats no two invalid dates as equal.)
 */
function same(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || a === null || typeof b !== 'object' || b === null) return Object.is(a, b)
  if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false
  if (a instanceof Date) return Object.is(a.getTime(), (b as Date).getTime())
  if (a instanceof Map) return same([...a].flat(), [...(b as Map<unknown, unknown>)].flat())
  if (a instanceof Set) return same([...a], [...(b as Set<unknown>)])
  if (a instanceof ArrayBuffer) return Buffer.from(a).equals(Buffer.from(b as ArrayBuffer))
  if (ArrayBuffer.isView(a)) return same(a.buffer, (b as ArrayBufferView).buffer)
  const left = Object.keys(a)
  const right = Object.keys(b)
  if (Array.isArray(a) && a.length !== (b as unknown[]).length) return false
  return (
    left.length === right.length &&
    left.every((name, i) => {
      const [x, y] = [Object.getOwnPropertyDescriptor(a, name)!, Object.getOwnPropertyDescriptor(b, name)]
      return name === right[i] && y !== undefined && same(x.value, y.value) && x.writable === y.writable
    })
  )
}

const expectSame = (actual: unknown, expected: unknown) => {
  if (!same(actual, expected)) expect.fail(`${inspect(actual, { depth: 9 })} is not ${inspect(expected, { depth: 9 })}`)
}

describe('values as bytes', () => {
  test('survive the round trip', async () => {
    await fc.assert(
      fc.property(anyValue, value => {
        const wrapped = [value]
        expectSame(decodeValue(encodeValue(wrapped)), { ok: true, value: wrapped })
      }),
      { numRuns: 3000 },
    )
  })
})

describe('some fields of an object', () => {
  const fields = fc.array(fc.tuple(names, anyValue, fc.boolean()), { maxLength: 6 }).map(all => ({
    bytes: encodeValue(fromPairs(all.map(([name, value]) => [name, value]))),
    wanted: all.filter(([, , isWanted]) => isWanted).map(([name]) => name),
  }))

  const check = (bytes: Uint8Array, wanted: readonly string[]) => {
    const among = (byte: number) =>
      decodeFields(Uint8Array.of(byte, ...bytes, byte), 1, bytes.length + 1, fieldNames(wanted))
    // Encoded, because byte arrays are views of the input.
    const found = encodeValue([among(0)])
    expect(encodeValue([among(0xff)])).toEqual(found)
    const whole = decodeValue(bytes)
    if (!whole.ok) return
    const isPlain = bytes[0] === 1 && Object.getPrototypeOf(whole.value ?? 0) === Object.prototype
    const pairs = Object.entries(whole.value ?? {}).filter(([name]) => wanted.includes(name))
    expect(found).toEqual(encodeValue([isPlain ? fromPairs(pairs) : undefined]))
  }

  test('equal those of the whole object', async () => {
    await fc.assert(
      fc.property(fields, fc.array(names, { maxLength: 1 }), ({ bytes, wanted }, more) =>
        check(bytes, [...wanted, ...more]),
      ),
      { numRuns: 2000 },
    )
  })

  test('are read from damaged bytes without an exception, and within their range', async () => {
    await fc.assert(
      fc.property(fields, fc.nat(), fc.nat({ max: 255 }), ({ bytes, wanted }, at, byte) => {
        check(bytes.with(at % bytes.length, byte), wanted)
        check(bytes.slice(0, at % bytes.length), wanted)
      }),
      { numRuns: 2000 },
    )
  })
})

describe('the value decoder accepts or refuses any bytes', () => {
  const check = (bytes: Uint8Array) => {
    const result = decodeValue(bytes)
    if (!result.ok) {
      expect(isHarmonyError(result.error)).toBe(true)
      expect(['CORRUPT', 'VERSION_MISMATCH']).toContain(result.error.code)
    } else if (result.value !== undefined) {
      // An accepted value can be encoded like any other.
      expectSame(decodeValue(encodeValue(result.value)), result)
    }
  }

  test('for arbitrary bytes after the version', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), bytes => check(Uint8Array.of(1, ...bytes))),
      { numRuns: 3000 },
    )
    await fc.assert(fc.property(fc.uint8Array({ maxLength: 12 }), check))
  })

  test('for bytes that look like tags and small counts', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat({ max: 0x16 }), { maxLength: 24 }), bytes => check(Uint8Array.of(1, ...bytes))),
      { numRuns: 5000 },
    )
  })

  test('for encodings that are flipped, overwritten or truncated', async () => {
    await fc.assert(
      fc.property(anyValue, fc.nat(), fc.nat({ max: 255 }), fc.nat(), (value, at, byte, cut) => {
        const bytes = encodeValue([value])
        const flipped = bytes.slice()
        flipped[at % bytes.length]! ^= 1 << (at % 8)
        check(flipped)
        const replaced = bytes.slice()
        replaced[at % bytes.length] = byte
        check(replaced)
        const short = bytes.slice(0, cut % bytes.length)
        expect(decodeValue(short).ok).toBe(false)
      }),
      { numRuns: 3000 },
    )
  })

  test('pitfall 42: no decoded value changes a prototype', async () => {
    await fc.assert(
      fc.property(anyValue, value => {
        const before = Object.getOwnPropertyNames(Object.prototype).length
        decodeValue(encodeValue({ a: value }))
        expect(Object.getOwnPropertyNames(Object.prototype)).toHaveLength(before)
      }),
      { numRuns: 200 },
    )
  })
})
