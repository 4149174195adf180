/** Guests and members whose host has another schema (D11, D17, D18, K15). */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import {
  convertDocument,
  convertField,
  type Database,
  defineRules,
  dropField,
  keepMutators,
  type MigrationStep,
} from '../../../src/index.ts'
import { declaring, type Row, type Rows, rowsWith } from '../../unit/drafts/migrations.ts'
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

  const nextRules = (schema: object, ...steps: MigrationStep[]) =>
    rulesWith(rowsWith(schema, { migrations: { 2: [...steps, keepMutators()] } }), 2)

  test('D18 goes on with an old page, before and after its host has migrated the room', async () => {
    const first = rowsWith(declaring().extend({ price: z.number().transform(async euros => Math.round(euros)) }))
    await using app = await site(first, first)
    const { hosted, db, use } = app
    await db.collections.rows.put({ id: 'a', price: 1 })
    await use(rows => rows.put({ id: 'b', price: 1 }))
    await db.collections.rows.get('b')
    await hosted.restart(
      async () => {
        for (const price of [2.25, 2.75]) await db.draft.rows.update('a', { price }).kept
      },
      nextRules(
        declaring('price'),
        convertField('price', (euros: number) => euros * 100),
      ),
    )
    for (const id of ['a', 'b']) await use(rows => rows.update(id, {}))
    await Promise.all(db.drafts.current!.map(({ committed }) => committed))
    await db.draft.rows.update('b', { price: 4.25 }).committed
    await expect(db.collections.rows.insert({ id: 'c', price: 1 })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
    expect(await use(rows => rows.find())).toEqual([
      { id: 'a', price: 300 },
      { id: 'b', price: 400 },
    ])
  })

  describe('D11 with a field that convertDocument passes on', () => {
    const first = rowsWith(declaring('first'))
    const named = convertDocument(old => ({ ...old, name: old.first }))
    const document = { id: 'a', first: 'Ada' }

    test('inserts a document if a step drops that field', async () => {
      await using app = await site(first, first)
      await app.hosted.restart(undefined, nextRules(declaring('name'), named, dropField('first')))
      await app.db.draft.rows.insert(document).committed
      expect(await app.use(rows => rows.find())).toEqual([{ id: 'a', name: 'Ada' }])
    })

    test('creates documents without that step, too, if the function has used the field', async () => {
      await using app = await site(first, first)
      await app.hosted.restart(undefined, nextRules(declaring('name'), named))
      const { rows } = app.db.draft
      await rows.insert(document).committed
      await rows.put({ ...document, id: 'b' }).committed
      await rows.upsert('c', { first: 'Ada' }).committed
      expect(await app.use(rows => rows.find())).toEqual(['a', 'b', 'c'].map(id => ({ id, name: 'Ada' })))
    })

    test('is told the field and the missing step if its value would be lost', async () => {
      const wider = rowsWith(declaring('first', 'phone'))
      await using app = await site(wider, wider)
      const stamped = convertDocument(old => ({ ...old, name: old.first, at: Math.random() }))
      await app.hosted.restart(undefined, nextRules(declaring('name', 'at'), stamped))
      const whole = { ...document, phone: '555' }
      const draft = app.db.draft.rows.insert(whole)
      await draft.committed.catch(() => {})
      expect(draft).toMatchObject({
        code: 'VALIDATION',
        reason: expect.stringMatching(/phone.*dropField/),
        args: { document: whole },
      })
    })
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
      await hosted.restart(
        undefined,
        rulesWith(rowsWith(schema(), { migrations: { 2: [dropField('due'), dropField('list.*.due')] } }), 3),
      )
      await mutate.put!(documentWith({ due: 2 })).committed
      expect(await use(rows => rows.find())).toEqual([documentWith({})])
    },
  )

  test.runIf(access === 'member')('is told what the schema of its host has added', async () => {
    await using app = await site(rowsWith(declaring().extend({ due: z.number().default(1) })), rowsWith(declaring()))
    expect((await app.db.collections.rows.put({ id: 'a' })).document).toEqual({ id: 'a', due: 1 })
  })
})
