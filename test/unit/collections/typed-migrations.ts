/** What the compiler accepts and refuses in `migrations`. Nothing here runs. */
import { z } from 'zod'
import type { MigrationStep, Migrations } from '../../../src/api/types.ts'
import {
  collection,
  convertDocument,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from '../../../src/index.ts'

const schema = z.object({ id: z.string(), name: z.string(), price: z.number(), author: z.string() })
const migrations = {
  2: [],
  3: [renameField('title', 'name'), dropField('items.*.seen'), keepMutators('toggle', 'setEuros')],
  4: [
    convertField('price', (euros: number) => euros * 100),
    deriveFields(['first', 'last'], ['author'], ({ first, last }) => ({ author: `${first} ${last}` })),
    keepMutators(),
  ],
}
const declared: Migrations = migrations
collection({ schema, key: 'id', migrations })
collection({ schema, key: 'id', migrations: declared })
// @ts-expect-error: the version follows from `migrations`.
collection({ schema, key: 'id', migrations, version: 4 })
// @ts-expect-error: such a function belongs in `convertDocument`.
collection({ schema, key: 'id', migrate: () => ({ id: 'a', name: '', price: 1, author: '' }) })
collection({ schema, key: 'id', migrations: { 2: [convertField('price', euros => euros * 100)] } as const })
// @ts-expect-error: a function is no step.
collection({ schema, key: 'id', migrations: { 2: [(old: object) => old] } })
// @ts-expect-error: steps come in a list.
collection({ schema, key: 'id', migrations: { 2: dropField('a') } })

interface Names {
  readonly first: string
  readonly last?: string
}
interface Author {
  readonly author?: string
}
const authorOf = ({ first }: Names): Author => ({ author: first })
const inputs = ['first', 'last'] as const

export const accepted: MigrationStep[] = [
  deriveFields(inputs, ['author'], authorOf),
  deriveFields(['a', 'b'], ['x'], ({ a }: { a: string }) => ({ x: a.length })),
  deriveFields(['a'], ['x'], ({ a = 1 }) => ({ x: a })),
  deriveFields(['a'], ['x', 'y'], fields => ({ x: fields.a })),
  deriveFields(['a'], ['x', 'y'], ({ a }) => (a ? { x: a } : { y: 1 })),
  deriveFields(['a'], ['x'], ({ a }) => (a ? { x: a } : {})),
  deriveFields(['a'], ['x'], ({ a }) => ({ ...(a ? { x: 1 } : {}) })),
  deriveFields(['a'], ['x'], ({ a }) => JSON.parse(a)),
  deriveFields(['a'], ['x'], (fields: Record<string, unknown>) => ({ x: fields['a'] })),
  deriveFields(['a'], ['a'], () => ({})),
  deriveFields([], ['x'], () => ({ x: 1 })),
  convertDocument(authorOf),
  convertDocument(({ id, ...answers }) => ({ id, answers })),
  convertDocument(async (old, storedVersion) => (storedVersion < 2 ? { ...old, price: 0 } : old)),
  convertDocument((old: Readonly<Record<string, unknown>>) => old),
  convertDocument((old: Names): Author | Promise<Author> => authorOf(old)),
  convertDocument((old: object) => old),
]

export const refused: MigrationStep[] = [
  // @ts-expect-error: `b` is no input.
  deriveFields(['a'], ['x'], ({ a, b }) => ({ x: a + b })),
  // @ts-expect-error: `b` is no input.
  deriveFields(['a'], ['x'], fields => ({ x: fields.b })),
  // @ts-expect-error: `b` is no input.
  deriveFields(['a'], ['x'], ({ a, b = 1 }) => ({ x: a + b })),
  // @ts-expect-error: `b` is no input.
  deriveFields(['a'], ['x'], ({ a, b }: { a: number; b: number }) => ({ x: a + b })),
  // @ts-expect-error: `last` is no input.
  deriveFields(['first'], ['author'], authorOf),
  // @ts-expect-error: `a` is no input.
  deriveFields([], ['x'], ({ a }) => ({ x: a })),
  // @ts-expect-error: `y` is no output.
  deriveFields(['a'], ['x'], ({ a }) => ({ y: a })),
  // @ts-expect-error: `y` is no output.
  deriveFields(['a'], ['x'], ({ a }) => ({ x: a, y: a })),
  // @ts-expect-error: `y` is no output.
  deriveFields(['a'], ['x'], ({ a }) => (a ? { x: a } : { y: a })),
  // @ts-expect-error: `y` is no output.
  deriveFields(['a'], ['x'], ({ a }) => (a ? { y: a } : {})),
  // @ts-expect-error: the function is asynchronous.
  deriveFields(['a'], ['x'], async ({ a }) => ({ x: a })),
  // @ts-expect-error: the function returns no object.
  deriveFields(['a'], ['x'], () => {}),
  // @ts-expect-error: the function returns no document.
  convertDocument(() => {}),
  // @ts-expect-error: its promise has no document.
  convertDocument(async () => {}),
  // @ts-expect-error: a step cannot delete a document.
  convertDocument(({ id }) => (id ? { id } : null)),
  // @ts-expect-error: a step cannot split a document.
  convertDocument(old => [old, old]),
  // @ts-expect-error: the version is a number.
  convertDocument((old, _: string) => old),
]
