/**
 * The content of the stores in this folder: `make.mjs` writes it with a released build, and the
 * tests compare it with what the current build reads. It runs in Node and in browsers.
 */
import type { Database, Key, OpenOptions, Signaling } from '../../src/api/types.ts'
import { Findings, textOf } from './findings.ts'

/** Values of every kind, and some that are easily changed on the way. */
const values = new Map<Key, unknown>([
  [['null'], null],
  [['nan'], Number.NaN],
  [['minus zero'], -0],
  [['big'], 10n ** 40n],
  [['date'], new Date(0)],
  [['text'], 'é😀\ud800'],
  [['map'], new Map([[1, new Set(['x'])]])],
  [['floats'], new Float64Array([1.5, -2])],
  [['long'], 'x'.repeat(300_000)],
  [['object'], { a: [1, { b: undefined }], done: true }],
  [[new Uint8Array([0, 255]), 'bytes key'], 1],
  [[1.5, -3n, true], 'mixed key'],
])
const rows = 3000
const isDeleted = (row: number): boolean => row % 7 === 0
const seat: Key = ['seat', 12]

export async function fill(db: Database): Promise<void> {
  for (const [key, value] of values) await db.put(key, value)
  await db.put(['version'], (await db.getEntry(['object']))?.version)
  for (let from = 0; from < rows; from += 100) {
    const row = (i: number) => ({ type: 'put', key: ['row', i], value: { n: i, text: `row ${i}` } }) as const
    await db.batch(Array.from({ length: 100 }, (_, i) => row(from + i)))
  }
  for (let row = 0; row < rows; row++) if (isDeleted(row)) await db.delete(['row', row])
  await db.put(['once'], 'first', { idempotencyKey: 'order-1' })
  const transaction = await db.begin()
  transaction.put(seat, { holder: 'ada' })
  await transaction.prepare({ id: 'held', holdMs: 86_400_000 })
}

/** Returns the differences between the database and what `fill` has written. */
export async function differences(db: Database): Promise<string[]> {
  const found = new Findings()
  for (const [key, value] of values) found.compare(textOf(key), await db.get(key), value)
  const left = Array.from({ length: rows }, (_, row) => row).filter(row => !isDeleted(row))
  const entries = await db.scan<{ n: number; text: string }>({ prefix: 'row' }).toArray()
  found.compare(
    'the rows',
    entries.map(({ value }) => value),
    left.map(n => ({ n, text: `row ${n}` })),
  )
  return found.lines
}

/**
 * Continues a store as its application would: changes a value of a known version, repeats a write,
 * commits the prepared transaction and writes something new. Returns what is wrong.
 */
export async function goOn(db: Database): Promise<string[]> {
  const found: string[] = []
  const version = await db.get<string>(['version'])
  if (version === undefined) found.push('the version is gone')
  else await db.put(['object'], 'changed', { ifVersion: version })
  await db.put(['once'], 'second', { idempotencyKey: 'order-1' })
  if ((await db.get(['once'])) !== 'first') found.push('the idempotency key is forgotten')
  const prepared = await db.prepared.list()
  if (textOf(prepared.map(({ id }) => id)) !== textOf(['held'])) found.push(`${prepared.length} prepared transactions`)
  if ((await db.get(seat)) !== undefined) found.push('a prepared write is visible')
  await db.prepared.commit('held')
  await db.put(['new'], 1)
  return found
}

/** Whether the store has what `goOn` wrote. */
export async function hasGoneOn(db: Database): Promise<boolean> {
  return textOf([await db.get(seat), await db.get(['new'])]) === textOf([{ holder: 'ada' }, 1])
}

/** The options with which the members of the room find each other in one process. */
export function roomOptions(): NonNullable<OpenOptions['cluster']> {
  const members = new Map<string, (from: string, message: unknown) => void>()
  const signaling: Signaling = {
    async connect(_room, self, on) {
      members.set(self, on)
      return {
        send(to, message) {
          for (const [id, deliver] of members)
            if (id !== self && (to === '*' || to === id)) setTimeout(() => deliver(self, structuredClone(message)), 1)
        },
        close: () => void members.delete(self),
      }
    },
  }
  return { room: 'released', secret: 'released-room-secret-of-this-fixture-1', signaling }
}
