/**
 * What the command line and its control endpoint are given may be anything: text, JSON of any
 * shape, frames of any bytes.
 */
import assert from 'node:assert'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeServeFile } from '../../platform/node/control/address-file.ts'
import { decodeFrame, encodeFrame } from '../../platform/node/control/port.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import {
  keyFromJson,
  keyToText,
  parseKey,
  parseValue,
  valueFromJson,
  valueToText,
} from '../../src/kv/database/text/tagged-json.ts'
import { parseRecord } from '../../tools/cli/import-records.ts'
import { type Line, linesOf } from '../../tools/cli/lines.ts'
import { casesOf } from '../support/seeds.ts'

const numRuns = casesOf(500, 20_000)
const deep = { numRuns }

const tags = [
  '$bigint',
  '$number',
  '$bytes',
  '$date',
  '$map',
  '$set',
  '$array',
  '$typed',
  '$object',
  '$hole',
  '$undefined',
  '$x',
]
const names = fc.oneof(fc.string(), fc.constantFrom(...tags, '__proto__', 'constructor', 'key', 'value'))
/** JSON that looks like ours often enough. */
const json = fc.letrec<{ any: unknown }>(tie => ({
  any: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.jsonValue(),
    fc.constantFrom('NaN', '-0', 'AA==', 'AAAA', 'Float32Array', '12', '1e5', true, null, 8.64e15),
    fc.array(tie('any'), { maxLength: 4 }),
    fc.array(fc.tuple(tie('any'), tie('any')), { maxLength: 3 }),
    fc.dictionary(names, tie('any'), { maxKeys: 3, noNullPrototype: true }),
  ),
})).any

const keyPart = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.double({ noNaN: true }),
  fc.bigInt(),
  fc.boolean(),
  fc.uint8Array({ maxLength: 9 }),
)
const value = fc.letrec<{ any: unknown }>(tie => ({
  any: fc.oneof(
    { depthSize: 'small' },
    fc.constantFrom(null, undefined, Number.NaN, -0, Infinity),
    fc.string({ unit: 'binary' }),
    fc.double(),
    fc.bigInt(),
    fc.boolean(),
    fc.date({ noInvalidDate: true }),
    fc.uint8Array({ maxLength: 9 }),
    fc.float32Array({ maxLength: 3 }),
    fc.bigUint64Array({ maxLength: 3 }),
    fc.uint8Array({ maxLength: 9 }).map(bytes => bytes.slice().buffer),
    fc.array(tie('any'), { maxLength: 4 }),
    fc.sparseArray(tie('any'), { maxLength: 5 }),
    fc.dictionary(names, tie('any'), { maxKeys: 3, noNullPrototype: true }),
    fc.array(fc.tuple(tie('any'), tie('any')), { maxLength: 3 }).map(pairs => new Map(pairs)),
    fc.array(tie('any'), { maxLength: 3 }).map(items => new Set(items)),
  ),
})).any

describe('keys and values as text', () => {
  it('pitfall 42: any text is a key, a value and a record, or an error that says so; never a throw', async () => {
    const texts = fc.oneof(
      fc.string(),
      json.map(one => JSON.stringify(one)),
      fc.string().map(text => `[${text}`),
    )
    await fc.assert(
      fc.property(texts, text => {
        for (const parse of [parseKey, parseValue, parseRecord]) {
          const result = parse(text)
          if (!result.ok) expect(result.error).toBeInstanceOf(HarmonyError)
        }
      }),
      deep,
    )
  })

  it('any JSON is decoded or refused, and pollutes no prototype', async () => {
    await fc.assert(
      fc.property(json, given => {
        keyFromJson(given)
        valueFromJson(given)
        expect(Object.keys(Object.prototype)).toEqual([])
      }),
      deep,
    )
    const result = valueFromJson(JSON.parse('{"__proto__":{"admin":true}}'))
    expect(result.ok && Object.hasOwn(result.value as object, '__proto__')).toBe(true)
    expect(({} as { admin?: boolean }).admin).toBeUndefined()
  })

  it('JSON of any depth ends', () => {
    const depth = 200_000
    for (const [open, close] of [
      ['[', ']'],
      ['{"a":', '}'],
      ['{"$set":[', ']}'],
    ] as const) {
      const result = parseValue(`${open.repeat(depth)}${open.startsWith('{"a') ? '1' : ''}${close.repeat(depth)}`)
      expect(result.ok).toBe(false)
    }
  })

  it('a value comes back from its text as it was', async () => {
    await fc.assert(
      fc.property(value, given => {
        const result = parseValue(valueToText(given))
        // Not `toStrictEqual`: it looks at a property named constructor.
        assert.deepStrictEqual(result, { ok: true, value: given })
      }),
      deep,
    )
  })

  it('an invalid date comes back as one', () => {
    const result = parseValue(valueToText(new Date(Number.NaN)))
    expect(result.ok && result.value).toEqual(new Date(Number.NaN))
  })

  it('a key comes back from its text as it was', async () => {
    await fc.assert(
      fc.property(fc.array(keyPart, { minLength: 1, maxLength: 4 }), key => {
        expect(parseKey(keyToText(key))).toStrictEqual({ ok: true, value: key })
      }),
      deep,
    )
  })
})

describe('lines of an import', () => {
  const collect = async (chunks: readonly Uint8Array[], lineBytesMax: number): Promise<Line[]> => {
    async function* stream() {
      yield* chunks
    }
    const lines: Line[] = []
    for await (const line of linesOf(stream(), lineBytesMax)) lines.push(line)
    return lines
  }

  it('are the same however the stream is cut', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.string({ maxLength: 12 }).map(line => line.replace(/[\r\n]/g, '.'))),
        fc.constantFrom('\n', '\r\n'),
        fc.integer({ min: 1, max: 9 }),
        async (texts, end, size) => {
          const bytes = new TextEncoder().encode(texts.map(text => text + end).join(''))
          const chunks: Uint8Array[] = []
          for (let at = 0; at < bytes.length; at += size) chunks.push(bytes.subarray(at, at + size))
          const lines = await collect(chunks, 1_000)
          expect(lines).toEqual(texts.map((text, i) => ({ number: i + 1, text })))
        },
      ),
      { numRuns: numRuns / 5 },
    )
  })

  it('too long: named, and the next ones are read', async () => {
    const bytes = Buffer.concat([Buffer.from('a\n'), Buffer.alloc(50, 120), Buffer.from('\nb')])
    for (const chunk of [1, 7, 100]) {
      const chunks = Array.from({ length: Math.ceil(bytes.length / chunk) }, (_, i) =>
        bytes.subarray(i * chunk, (i + 1) * chunk),
      )
      expect(await collect(chunks, 20)).toEqual([
        { number: 1, text: 'a' },
        { number: 2, problem: 'longer than 20 bytes' },
        { number: 3, text: 'b' },
      ])
    }
  })
})

describe('the control endpoint', () => {
  const call = fc.tuple(
    fc.nat(),
    fc.option(fc.uint8Array({ maxLength: 12 }), { nil: undefined }),
    fc.constantFrom('write', 'scan', 'close'),
    fc.array(value, { maxLength: 2 }),
  )
  const calls = fc.record({ harmonydb: fc.constant('calls'), calls: fc.array(call, { maxLength: 3 }) })

  it('pitfall 43: a frame that is cut, damaged or made up is a message or nothing; never a throw', async () => {
    await fc.assert(
      fc.property(calls, fc.nat(), fc.nat(7), fc.uint8Array(), (message, at, bit, madeUp) => {
        const frame = encodeFrame(message)
        expect(decodeFrame(frame)).toMatchObject({ calls: { length: message.calls.length } })
        expect(decodeFrame(frame.subarray(0, at % frame.length))).toBeUndefined()
        frame[at % frame.length]! ^= 1 << bit
        for (const bad of [frame, madeUp]) decodeFrame(bad)
      }),
      deep,
    )
  })

  it.each(['constructor', 'space', 'statusSnapshot', 'toString'])('a call of %s is no message', method => {
    expect(decodeFrame(encodeFrame({ calls: [[1, undefined, method, []]] }))).toBeUndefined()
  })

  it('serve.json is an address of this machine with a token, or nothing', async () => {
    const good = { pid: 1, url: 'ws://127.0.0.1:80/control', token: 'a'.repeat(64) }
    expect(decodeServeFile(JSON.stringify(good))).toEqual(good)
    for (const bad of [{ pid: 'x' }, { url: 'http://x/control' }, { token: 'a\r\nx: y' }, { token: undefined }]) {
      expect(decodeServeFile(JSON.stringify({ ...good, ...bad }))).toBeUndefined()
    }
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          json.map(one => JSON.stringify(one)),
        ),
        text => void decodeServeFile(text),
      ),
      deep,
    )
  })
})
