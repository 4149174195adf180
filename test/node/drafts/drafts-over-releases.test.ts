/** Guests and members whose host has another schema (D11, D17, D18, K15). */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type Database, defineRules } from '../../../src/index.ts'
import { declaring, type Old, type Row, type Rows, rowsWith } from '../../unit/drafts/migrations.ts'
import { authenticate, startHosted } from '../hosts/hosted-kit.ts'

describe.each(['member', 'guest'] as const)('a %s', access => {
  const rulesWith = (collections: Rows, version = 1) =>
    defineRules({
      version,
      strict: true,
      collections,
      authenticate,
      guests: { limits: { writesBurst: 100, requestsBurst: 500 } },
      calls: {
        insert: { args: z.any(), run: (tx, row: { id: string }) => tx.collections.rows.insert(row) },
        put: { args: z.any(), run: (tx, row: { id: string }) => tx.collections.rows.put(row) },
        update: { args: z.any(), run: (tx, change: Row) => tx.collections.rows.update('a', change) },
        compute: {
          args: z.any(),
          run: (tx, change: Row) => tx.collections.rows.update('a', row => ({ ...row, ...change })),
        },
        checked: { args: collections.rows.schema, run: (tx, row: { id: string }) => tx.collections.rows.put(row) },
      },
      access: () => access,
      read: () => [{ rows: true }],
      write: { rows: { collection: 'rows', allow: () => true } },
    })

  async function site(onHost: Rows, inPage: Rows) {
    const hosted = await startHosted(rulesWith(onHost))
    await hosted.host.rooms.create('app')
    const db = (await hosted.guest(
      'app',
      { token: 'good:ada' },
      { collections: inPage, offline: true },
    )) as unknown as Database<Rows>
    const use = <T>(work: (rows: typeof db.collections.rows) => Promise<T>) =>
      hosted.host.use('app', room => work((room as unknown as typeof db).collections.rows))
    return { hosted, db, use, [Symbol.asyncDispose]: () => hosted[Symbol.asyncDispose]() }
  }

  test('D11 goes on with an old page, before and after its host has migrated the room', async () => {
    const first = rowsWith(declaring('first', 'last'))
    const migrate = (old: Old) => ({ ...old, name: `${old.first} ${old.last}` })
    await using app = await site(first, first)
    const { hosted, db, use } = app
    await db.collections.rows.put({ id: 'a', first: 'A', last: 'B' })
    await use(rows => rows.put({ id: 'b', first: 'A', last: 'B' }))
    await db.collections.rows.get('b')
    await hosted.restart(
      async () => {
        await db.draft.rows.update('a', { first: 'C' }).kept
        await db.draft.rows.update('a', { last: 'D' }).kept
      },
      rulesWith(rowsWith(declaring('name'), { version: 2, migrate }), 2),
    )
    for (const id of ['a', 'b']) await use(rows => rows.update(id, {}))
    await Promise.all(db.drafts.current!.map(({ committed }) => committed))
    for (const id of ['a', 'b']) await db.draft.rows.update(id, { first: 'E' }).committed
    await use(rows => rows.update('b', { name: 'E F' }))
    await expect(db.draft.rows.update('b', { first: 'G' }).committed).rejects.toMatchObject({
      cause: { code: 'VALIDATION' },
    })
    await expect(db.collections.rows.insert({ id: 'c', first: 'A' })).rejects.toMatchObject({
      code: 'VERSION_MISMATCH',
    })
    expect(await use(rows => rows.find())).toEqual([
      { id: 'a', name: 'E D' },
      { id: 'b', name: 'E F' },
    ])
  })

  const shape = (...names: string[]) => rowsWith(declaring(...names).extend({ list: z.array(declaring(...names)) }))
  const [older, newer] = [shape('text'), shape('text', 'due')]
  const documentWith = (fields: Row) => ({ id: 'a', ...fields, list: [{ id: 'e', ...fields }] })

  test('D17 keeps the fields that only its host knows', async () => {
    await using app = await site(newer, older)
    await app.use(rows => rows.put(documentWith({ text: 'a', due: 1 })))
    await app.db.draft.rows.put(documentWith({})).committed
    expect(await app.use(rows => rows.get('a'))).toEqual(documentWith({ due: 1 }))
    await app.db.draft.rows.update('a', documentWith({ text: 'b' })).committed
    expect(await app.use(rows => rows.get('a'))).toEqual(documentWith({ text: 'b', due: 1 }))
  })

  test('K15 cannot set, change or remove a field that its host does not know', async () => {
    await using app = await site(newer, newer)
    const { db, hosted, use } = app
    await use(rows => rows.put(documentWith({ due: 1 })))
    await hosted.restart(undefined, rulesWith(older, 2))
    type Writer = { insert(row: never): unknown; put(row: never): unknown; update(id: string, change: Row): unknown }
    const writes: ((rows: Writer) => unknown)[] = [
      rows => rows.insert({ id: 'b', list: [], due: 1 } as never),
      rows => rows.put(documentWith({ due: 2 }) as never),
      rows => rows.put(documentWith({}) as never),
      rows => rows.update('a', { due: 2 }),
      rows => rows.update('a', { due: undefined }),
      rows => rows.update('a', { list: [{ id: 'e', due: 2 }] }),
      rows => rows.update('a', { list: [{ id: 'e' }] }),
    ]
    await db.draft.rows.update('a', documentWith({ text: 'a', due: 1 })).committed
    await db.collections.rows.update('a', { text: 'a' })
    const refusal = { code: 'VALIDATION', message: expect.stringContaining('due') }
    for (const write of writes) {
      await expect(write(db.collections.rows)).rejects.toMatchObject(refusal)
      await expect(db.transaction(async tx => write(tx.collections.rows))).rejects.toMatchObject(refusal)
      await expect((write(db.draft.rows) as { committed: unknown }).committed).rejects.toMatchObject({ cause: refusal })
    }
    expect(await use(rows => rows.find())).toEqual([documentWith({ text: 'a', due: 1 })])
  })

  const each = <T>(names: string[], value: T) => Object.fromEntries(names.map(name => [name, value]))
  const schemas: Record<string, (...names: string[]) => object> = {
    zod: (...names) => z.preprocess((row: Row) => ({ ...row }), shape(...names).rows.schema as z.ZodType),
    valibot(...names) {
      const fields = { id: v.string(), ...each(names, v.optional(v.number())) }
      return v.object({ ...fields, list: v.array(v.object(fields)) })
    },
    arktype(...names) {
      const fields = { '+': 'delete', id: 'string', ...each(names, 'number?') }
      return type.raw({ ...fields, list: [fields, '[]'] })
    },
  }
  type Functions<T> = Record<string, (row: Row) => T>

  test.each(Object.entries(schemas))(
    'K15 loses no field of its %s schema in a function of an older host',
    async (_, schema) => {
      const page = rowsWith(schema('due'))
      await using app = await site(page, page)
      const { db, hosted, use } = app
      const { call, mutate } = db as unknown as { call: Functions<unknown>; mutate: Functions<{ committed: unknown }> }
      await call.put!(documentWith({ due: 1 }))
      await hosted.restart(undefined, rulesWith(rowsWith(schema()), 2))
      const refusal = { cause: { code: 'VALIDATION', message: expect.stringContaining('due') } }
      for (const name of ['insert', 'put', 'update', 'compute', 'checked']) {
        const id = name === 'insert' ? 'b' : 'a'
        await expect(mutate[name]!({ id, list: [{ id: 'e', due: 2 }] }).committed, name).rejects.toMatchObject(refusal)
        await expect(call[name]!({ id, list: [], due: 2 }), name).rejects.toThrow('due')
      }
      // A field that stays as it is stored, and one that the page does not declare either.
      await mutate.put!(documentWith({ due: 1, isOpen: true })).committed
      expect(await use(rows => rows.find())).toEqual([documentWith({ due: 1 })])
      await hosted.restart(undefined, rulesWith(rowsWith(schema(), { version: 2 }), 3))
      await mutate.put!(documentWith({ due: 2 })).committed
      expect(await use(rows => rows.find())).toEqual([documentWith({})])
    },
  )

  test.runIf(access === 'member')('is told what the schema of its host has added', async () => {
    await using app = await site(rowsWith(declaring().extend({ due: z.number().default(1) })), rowsWith(declaring()))
    expect((await app.db.collections.rows.put({ id: 'a' })).document).toEqual({ id: 'a', due: 1 })
  })
})
