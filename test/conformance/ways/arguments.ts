/** Arguments that could be misread, alike over every way in. */
import { expect } from 'vitest'
import type { AddOp, Op } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'
import type { Way } from './ways.ts'

const [a, b, c] = [
  ['k', 'a'],
  ['k', 'b'],
  ['k', 'c'],
] as const

export const argumentRules: readonly { title: string; run(way: Way): Promise<void> }[] = [
  {
    title: 'WAY1 the ifVersion of an operation is a condition of its whole batch',
    async run({ db, elsewhere }) {
      const { version: old } = await db.put(a, 1)
      const { version } = await db.put(a, 2)
      const kinds: (Op | AddOp)[] = [
        { type: 'put', key: a, value: 3 },
        { type: 'delete', key: a },
        { type: 'add', key: a, delta: 1 },
      ]
      for (const op of kinds)
        for (const ifVersion of [null, old]) {
          const ops = [{ type: 'put', key: b, value: 1 } as const, { ...op, ifVersion }]
          const message = expect.stringContaining('"k", "a"')
          await expect(db.batch(ops)).rejects.toMatchObject({ code: 'CONFLICT', retryable: false, message })
          expect(await codeOf(db.batch(ops, { check: [{ key: a, version }] }))).toBe('CONFLICT')
        }
      expect(await elsewhere.getMany([a, b])).toEqual([2, undefined])
      const ops: (Op | AddOp)[] = [
        { type: 'put', key: a, value: 5, ifVersion: version },
        { type: 'add', key: a, delta: 1, ifVersion: version },
        { type: 'add', key: b, delta: 1, ifVersion: null },
        { type: 'delete', key: c, ifVersion: null },
      ]
      await db.batch(ops, { check: [{ key: a, version }] })
      expect(await elsewhere.getMany([a, b])).toEqual([6, 1])
    },
  },
  {
    title: 'WAY1 the version of an absent entry is refused, and does not lift the condition',
    async run({ db }) {
      const seen = { ifVersion: (await db.getEntry(a))?.version } as { ifVersion: string }
      const calls = [
        db.put(a, 1, seen),
        db.delete(a, seen),
        db.add(a, 1, seen),
        db.batch([{ type: 'put', key: a, value: 1, ...seen }]),
        db.batch([{ type: 'add', key: a, delta: 1, ...seen }]),
      ]
      expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'VALIDATION'))
      expect(await db.get(a)).toBeUndefined()
    },
  },
  {
    title: 'WAY1 crossed bounds, and a bound outside the prefix, are refused',
    async run({ db }) {
      for (const range of [
        { start: b, end: a },
        { prefix: 'k', end: 3 },
      ]) {
        const calls = [db.scan(range).toArray(), db.watch(range).next(), db.transaction(tx => tx.scan(range).toArray())]
        expect(await Promise.all(calls.map(codeOf))).toEqual(['VALIDATION', 'VALIDATION', 'VALIDATION'])
      }
      const { tasks } = db.collections
      const crossed = { gte: 'b', lt: 'a' }
      const calls = [tasks.find({ ...crossed, reverse: true }), tasks.count(crossed), tasks.deleteMany(crossed)]
      expect(await Promise.all(calls.map(codeOf))).toEqual(['VALIDATION', 'VALIDATION', 'VALIDATION'])
      expect(() => tasks.live(crossed)).toThrow('gte lies above lt')
      expect(await tasks.find({ gt: 'a', lt: 'a' })).toEqual([])
      expect(await tasks.find({ where: { id: crossed } })).toEqual([])
    },
  },
  {
    title: 'WAY1 a built-in object is no range',
    async run({ db }) {
      const keys = new Set([a]) as never
      const calls = [db.scan(keys).toArray(), db.watch(keys).next(), db.transaction(tx => tx.scan(keys).toArray())]
      expect(await Promise.all(calls.map(codeOf))).toEqual(['INVALID_KEY', 'INVALID_KEY', 'INVALID_KEY'])
    },
  },
]
