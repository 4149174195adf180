/**
 * The rules of `Rows`, the port through which a witness stores its rooms. They run over a database
 * (`rows.test.ts`), and inside a Durable Object (`test/node/cloudflare/rows.test.ts`).
 */
import * as fc from 'fast-check'
import type { Key, KeyPart, Op, Range } from '../../src/api/types.ts'
import type { Rows } from '../../src/hosting/witness/store.ts'
import { check, checkEqual, type Rule, type Waiting } from './rule.ts'

export interface RowsHarness extends Waiting {
  /** Empty at first. */
  readonly rows: Rows
  readonly seed: number
}

/** In ascending order, written by hand so that no rule relies on the encoding. */
const ordered: readonly (readonly KeyPart[])[] = [
  ['chunk', 'a', '', -1],
  ['chunk', 'a', '0f', -1],
  ['chunk', 'a', '0f', 0],
  ['chunk', 'a', '0fz'],
  ['chunk', 'a', 'z'],
  ['entry'],
  ['entry', 'a'],
  ['entry', 'a', 2, 0],
  ['entry', 'a', 2, 1],
  ['entry', 'a', 10, 0],
  ['entry', 'a', 255, 0],
  ['entry', 'a', 256, 0],
  ['entry', 'a', 2 ** 40, 0],
  ['entry', 'a\0', 1, 0],
  ['entry', 'ab', 1, 0],
  ['entry', 'é', 1, 0],
  ['head', 'B'],
  ['head', 'a'],
]

const put = (key: Key, value: unknown): Op => ({ type: 'put', key, value })
const fill = (rows: Rows) => rows.batch(ordered.map((key, at) => put(key, at)).reverse())
const keysIn = async (rows: Rows, range: Range, limit = 100) =>
  (await rows.scan(range, { limit, keysOnly: true }).toArray()).map(({ key }) => key)
const entriesIn = async (rows: Rows, range: Range, limit = 100) =>
  (await rows.scan(range, { limit }).toArray()).map(({ key, value }) => [key, value])
const bytesOf = (length: number, salt: number) => Uint8Array.from({ length }, (_, at) => at * salt + (at >> 8))

const place = fc.nat(ordered.length - 1)
const step = fc.record({
  /** A value of null deletes. */
  writes: fc.array(fc.tuple(place, fc.option(fc.uint8Array({ maxLength: 20 }), { freq: 3 })), {
    minLength: 1,
    maxLength: 5,
  }),
  start: place,
  end: place,
  limit: fc.integer({ min: 1, max: 12 }),
})

export const rowsRules: readonly Rule<RowsHarness>[] = [
  {
    id: 'ROWS1',
    title: 'a missing row is undefined, and a stored one is what was put last',
    async run({ rows }) {
      checkEqual([await rows.getMany(['a']), await keysIn(rows, {})], [[undefined], []], 'before the first write')
      const values = [0, false, '', null, new Uint8Array(0), { log: { termRuns: [[1, 2]] }, usedMs: 1.7e12 }]
      await rows.batch(values.map((value, at) => put(at, value)))
      checkEqual(await rows.getMany([...values.keys(), 'a', 0]), [...values, undefined, 0], 'the values')
      await rows.batch([put('a', 1), put('a', 2), put(0, 1), { type: 'delete', key: 0 }, { type: 'delete', key: 'b' }])
      checkEqual([await rows.get('a'), await rows.get(['a']), await rows.get(0)], [2, 2, undefined], 'later writes')
      checkEqual(await rows.getMany([]), [], 'no keys')
    },
  },
  {
    id: 'ROWS2',
    title: 'a scan gives keys in order, up to its limit',
    async run({ rows }) {
      await fill(rows)
      checkEqual(
        await entriesIn(rows, {}),
        ordered.map((key, at) => [key, at]),
        'all rows',
      )
      checkEqual(await keysIn(rows, {}, 3), ordered.slice(0, 3), 'the first three')
      const [first] = await rows.scan({}, { limit: 1, keysOnly: true }).toArray()
      checkEqual(first?.value, undefined, 'the value with keysOnly')
    },
  },
  {
    id: 'ROWS2',
    title: 'a range includes its start and not its end, and a prefix has whole parts',
    async run({ rows }) {
      await fill(rows)
      const prefix = ['entry', 'a']
      checkEqual(await keysIn(rows, { prefix }), ordered.slice(6, 13), 'a prefix')
      checkEqual(await keysIn(rows, { prefix, start: [...prefix, 10, 0] }), ordered.slice(9, 13), 'with a start')
      checkEqual(await keysIn(rows, { prefix, end: [...prefix, 10, 0] }), ordered.slice(6, 9), 'with an end')
      checkEqual(await keysIn(rows, { start: 'head', end: 'head' }), [], 'equal bounds')
    },
  },
  {
    id: 'ROWS3',
    title: 'a batch that fails writes nothing, also if it is the first',
    async run({ rows }) {
      for (const before of [undefined, 'old']) {
        if (before !== undefined) await rows.batch([put('a', before), put('b', before)])
        const ops: Op[] = [put('a', 'new'), { type: 'delete', key: 'b' }, put('c', () => 'no value')]
        check(
          await rows.batch(ops).then(
            () => false,
            () => true,
          ),
          'a function was stored',
        )
        checkEqual(await rows.getMany(['a', 'b', 'c']), [before, before, undefined], 'the rows')
      }
    },
  },
  {
    id: 'ROWS3',
    title: 'a read sees all of a batch or none, and batches take effect in order',
    async run({ rows }) {
      const rounds = Array.from({ length: 20 }, (_, round) =>
        Promise.all([rows.batch([put('a', round), put('b', round)]), rows.getMany(['a', 'b'])]),
      )
      for (const [, [a, b]] of await Promise.all(rounds)) checkEqual(a, b, 'two rows of one batch')
      checkEqual(await rows.get('a'), 19, 'the last batch')
    },
  },
  {
    id: 'ROWS4',
    title: 'the largest rows and batches of a witness fit',
    async run({ rows }) {
      // An entry's first part has 1 MiB and two numbers. A batch ends after 4 MiB, or 512 rows.
      const parts = [3, 5, 7, 9, 11].map(salt => bytesOf(2 ** 20 + 16, salt))
      await rows.batch(parts.map((part, at) => put(['large', at], part)))
      for (const [at, part] of parts.entries()) checkEqual(await rows.get(['large', at]), part, `part ${at}`)
      const keys = Array.from({ length: 514 }, (_, at) => ['small', at])
      await rows.batch(keys.map(key => put(key, 1)))
      checkEqual(await keysIn(rows, { prefix: ['small'] }, 512), keys.slice(0, 512), 'a full page')
    },
  },
  {
    id: 'ROWS4',
    title: 'a value shares no memory with its caller',
    async run({ rows }) {
      const whole = Uint8Array.of(1, 2, 3, 4)
      await rows.batch([put('a', whole.subarray(1, 3))])
      whole.fill(0)
      const read = (await rows.get('a')) as Uint8Array
      read.fill(9)
      checkEqual(await rows.get('a'), Uint8Array.of(2, 3), 'the value')
    },
  },
  {
    id: 'ROWS1',
    title: 'random batches and scans agree with an array',
    async run({ rows, seed }) {
      const model: (Uint8Array | undefined)[] = ordered.map(() => undefined)
      for (const [number, { writes, start, end, limit }] of (await fc.sample(step, { seed, numRuns: 150 })).entries()) {
        for (const [at, value] of writes) model[at] = value ?? undefined
        await rows.batch(
          writes.map(([at, value]) => (value ? put(ordered[at]!, value) : { type: 'delete', key: ordered[at]! })),
        )
        const where = `seed ${seed}, step ${number}`
        checkEqual(await rows.getMany(ordered), model, where)
        const inRange = ordered.flatMap((key, at) => (model[at] && at >= start && at < end ? [[key, model[at]]] : []))
        const range = { start: ordered[start]!, end: ordered[Math.max(start, end)]! }
        checkEqual(await entriesIn(rows, range, limit), inRange.slice(0, limit), where)
      }
    },
  },
]
