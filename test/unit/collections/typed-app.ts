/**
 * What the compiler knows of collections. `collections.test.ts` also runs `typedCalls`. Each line
 * under @ts-expect-error is a mistake that an editor underlines.
 */
import { z } from 'zod'
import { collection, convertDocument, keepMutators, openDatabase } from '../../../platform/node/entry.ts'
import type { Database, Document } from '../../../src/api/types.ts'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
const same = <A, B>(_: Same<A, B>): void => {}

const people = collection({
  schema: z.object({ id: z.number(), name: z.string() }),
  key: 'id',
  indexes: { name: ['name'] },
})
const todos = collection({
  schema: z.object({
    id: z.string().default(() => crypto.randomUUID()),
    done: z.boolean().default(false),
    at: z.number(),
    due: z.date().nullable().optional(),
    mail: z.string().optional(),
    tags: z.array(z.string()).default([]),
    by: z.number().nullable().default(null),
    meta: z.object({ x: z.number() }).optional(),
  }),
  key: 'id',
  indexes: { byDone: ['done', 'at'], mail: { on: ['mail'], unique: true }, tags: ['tags', 'at'], due: ['due'] },
  references: { by: 'people' },
  migrations: { 2: [convertDocument((old, from) => ({ ...old, at: from < 2 ? Number(old.at) : old.at }))] },
})
const shapes = collection({
  schema: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('circle'), id: z.string(), r: z.number() }),
    z.object({ kind: z.literal('box'), id: z.string(), w: z.number() }),
  ]),
  key: 'id',
  indexes: { r: ['r'], kind: ['kind', 'id'] },
})
type Todo = Document<typeof todos>
/** The function may name the type of the old documents. */
const tasks = collection({
  schema: z.object({ id: z.string(), at: z.number(), what: z.string(), amount: z.number() }),
  key: 'id',
  migrations: {
    2: [
      convertDocument(({ text, ...rest }: { id: string; at: number; text: string }) => ({
        ...rest,
        what: text,
        amount: 1,
      })),
    ],
  },
})
same<Todo['done'], boolean>(true)

const definitions = { todos, people, shapes, tasks }
export const openApp = () => openDatabase({ name: 'app', storage: 'memory', collections: definitions })

/** Collections that are declared in the same call as the mutators have their types everywhere. */
export async function openInline(): Promise<void> {
  const db = await openDatabase({
    name: 'inline',
    mutators: {
      async rename({ collections: { notes } }, { id, text }: { id: string; text: string }) {
        same<Awaited<ReturnType<typeof notes.get>>, Note | undefined>(true)
        await notes.update(id, { text })
        // @ts-expect-error ids are strings
        await notes.delete(1)
      },
      clear: async tx => {
        for (const { id } of await tx.collections.notes.find({ index: 'text', eq: [''] }))
          await tx.collections.notes.delete(id)
      },
    },
    collections: {
      notes: collection({
        schema: z.object({ id: z.string(), text: z.string().transform(text => text.trim()) }),
        key: 'id',
        indexes: { text: ['text'] },
        migrations: { 2: [convertDocument(old => ({ id: String(old.id), text: '' })), keepMutators()] },
      }),
    },
  })
  const shown = db.collections.notes.live({ index: 'text', startsWith: 'a' })
  same<typeof shown.current, readonly Note[] | undefined>(true)
  db.mutate.rename({ id: 'a', text: 'b' })
  db.mutate.clear()
  // @ts-expect-error no such index
  db.collections.notes.live({ index: 'id' })
}
interface Note {
  id: string
  text: string
}

/** Returns what each query has found. */
export async function typedCalls(db: Database<typeof definitions>): Promise<unknown[]> {
  const { todos: list } = db.collections
  await db.collections.people.insert({ id: 7, name: 'Ada' })
  const { document } = await list.insert({ at: 1, tags: ['home'], by: 7 })
  same<typeof document, Todo>(true)
  same<Awaited<ReturnType<typeof list.get>>, Todo | undefined>(true)
  await list.put({ ...document, at: 12, due: new Date(0) })
  await db.collections.shapes.put({ kind: 'circle', id: 'c', r: 3 })
  await list.update(document.id, todo => ({ ...todo, at: todo.at + 1 }))
  const found = [
    await list.find(),
    await list.find({ index: 'byDone' }),
    await list.find({ index: 'byDone', eq: [false], reverse: true, limit: 20 }),
    await list.find({ index: 'byDone', eq: [false], gte: 10, lt: 20 }),
    await list.find({ index: 'byDone', eq: [false, 13] }),
    await list.find({ index: 'tags', eq: ['home'], filter: todo => todo.mail === undefined }),
    await list.find({ index: 'tags', startsWith: 'ho' }),
    await list.find({ index: 'due', lt: new Date() }),
    await list.find({ gte: '' }),
    await db.collections.shapes.find({ index: 'r', gt: 2 }),
    await db.collections.shapes.find({ index: 'kind', eq: ['circle'] }),
    await db.collections.people.find({ index: 'name', startsWith: 'A' }),
    await db.collections.people.getMany([7]),
  ]
  await list.update(document.id, { done: true, due: null })
  found.push(await list.find({ index: 'due', eq: [null] }))
  found.push(await list.find({ index: 'byDone', eq: [true], after: { ...document, done: true } }))
  return found
}

/** Never runs. */
export async function mistakes(db: Database<typeof definitions>): Promise<void> {
  const { todos: list } = db.collections
  // @ts-expect-error no such field
  collection({ schema: z.object({ id: z.string() }), key: 'uid' })
  // @ts-expect-error an id is a string, a number, a bigint or bytes
  collection({ schema: z.object({ id: z.boolean() }), key: 'id' })
  // @ts-expect-error an index on a field that is not there
  collection({ schema: z.object({ id: z.string() }), key: 'id', indexes: { x: ['nothing'] } })
  const withObject = z.object({ id: z.string(), meta: z.object({ x: z.number() }) })
  // @ts-expect-error objects have no order
  collection({ schema: withObject, key: 'id', indexes: { x: ['meta'] } })
  const changing = z.object({ id: z.string(), n: z.string().transform(text => text.length) })
  // @ts-expect-error an update would validate the number that this schema made of a string
  collection({ schema: changing, key: 'id' })
  // @ts-expect-error a field is missing
  await list.insert({ id: 'a' })
  // @ts-expect-error a wrong type
  await list.insert({ at: '1' })
  // @ts-expect-error an unknown collection
  db.collections.todo
  // @ts-expect-error an unknown index
  await list.find({ index: 'byDate' })
  // @ts-expect-error the first column is a boolean
  await list.find({ index: 'byDone', eq: ['no'] })
  // @ts-expect-error the second column is a number
  await list.find({ index: 'byDone', eq: [false], gte: 'x' })
  // @ts-expect-error more values than columns
  await list.find({ index: 'byDone', eq: [false, 1, 2] })
  // @ts-expect-error nothing is left to have a range
  await list.find({ index: 'byDone', eq: [false, 1], gte: 1 })
  // @ts-expect-error numbers have no prefix
  await list.find({ index: 'byDone', eq: [false], startsWith: 'x' })
  // @ts-expect-error ids of people are numbers
  await db.collections.people.get('1')
  // @ts-expect-error an unknown field
  await list.update('a', { dune: true })
  // @ts-expect-error an unknown collection, in a transaction
  await db.transaction(tx => tx.collections.todo.count())
  // @ts-expect-error `people` is not opened with it
  await openDatabase({ name: 'app', collections: { todos } })
  const notes = collection({
    schema: z.object({ id: z.string(), by: z.string() }),
    key: 'id',
    references: { by: 'people' },
  })
  // @ts-expect-error ids of people are numbers, this column has strings
  await openDatabase({ name: 'app', collections: { people, notes } })
  const plain: Database = await openDatabase('kv')
  // @ts-expect-error opened without collections
  plain.collections.todos
}
