/** No argument of the key-value API is misread silently: it is obeyed, refused or warned of. */
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test } from 'vitest'
import type { Database, Range } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { codeOf } from '../../support/outcomes.ts'

// What a program in JavaScript can pass.
const any = (value: unknown): never => value as never
const call = (object: object, name: string, ...given: unknown[]): unknown => Object(object)[name](...given)

async function opened() {
  const warnings: string[] = []
  const db = createDatabase(new MemoryCore(), undefined, { warn: message => warnings.push(message) })
  onTestFinished(() => db.close())
  await db.batch(['a', 'b'].map(key => ({ type: 'put', key, value: 1 })))
  return { db, warnings }
}

class Keys extends Set {}
const revoked = Proxy.revocable({}, {})
revoked.revoke()

test('a built-in object without the fields of a range is refused', async () => {
  const { db } = await opened()
  await using snapshot = await db.snapshot()
  const ofLanguage = `[new Set(['a']), new Map(), new WeakSet(), new Date(), /a/, new Error(), Promise.resolve({}),
    new ArrayBuffer(1), Object(1), ['a'].values(), new Map().keys(), (function* () {})(), (async function* () {})(),
    new Intl.Collator()]`
  const ofPlatform = [new URL('http://a/'), new URLSearchParams('prefix=a'), new Blob([]), AbortSignal.abort()]
  const others = [new Keys(), new Proxy(new Set(), {}), new Date(), revoked.proxy]
  for (const range of [...runInNewContext(ofLanguage), ...ofPlatform, ...others]) {
    const calls = [db.scan(range).toArray(), snapshot.scan(range).toArray(), db.watch(range).next()]
    expect(await Promise.all(calls.map(codeOf))).toEqual(['INVALID_KEY', 'INVALID_KEY', 'INVALID_KEY'])
  }
  await expect(db.watchAll([any(new Set())]).next()).rejects.toThrow('this Set is no range')
})

test('other objects are ranges, whatever their tag', async () => {
  const { db, warnings } = await opened()
  class Getter {
    get [Symbol.toStringTag]() {
      return 'Set'
    }
  }
  class Field {
    readonly [Symbol.toStringTag] = 'Map'
  }
  class Defined {}
  Object.defineProperty(Defined.prototype, Symbol.toStringTag, { value: 'Everything', configurable: true })
  class Filter extends EventTarget {
    get prefix() {
      return 'a'
    }
  }
  const count = async (range: object) => (await db.scan(range as Range).toArray()).length
  for (const all of [new Getter(), new Field(), new Defined(), Object.create(null), runInNewContext('({})')])
    expect(await count(all)).toBe(2)
  for (const one of [new Filter(), Object.assign(new Date(), { start: 'b' }), Object.assign(new Set(), { end: 'b' })])
    expect(await count(one)).toBe(1)
  expect(warnings).toEqual([])
})

test('an ifVersion that is no version is refused with its place', async () => {
  const { db } = await opened()
  const ops = [{ type: 'delete', key: 'a' } as const, { type: 'delete', key: 'b', ifVersion: any(1) } as const]
  await expect(db.batch(ops)).rejects.toThrow('ops[1].ifVersion must be a version')
})

test('conditions cannot make a batch too long for a link', async () => {
  const { db } = await opened()
  const key = (at: number) => [at, 'x'.repeat(2000)]
  const ops = Array.from({ length: 6100 }, (_, at) => ({ type: 'delete', key: key(at), ifVersion: null }) as const)
  expect(await codeOf(db.batch(ops))).toBe('TOO_LARGE')
})

const putWith = (fields: object) => (db: Database) => db.batch([{ type: 'put', key: 'a', value: 2, ...fields }])

test.each<[string, (db: Database) => unknown]>([
  ['tx.put ignores', db => db.transaction(tx => call(tx, 'put', 'a', 2, { ifVersion: null }))],
  ['tx.delete ignores', db => db.transaction(tx => call(tx, 'delete', 'user', 1))],
  ['peek ignores', db => call(db, 'peek', 'user', 1)],
  ['space ignores', async db => call(db, 'space', 'user', 1)],
  ['at ignores', db => call(db, 'at', '0', { timeoutMs: 1 })],
  ['commit ignores', async db => call(await db.begin(), 'commit', { idempotencyKey: 'a' })],
  ['begin ignores retries', async db => (await db.begin({ retries: 3 })).rollback()],
  ['does not run a generator', db => db.transaction(async function* () {})],
  ['watch never calls', db => call(db, 'watch', ['a'], () => {})],
  ['watchAll never calls', db => call(db, 'watchAll', () => {})],
  ['scan never calls', db => call(db, 'scan', {}, () => {})],
  ['maxStalenessMs is ignored', db => db.get('a', { maxStalenessMs: 5, consistency: 'local' })],
  ['the AbortSignal that', db => db.get('a', any(new AbortController().signal))],
  ['the Map that', db => db.put('a', 2, any(new Map([['ifVersion', null]])))],
  ['the Promise that', db => db.transaction(() => {}, any(Promise.resolve({})))],
  ['the Set that', db => db.transaction(tx => tx.getMany(['a'], any(new Set())))],
  ['the Date that', async db => (await db.snapshot()).scan({}, any(new Date())).toArray()],
  ['"ifversion"', putWith({ ifversion: null })],
  ['"version"', putWith({ version: null })],
  ['"expireIn"', putWith({ expireIn: 5 })],
  ['"idempotencyKey"', putWith({ idempotencyKey: 'a' })],
])('one warning says: %s', async (text, mistake) => {
  const { db, warnings } = await opened()
  // This core has neither spaces nor past versions.
  const lacks = /^(space|at) /.test(text)
  for (const _ of [1, 2]) expect(await codeOf((async () => mistake(db))())).toBe(lacks ? 'FORBIDDEN' : 'done')
  expect(warnings).toEqual([expect.stringContaining(text)])
})

test('correct programs get no warning', async () => {
  const { db, warnings } = await opened()
  await putWith({ ...(await db.getEntry('a')), label: 'mine', ifVersion: undefined, ttl: undefined })(db)
  await db.transaction(tx => {
    Array.of('a').forEach(tx.delete, tx)
    new Set(['b']).forEach(tx.delete, tx)
  })
  Array.of('a').map(db.peek, db)
  await db.get('a', new AbortController())
  for (const consistency of ['bounded', 'linearizable'] as const) await db.get('a', { consistency, maxStalenessMs: 5 })
  await (await db.begin({ retries: 0 })).commit()
  expect(warnings).toEqual([])
})
