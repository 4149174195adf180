/**
 * DB7 for byte arrays: a value from `get` has a buffer of its own. Those of a scan, or of a
 * `getMany`, that gives all at once may share one: to change or transfer them harms no other read,
 * and to keep one keeps no more than a page.
 */
import { expect } from 'vitest'
import type { Database, Op } from '../../src/api/types.ts'
import { equalBytes } from '../../src/base/bytes.ts'

export async function scannedBytes(db: Database): Promise<void> {
  const bytes = (i: number, length = 20) => new Uint8Array(length).fill(i)
  const keyOf = (i: number) => Uint8Array.of(2 + (i >> 7), 2 + (i & 127))
  await db.batch(Array.from({ length: 600 }, (_, i): Op => ({ type: 'put', key: keyOf(i), value: bytes(i) })))
  await db.put(keyOf(1000), bytes(7, 5000))
  const others = db.scan({ start: keyOf(300) })[Symbol.asyncIterator]()
  expect((await others.next()).value?.value).toEqual(bytes(300))
  const entries = await db.scan<Uint8Array>().toArray()
  const first = entries[0]!.value
  first.fill(99)
  const [key] = entries[0]!.key as [Uint8Array]
  key.fill(99)
  expect(entries[1]).toMatchObject({ key: [keyOf(1)], value: bytes(1) })
  expect(entries[600]!.value.buffer.byteLength).toBe(5000)
  structuredClone(first, { transfer: [first.buffer] })
  expect(first.length).toBe(0)
  expect(entries[599]!.value).toEqual(bytes(599))
  const many = await db.getMany<Uint8Array>([keyOf(310), keyOf(311), keyOf(1000)])
  expect(many[2]!.buffer.byteLength).toBe(5000)
  const alone = await db.getMany<Uint8Array>([keyOf(312)])
  expect(alone[0]!.buffer.byteLength).toBe(20)
  const long = await db.get<Uint8Array>(keyOf(1000))
  const own = [await db.get<Uint8Array>(keyOf(312)), await db.get<Uint8Array>(keyOf(312)), long]
  expect(own.map(value => value!.buffer.byteLength)).toEqual([20, 20, 5000])
  own[0]!.fill(99)
  structuredClone(long, { transfer: [long!.buffer] })
  expect([own[1], await db.get(keyOf(312)), await db.get(keyOf(1000))]).toEqual([
    bytes(312),
    bytes(312),
    bytes(7, 5000),
  ])
  structuredClone(many[0], { transfer: [many[0]!.buffer] })
  alone[0]!.fill(99)
  expect([many[0]!.length, many[2]]).toEqual([0, bytes(7, 5000)])
  for (let i = 301; i < 600; i++) expect((await others.next()).value?.value).toEqual(bytes(i))
  await others.return?.(undefined)
  expect([await db.get(keyOf(0)), await db.get(keyOf(1))]).toEqual([bytes(0), bytes(1)])
  expect((await db.scan().toArray()).map(({ value }) => value).slice(0, 600)).toEqual(
    Array.from({ length: 600 }, (_, i) => bytes(i)),
  )
  await longBytes(db)
  // A caller that keeps a small one does not keep the large one beside it.
  await db.put(keyOf(1001), bytes(8, 3_000_000))
  const [small, large] = await db.getMany<Uint8Array>([keyOf(2), keyOf(1001)])
  const [scanned] = await db.scan<Uint8Array>({ start: keyOf(1000) }).toArray()
  expect([small, large!.length, scanned!.value]).toEqual([bytes(2), 3_000_000, bytes(7, 5000)])
  expect(large!.every(byte => byte === 8)).toBe(true)
  const [part] = scanned!.key as [Uint8Array]
  for (const { buffer } of [small!, part]) expect(buffer.byteLength).toBeLessThan(2_500_000)
}

/** Lengths around which byte arrays begin to be kept apart, or to need another byte of length. */
async function longBytes(db: Database): Promise<void> {
  const lengths = [4095, 4096, 4097, 16_383, 16_384, 300, 700_000, 500_000, 4097]
  const values = lengths.map((length, i) => new Uint8Array(length).fill(i + 1))
  await db.batch(values.map((value, i): Op => ({ type: 'put', key: ['long', i], value })))
  const range = { prefix: 'long' }
  const entries = await db.scan<Uint8Array>(range).toArray()
  // `toEqual` takes seconds for arrays of this length.
  const same = (found: readonly (Uint8Array | undefined)[], expected: readonly Uint8Array[]) =>
    found.length === expected.length && expected.every((value, i) => equalBytes(value, found[i]!))
  const valuesOf = (scanned: typeof entries) => scanned.map(({ value }) => value)
  expect(same(valuesOf(entries), values)).toBe(true)
  for (const value of valuesOf(entries).slice(2, 5)) expect(value.buffer.byteLength).toBe(value.length)
  const backwards: Uint8Array[] = []
  for await (const { value } of db.scan<Uint8Array>(range, { reverse: true })) backwards.push(value)
  expect(same(backwards, [...values].reverse())).toBe(true)
  const bare = await db.scan(range, { keysOnly: true }).toArray()
  expect(bare.map(({ key, value }) => [key, value])).toEqual(values.map((_, i) => [['long', i], undefined]))
  await db.transaction(async tx => {
    tx.put(['long', 1], values[0])
    const inside = valuesOf(await tx.scan<Uint8Array>(range).toArray())
    expect(same(inside, [values[0]!, values[0]!, ...values.slice(2)])).toBe(true)
  })
  await db.batch(values.map((_, i): Op => ({ type: 'delete', key: ['long', i] })))
}
