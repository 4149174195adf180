import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { equalBytes } from '../../../src/base/bytes.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { StoredValues } from '../../../src/engine/raft-group/stored-values.ts'
import { type LongValue, nothing } from '../../../src/engine/storage/engine.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { EntryPacker, EntryReader, isPacked, ownEntries } from '../../../src/kv/ports/entries.ts'

const entry = fc.option(
  fc.record({
    key: fc.uint8Array({ minLength: 1, maxLength: 300 }),
    version: fc.nat({ max: Number.MAX_SAFE_INTEGER }),
    value: fc.uint8Array({ maxLength: 600 }),
    before: fc.nat({ max: 20 }),
  }),
  { nil: undefined },
)

/** A value as the engine leaves it where it is. */
const longOf = (value: Uint8Array): LongValue => ({
  valueBytes: value.length,
  read: choose => {
    const left = choose(value, 0, Math.min(64, value.length), value.length)
    return left === nothing ? new Uint8Array(0) : value.slice(left)
  },
})

describe('packed entries', () => {
  it('come back as they were packed, again and again from one packer', async () => {
    const packer = new EntryPacker()
    await fc.assert(
      fc.property(fc.array(entry, { maxLength: 20 }), entries => {
        for (const one of entries) {
          if (one === undefined) packer.absent()
          else {
            const { key, version, value, before } = one
            const within = new Uint8Array(before + value.length + 3)
            within.set(value, before)
            packer.add(key, key.length, version, within, before, before + value.length)
          }
        }
        const packed = packer.finish()
        expect(packed.count).toBe(entries.length)
        expect(isPacked(packed, true)).toBe(true)
        expect(isPacked(packed, false)).toBe(!entries.includes(undefined))
        const reader = new EntryReader(packed)
        for (const one of entries) {
          expect(reader.next()).toBe(true)
          expect(reader.present).toBe(one !== undefined)
          if (one === undefined) continue
          expect(reader.key()).toEqual(one.key)
          expect(reader.version()).toBe(one.version.toString(16).padStart(14, '0'))
          expect(reader.bytes.slice(reader.valueFrom, reader.valueTo)).toEqual(one.value)
        }
        expect(reader.finished).toBe(true)
        expect(reader.next()).toBe(false)
      }),
    )
  })

  it('of every size stay as they are while two packers go on, also when their owner changes some', () => {
    const packers = [new EntryPacker(), new EntryPacker()]
    const sizes = [10, 3000, 5000, 10, 40_000, 70_000, 200, 300_000, 9000, 100_000, 20, 80_000]
    const results = [...sizes, ...sizes].map((size, i) => {
      const packer = packers[i % 2]!
      const value = new Uint8Array(size).fill(i + 1)
      for (let part = 0; part < 3; part++) packer.add(value, 1, i, value, part, part + size / 5)
      const packed = packer.finish()
      const own = ownEntries(packed)
      expect(equalBytes(own.bytes, packed.bytes)).toBe(true)
      expect(own.bytes.buffer.byteLength).toBe(packed.bytes.length)
      if (i % 3 === 0) own.bytes.fill(0)
      return { i, size, packed, isChanged: i % 3 === 0 && own.bytes === packed.bytes }
    })
    for (const { i, size, packed, isChanged } of results) {
      if (isChanged) continue
      const reader = new EntryReader(packed)
      while (reader.next()) {
        const value = reader.bytes.subarray(reader.valueFrom, reader.valueTo)
        expect([value.length, value.every(byte => byte === i + 1)]).toEqual([size / 5, true])
      }
    }
  })

  it('stay as they are when a longer read was interrupted before them', () => {
    const packer = new EntryPacker()
    const long = new Uint8Array(100_000).fill(1)
    const addLong = (to: EntryPacker) => to.add(long, 1, 1, long, 0, long.length)
    addLong(packer)
    // A page is not in memory, so another read comes first.
    packer.reset()
    packer.add(Uint8Array.of(2), 1, 2, Uint8Array.of(2), 0, 1)
    const short = packer.finish()
    const expected = short.bytes.slice()
    for (const next of [packer, new EntryPacker()]) {
      addLong(next)
      next.finish()
    }
    expect(short.bytes).toEqual(expected)
  })

  it('keep long byte arrays apart for callers that ask for it, and count them', () => {
    const packer = new EntryPacker()
    const rows = [100, 5000, 4096, 20_000].map((length, i) => {
      const payload = encodeValue(new Uint8Array(length).fill(i + 1))
      return { payload, long: longOf(new StoredValues().make(timestamp(i + 1), payload)) }
    })
    for (const { long } of rows) packer.addLong(Uint8Array.of(1), 1, long, false)
    expect(packer.bytes).toBeGreaterThan(29_000)
    const packed = ownEntries(packer.finish())
    expect(packed.bytes.length).toBeLessThan(5000)
    const reader = new EntryReader(packed)
    for (const [i, { payload }] of rows.entries()) {
      expect([reader.next(), reader.timestamp()]).toEqual([true, i + 1])
      const value = reader.bytes.slice(reader.valueFrom, reader.valueTo)
      if (i % 2 === 0) expect([value, reader.valueApart]).toEqual([payload, undefined])
      else expect([value.length, decodeValue(payload)]).toEqual([0, { ok: true, value: reader.valueApart }])
    }
    packer.absent()
    expect(packer.finish()).toEqual({ count: 1, bytes: Uint8Array.of(0) })
    for (const { long } of rows) packer.addLong(Uint8Array.of(1), 1, long, true)
    const keys = new EntryReader(packer.finish())
    for (const i of rows.keys()) {
      expect([keys.next(), keys.timestamp(), keys.valueTo - keys.valueFrom]).toEqual([true, i + 1, 0])
      expect(keys.valueApart).toBeUndefined()
    }
  })

  it('pitfall 43: of any bytes it is told whether a reader can go through them, and then it can', async () => {
    await fc.assert(
      fc.property(fc.nat({ max: 8 }), fc.uint8Array({ maxLength: 60 }), (count, bytes) => {
        const packed = { count, bytes }
        if (!isPacked(packed, true)) return
        const reader = new EntryReader(packed)
        let seen = 0
        while (reader.next()) seen++
        expect(seen).toBe(count)
      }),
      { numRuns: 2000 },
    )
  })
})
