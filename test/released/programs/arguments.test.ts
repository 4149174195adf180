/** Programs beside the checks of ranges, and of the operations of a batch. */
import { runInNewContext } from 'node:vm'
import { expect } from 'vitest'
import type { Database, Op, Range } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'
import { type Setting, testCorrection, testProgram } from './program.ts'

async function opened({ harmony, site }: Setting): Promise<Database> {
  const db = await site.peer<Database>(harmony, 'laptop')
  await db.batch(['a', 'b'].map(key => ({ type: 'put', key, value: 1 })))
  return db
}

class Everything {
  get [Symbol.toStringTag]() {
    return 'Range'
  }
}

class Letter extends EventTarget {
  get prefix() {
    return 'a'
  }
}

testProgram('0.8', 'an object of any class or realm is a range', async setting => {
  const db = await opened(setting)
  const ranges: Range[] = [
    new Everything(),
    runInNewContext('({})'),
    new Letter(),
    Object.assign(new Set(), { end: 'b' }),
  ]
  expect(await Promise.all(ranges.map(async range => (await db.scan(range).toArray()).length))).toEqual([2, 2, 1, 1])
})

testProgram('0.8', 'entries are operations, and one list gives the operations and the checks', async setting => {
  const db = await opened(setting)
  const entry = (await db.getEntry('a'))!
  await db.put('a', 2)
  await db.batch([{ type: 'put', ...entry }])
  const ops = Array.from({ length: 5000 }, (_, key) => ({ type: 'put', key, value: 1, ifVersion: null }) as const)
  const checked = () => codeOf(db.batch(ops, { check: ops.map(({ key, ifVersion }) => ({ key, version: ifVersion })) }))
  expect([await checked(), await checked(), await db.get('a')]).toEqual(['done', 'CONFLICT', 1])
})

testProgram('0.8', 'a batch of 10,000 operations fits with their conditions', async setting => {
  const ops = Array.from({ length: 10_000 }, (_, key): Op => ({ type: 'put', key, value: 1, ifVersion: null }))
  expect(await codeOf((await opened(setting)).batch(ops))).toBe('done')
})

testProgram('0.8', 'a helper gives the same options to db and tx', async setting => {
  const db = await opened(setting)
  async function increment(writer: Pick<Database, 'getEntry'> & { put(...given: unknown[]): unknown }) {
    const { value, version } = (await writer.getEntry<number>('a'))!
    await writer.put('a', value + 1, { ifVersion: version })
  }
  await increment(db)
  await db.transaction(increment)
  expect(await db.get('a')).toBe(3)
})

testCorrection(
  '0.8',
  'watchAll obeys a prefix that a getter returns',
  {
    page: 'docs/reference/api.md',
    promise: 'A range is `{ prefix }`, `{ start, end }` or both',
    wrong: ['b'],
    right: ['a'],
  },
  async setting => {
    const db = await opened(setting)
    const { version } = await db.put('c', 1)
    await db.put('b', 2)
    await db.put('a', 2)
    for await (const { events } of db.watchAll([new Letter()], { since: [version] })) return events[0]?.key
    return undefined
  },
)
