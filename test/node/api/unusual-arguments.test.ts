/** Unusual but correct ranges and batches pass the checks of arguments. */
import { runInNewContext } from 'node:vm'
import { expect } from 'vitest'
import type { Database, Op, Range } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { codeOf } from '../../support/outcomes.ts'
import { current } from '../any-build.ts'
import { test } from '../site-kit.ts'

async function opened(site: Site): Promise<Database> {
  const db = await site.peer<Database>(current, 'laptop')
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

test('an object of any class or realm is a range', async ({ site }) => {
  const db = await opened(site)
  const ranges: Range[] = [
    new Everything(),
    runInNewContext('({})'),
    new Letter(),
    Object.assign(new Set(), { end: 'b' }),
  ]
  expect(await Promise.all(ranges.map(async range => (await db.scan(range).toArray()).length))).toEqual([2, 2, 1, 1])
})

test('entries are operations, and one list gives the operations and the checks', async ({ site }) => {
  const db = await opened(site)
  const entry = (await db.getEntry('a'))!
  await db.put('a', 2)
  await db.batch([{ type: 'put', ...entry }])
  const ops = Array.from({ length: 5000 }, (_, key) => ({ type: 'put', key, value: 1, ifVersion: null }) as const)
  const checked = () => codeOf(db.batch(ops, { check: ops.map(({ key, ifVersion }) => ({ key, version: ifVersion })) }))
  expect([await checked(), await checked(), await db.get('a')]).toEqual(['done', 'CONFLICT', 1])
})

test('a batch of 10,000 operations fits with their conditions', async ({ site }) => {
  const ops = Array.from({ length: 10_000 }, (_, key): Op => ({ type: 'put', key, value: 1, ifVersion: null }))
  expect(await codeOf((await opened(site)).batch(ops))).toBe('done')
})

test('a helper that gives tx the options of db is refused, because its condition would have no effect', async ({
  site,
}) => {
  const db = await opened(site)
  async function increment(writer: Pick<Database, 'getEntry'> & { put(...given: unknown[]): unknown }) {
    const { value, version } = (await writer.getEntry<number>('a'))!
    await writer.put('a', value + 1, { ifVersion: version })
  }
  await increment(db)
  await expect(db.transaction(increment)).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(await db.get('a')).toBe(2)
})

test('watchAll obeys a prefix that a getter returns', async ({ site }) => {
  const db = await opened(site)
  const { version } = await db.put('c', 1)
  await db.put('b', 2)
  await db.put('a', 2)
  let first: unknown
  for await (const { events } of db.watchAll([new Letter()], { since: [version] })) {
    first = events[0]?.key
    break
  }
  expect(first).toEqual(['a'])
})
