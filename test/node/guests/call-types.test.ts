/** The types of `db.call` and `db.mutate` come from the rules. The compiler checks this file. */
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import type * as browser from '../../../platform/browser/page/entry.ts'
import {
  collection,
  type Database,
  type DatabaseOf,
  defineRules,
  openDatabase,
  type Rules,
} from '../../../platform/node/entry.ts'

const collections = { notes: collection({ schema: z.object({ id: z.string(), text: z.string() }), key: 'id' }) }

const rules = defineRules({
  version: 1,
  strict: true,
  access: 'guest',
  collections,
  calls: {
    hold: {
      args: z.object({ seat: z.number(), minutes: z.number().default(10) }),
      run: async (tx, { seat, minutes }) => {
        expectTypeOf(minutes).toEqualTypeOf<number>()
        tx.put(['seat', tx.who.room, seat], tx.who.id)
        return { untilMs: minutes * 60_000 }
      },
    },
    length: {
      args: v.pipe(v.string(), v.transform(Number)),
      run: (_, count) => count.toFixed(),
    },
    note: { args: type({ id: 'string' }), run: async (tx, { id }) => (await tx.collections.notes.get(id))?.text },
    plain: { args: z.string(), run: (tx, text) => void tx.put('text', text) },
    count: { args: null, run: async tx => (await tx.collections.notes.find()).length },
  },
})
/** Rules can be the base of others. */
defineRules({ ...rules, version: 2 })
defineRules({ ...(rules as Rules), version: 2 })

const cluster = { host: 'https://app.example/db', room: 'hall' }

/** Never called. */
async function typed(open: typeof openDatabase & typeof browser.openDatabase): Promise<void> {
  const db = await open<typeof rules>({
    name: 'app',
    cluster,
    collections,
    mutators: { hold: (tx, { seat }) => tx.put(['seat', seat], true) },
  })
  expectTypeOf(await open<typeof rules>({ name: 'app', cluster })).toEqualTypeOf<DatabaseOf<typeof rules>>()
  expectTypeOf(await db.call.hold({ seat: 1 })).toEqualTypeOf<{ untilMs: number }>()
  expectTypeOf(await db.call.length('1', { timeoutMs: 1 })).toEqualTypeOf<string>()
  expectTypeOf(await db.call.note({ id: 'a' })).toEqualTypeOf<string | undefined>()
  expectTypeOf(await db.call.plain('a')).toEqualTypeOf<undefined>()
  expectTypeOf(await db.call.count()).toEqualTypeOf<number>()
  expectTypeOf((await db.mutate.hold({ seat: 1 }).committed).result).toEqualTypeOf<{ untilMs: number }>()
  expectTypeOf((await db.collections.notes.get('a'))?.text).toEqualTypeOf<string | undefined>()
  db satisfies Database
  // @ts-expect-error The seat is a number.
  await db.call.hold({ seat: '1' })
  // @ts-expect-error The caller passes the input of the schema.
  await db.call.length(1)
  // @ts-expect-error The argument is missing.
  db.mutate.plain()
  // @ts-expect-error The rules have no such call.
  await db.call.free()
  // @ts-expect-error Nor is there a preview for it.
  await open<typeof rules>({ name: 'app', cluster, mutators: { free: () => {} } })

  // Programs name the types of `openDatabase` like this.
  const given: Parameters<typeof openDatabase>[0] = { name: 'app', storage: 'memory' }
  const opened: Awaited<ReturnType<typeof openDatabase>> = await openDatabase(given)
  opened satisfies Database

  const untyped = await openDatabase({ name: 'app', cluster })
  const { untilMs } = await untyped.call.hold!({ seat: 1 })
  untilMs satisfies number
}

void typed

it('defineRules refuses calls that lack a schema or `run`', () => {
  const withCall =
    (call: unknown, name = 'a') =>
    () =>
      defineRules({ version: 1, strict: true, access: 'guest', calls: { [name]: call as never } })
  expect(Object.keys(rules.calls!)).toContain('hold')
  expect(withCall(1)).toThrow('calls.a must be { args, run }')
  for (const call of [() => {}, { run() {} }]) expect(withCall(call)).toThrow('calls.a has no args')
  expect(withCall({ args: z.string() })).toThrow('calls.a.run must be a function')
  expect(withCall({ args: {}, run() {} })).toThrow('Standard Schema')
  expect(withCall({ arg: z.string(), run() {} })).toThrow('did you mean "args"')
  expect(withCall({ args: null, run() {} }, 'then')).toThrow('cannot have the name')
})
