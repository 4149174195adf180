/** Corners of calls with an idempotency key. `conformance/ways/repetitions.ts` has their law. */

import { describe, expect, onTestFinished, test } from 'vitest'
import type { Database, KeySpace } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { magic } from '../../../src/app/backup/format.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { storeReads } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { putsMark } from '../../../src/kv/rows/backup-rows.ts'
import { nextRow } from '../../../src/kv/rows/own-row.ts'
import { undoMarkRow } from '../../../src/kv/rows/result-rows.ts'
import { openLoneCore } from '../../support/lone-core.ts'

async function database(): Promise<{ readonly db: Database; readonly core: Core }> {
  const core = await openLoneCore()
  const db = createDatabase(core)
  onTestFinished(() => db.close())
  return { db, core }
}

const fileOf = (...[db, options]: [KeySpace, ...Parameters<KeySpace['export']>]) =>
  new Response(db.export(options)).blob()
const pay = (db: KeySpace, idempotencyKey: string) =>
  db.batch([{ type: 'add', key: 'paid', delta: 1 }], { idempotencyKey })

const changed = (core: Core, methods: Partial<Core>): Database =>
  createDatabase(Object.create(core, Object.getOwnPropertyDescriptors(methods)))

describe.each(['in one commit', 'staged'])('an import %s', kind => {
  /** A file with a space is always staged. */
  const backupOf = async (db: Database) => {
    if (kind === 'staged') await db.space('other').put('x', 1)
    return fileOf(db)
  }

  test('ONCE4 undoes the keys that its file lacks, also where the next import has a key again', async () => {
    const { db } = await database()
    const empty = await backupOf(db)
    const first = await pay(db, 'a')
    const withA = await backupOf(db)
    await pay(db, 'b')
    await db.import(withA, { replace: true })
    expect(await pay(db, 'a')).toEqual(first)
    const second = await pay(db, 'b')
    expect([await pay(db, 'b'), await db.get('paid')]).toEqual([second, 2])
    await db.import(empty, { replace: true })
    for (const key of 'abab') await pay(db, key)
    expect(await db.get('paid')).toBe(2)
  })

  test('ONCE4 does not undo a key without a row from between two imports', async () => {
    const { db, core } = await database()
    const undo = async (key: string) => {
      const file = await backupOf(db)
      await pay(db, key)
      await db.import(file, { replace: true })
    }
    await undo('a')
    const ops = [{ type: 'put', key: encodeKey('paid'), value: encodeValue(1) } as const]
    const { version } = await core.write({ ops, checks: [], idempotencyKey: 'of 0.11', timeoutMs: 10_000 })
    await undo('b')
    expect([await pay(db, 'of 0.11'), await db.get('paid')]).toEqual([{ version }, 1])
    for (const key of 'abab') await pay(db, key)
    expect(await db.get('paid')).toBe(3)
  })

  test('ONCE4 does not undo a key without a row from before its file', async () => {
    const { db, core } = await database()
    await pay(db, 'before a rollback')
    const ops = [{ type: 'put', key: encodeKey('paid'), value: encodeValue(1) } as const]
    const { version } = await core.write({ ops, checks: [], idempotencyKey: 'of 0.11', timeoutMs: 10_000 })
    await pay(db, 'a')
    const file = await backupOf(db)
    await pay(db, 'undone')
    await db.import(file, { replace: true })
    expect([await pay(db, 'of 0.11'), await db.get('paid')]).toEqual([{ version }, 2])
  })

  test('ONCE4 keeps a replayed write in its place', async () => {
    const { db } = await database()
    const file = await backupOf(db)
    await db.put('title', 'first', { idempotencyKey: 'a' })
    await db.import(file, { replace: true })
    await Promise.all([db.put('title', 'first', { idempotencyKey: 'a' }), db.put('title', 'later')])
    expect(await db.get('title')).toBe('later')
  })

  test('IMPORT4 without replace has the keys of its file, and no others', async () => {
    const [{ db: from }, { db }] = [await database(), await database()]
    const first = await pay(from, 'both')
    for (const key of ['both', 'own']) await pay(db, key)
    await db.delete('paid')
    await db.import(await backupOf(from))
    expect(await pay(db, 'both')).toEqual(first)
    await pay(db, 'own')
    expect(await db.get('paid')).toBe(2)
  })
})

test("ONCE4 a database's first keyed call is undone, if it comes just before a staged import commits", async () => {
  const { db, core } = await database()
  await db.space('other').put('x', 1)
  const file = await fileOf(db)
  let late: Promise<unknown> | undefined
  const racing = changed(core, {
    async write(request) {
      if (request.ops.some(putsMark)) late ??= pay(db, 'late')
      await late
      return core.write(request)
    },
  })
  await racing.import(file, { replace: true })
  expect([late !== undefined, await db.get('paid')]).toEqual([true, undefined])
  for (let call = 0; call < 2; call++) await pay(db, 'late')
  expect(await db.get('paid')).toBe(1)
})

test('ONCE4 the undo mark stays small, and covers the calls of all imports', async () => {
  const { db, core } = await database()
  const keys = Array.from({ length: 40 }, (_, n) => `${n}`)
  for (const key of keys) {
    const file = await fileOf(db)
    await pay(db, key)
    await db.import(file, { replace: true })
    await db.put('between', key)
  }
  expect(nextRow(new EntryReader(await core.getMany([undoMarkRow], storeReads))).value).toHaveLength(31)
  for (const key of [...keys, ...keys]) await pay(db, key)
  expect(await db.get('paid')).toBe(40)
})

test('ONCE4 a write across spaces is replayed after an import, too', async () => {
  const { db } = await database()
  const [home, other] = [db.space('home'), db.space('other')]
  for (const space of [home, other]) await space.put('paid', 0)
  const file = await fileOf(db)
  const call = () => home.transaction(tx => [tx.in(other).add('paid', 1), 'paid'][1], { idempotencyKey: 'a' })
  await call()
  await db.import(file, { replace: true })
  expect([await call(), await call(), await other.get('paid')]).toEqual(['paid', 'paid', 1])
})

test('ONCE4 where the peer does not know the undo mark, a replay is sent again, unless a later write has left', async () => {
  const { db, core } = await database()
  const file = await fileOf(db)
  for (const key of 'ab') await db.put(key, 'first', { idempotencyKey: key })
  await db.import(file, { replace: true })
  // The peer recognises the row only as the last operation.
  const unaware = changed(core, { write: request => core.write({ ...request, ops: request.ops.toReversed() }) })
  await unaware.put('a', 'replayed', { idempotencyKey: 'a' })
  const [replay] = await Promise.allSettled([
    unaware.put('b', 'replayed', { idempotencyKey: 'b' }),
    unaware.put('b', 'later'),
  ])
  expect(replay).toMatchObject({ reason: { code: 'CONFLICT', retryable: true } })
  expect([await db.get('a'), await db.get('b')]).toEqual(['replayed', 'later'])
})

describe('where the answer to a write does not tell whether it is a repetition', () => {
  const terse = (core: Core): Partial<Core> => ({
    write: request => core.write(request).then(({ version }) => ({ version })),
  })
  const draw = (db: Database) =>
    db.transaction(
      async tx => {
        const number = ((await tx.get<number>('last')) ?? 0) + 1
        tx.put('last', number)
        return number
      },
      { idempotencyKey: 'a' },
    )

  test('ONCE2 the row does', async () => {
    const { core } = await database()
    const db = changed(core, terse(core))
    expect([await draw(db), await draw(db)]).toEqual([1, 1])
  })

  test('ONCE2 a call that cannot read the row fails with maybeCommitted', async () => {
    const { db, core } = await database()
    await draw(db)
    const getMany: Core['getMany'] = (keys, options) =>
      options.snapshot ? core.getMany(keys, options) : Promise.reject(new HarmonyError('NO_QUORUM', 'cut off'))
    const cutOff = changed(core, { ...terse(core), getMany })
    await expect(draw(cutOff)).rejects.toMatchObject({ code: 'NO_QUORUM', maybeCommitted: true })
    const failing = cutOff.transaction(() => Promise.reject(new Error('no money')), { idempotencyKey: 'a' })
    await expect(failing).rejects.toMatchObject({ maybeCommitted: true, message: expect.stringContaining('no money') })
  })

  test('STAY5 a full disk fails a call as one without a key, and a patient one ends as unknown', async () => {
    const { core } = await database()
    const full = () => Promise.reject(new HarmonyError('QUOTA', 'no space is left'))
    const db = changed(core, { getMany: full, find: () => undefined })
    const options = { idempotencyKey: 'a', timeoutMs: Number.POSITIVE_INFINITY }
    await expect(db.transaction(tx => tx.get('a'), options)).rejects.toMatchObject({
      code: 'QUOTA',
      maybeCommitted: false,
    })
    await expect(db.transaction(() => 'nothing', options)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' })
  })
})

test('ONCE3 the order of the keys in a batch is no part of its target, but the kind of each change is', async () => {
  const { db } = await database()
  const [a, b] = [{ type: 'put', key: 'a', value: 1 } as const, { type: 'delete', key: 'b' } as const]
  const first = await db.batch([a, b], { idempotencyKey: 'k' })
  expect(await db.batch([b, a], { idempotencyKey: 'k' })).toEqual(first)
  for (const ops of [[a], [a, { ...a, key: 'b' }], [a, b, b]])
    await expect(db.batch(ops, { idempotencyKey: 'k' })).rejects.toMatchObject({ code: 'VALIDATION' })
})

test('a backup has the newer format only if it has keys, in any space', async () => {
  const { db } = await database()
  const formatOf = async (file: Promise<Blob>) => (await (await file).bytes())[magic.length]
  await db.put('a', 1)
  await db.timers.pause()
  expect(await formatOf(fileOf(db))).toBe(1)
  await pay(db.space('till'), 'a')
  expect([await formatOf(fileOf(db)), await formatOf(fileOf(db, { idempotencyKeys: false }))]).toEqual([2, 1])
  expect(await (await fileOf(db, { format: 'jsonl', idempotencyKeys: false })).text()).not.toContain('idempotencyKey')
})

test.each([
  '{"idempotencyKey":"a","value":"paid"}',
  '{"idempotencyKey":"a","user":"ada","of":"write","value":{"day":1}}',
  '{"idempotencyKey":7,"value":[1,2,3]}',
])('the line %s is refused by its number', async line => {
  const { db } = await database()
  await expect(db.import(new Blob([`{"key":["a"],"value":1}\n${line}\n`]))).rejects.toThrow('line 2')
  expect(await db.get('a')).toBeUndefined()
})
