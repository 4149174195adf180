/** No argument of the key-value API is misread silently: it is obeyed or refused. */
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
  const db = createDatabase(new MemoryCore(), undefined, {})
  onTestFinished(() => db.close())
  await db.batch(['a', 'b'].map(key => ({ type: 'put', key, value: 1 })))
  return db
}

class Keys extends Set {}
const revoked = Proxy.revocable({}, {})
revoked.revoke()

test('a built-in object without the fields of a range is refused', async () => {
  const db = await opened()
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
  const db = await opened()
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
})

test('an ifVersion that is no version is refused with its place', async () => {
  const db = await opened()
  const ops = [{ type: 'delete', key: 'a' } as const, { type: 'delete', key: 'b', ifVersion: any(1) } as const]
  await expect(db.batch(ops)).rejects.toThrow('ops[1].ifVersion must be a version')
})

test('conditions cannot make a batch too long for a link', async () => {
  const db = await opened()
  const key = (at: number) => [at, 'x'.repeat(2000)]
  const ops = Array.from({ length: 6100 }, (_, at) => ({ type: 'delete', key: key(at), ifVersion: null }) as const)
  expect(await codeOf(db.batch(ops))).toBe('TOO_LARGE')
})

const putWith = (fields: object) => (db: Database) => db.batch([{ type: 'put', key: 'a', value: 2, ...fields }])

test.each<[string, (db: Database) => unknown]>([
  ['tx.put takes no', db => db.transaction(tx => call(tx, 'put', 'a', 2, { ifVersion: null }))],
  ['tx.delete takes no', db => db.transaction(tx => call(tx, 'delete', 'user', 1))],
  ['tx.delete takes no', db => db.transaction(tx => call(tx, 'delete', 'user', 1, { ifVersion: null }))],
  ['peek takes no', db => call(db, 'peek', 'user', 1)],
  ['space takes no', async db => call(db, 'space', 'user', 1)],
  ['at takes no', db => call(db, 'at', '0', { timeoutMs: 1 })],
  ['commit takes no', async db => call(await db.begin(), 'commit', { idempotencyKey: 'a' })],
  ['begin takes no retries', async db => (await db.begin({ retries: 3 })).rollback()],
  ['does not run a generator', db => db.transaction(async function* () {})],
  ['watch never calls', db => call(db, 'watch', ['a'], () => {})],
  ['watch never calls', db => call(db, 'watch', ['a'], {}, () => {})],
  ['watchAll never calls', db => call(db, 'watchAll', () => {})],
  ['scan never calls', db => call(db, 'scan', {}, () => {})],
  ['maxStalenessMs has no effect', db => db.export({ maxStalenessMs: 5 })],
  ['maxStalenessMs has no effect', db => db.get('a', { maxStalenessMs: 5, consistency: 'local' })],
  ['this AbortSignal', db => db.get('a', any(new AbortController().signal))],
  ['this Map', db => db.put('a', 2, any(new Map([['ifVersion', null]])))],
  ['this Promise', db => db.transaction(() => {}, any(Promise.resolve({})))],
  ['this Set', db => db.transaction(tx => tx.getMany(['a'], any(new Set())))],
  ['this Date', async db => (await db.snapshot()).scan({}, any(new Date())).toArray()],
  ['"ifversion"', putWith({ ifversion: null })],
  ['"ifversion"', putWith({ ifversion: undefined })],
  ['"version"', putWith({ version: null })],
  ['"expireIn"', putWith({ expireIn: 5 })],
  ['"idempotencyKey"', putWith({ idempotencyKey: 'a' })],
  ['entry?.version ?? null', putWith({ ifVersion: undefined })],
  ['a batch takes check', db => db.batch([{ type: 'delete', key: 'a' }], any({ ifVersion: undefined }))],
  ['"ifVersion"', db => db.transaction(tx => tx.delete('a'), any({ ifVersion: undefined }))],
])('a refusal says: %s', async (text, mistake) => {
  const db = await opened()
  const message = expect.stringContaining(text)
  await expect((async () => mistake(db))()).rejects.toMatchObject({ code: 'VALIDATION', message })
  expect(await db.get('a')).toBe(1)
})

test('correct programs are not refused', async () => {
  const db = await opened()
  await putWith({ ...(await db.getEntry('a')), label: 'mine', ttl: undefined })(db)
  await db.transaction(tx => {
    Array.of('a').forEach(tx.delete, tx)
    new Set(['b']).forEach(tx.delete, tx)
  })
  Array.of('a').map(db.peek, db)
  await db.get('a', new AbortController())
  for (const consistency of ['bounded', 'linearizable'] as const) await db.get('a', { consistency, maxStalenessMs: 5 })
  await (await db.begin({ retries: 0 })).commit()
})
