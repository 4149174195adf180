/** Files that `harmonydb import` stores as they were meant, although they resemble a mistake. */
import { expect } from 'vitest'
import { bundle, run } from '../cli-kit.ts'
import { test } from '../site-kit.ts'
import { csvOf, importInto, jsonOf, rulesIn } from './import-kit.ts'

interface Import {
  /** Of the field `v`. Without it, the command has `--typed`. */
  readonly schema?: string
  /** The last one has to store the values. */
  readonly files: readonly string[]
  readonly flags?: readonly string[]
  readonly values: readonly unknown[]
}

function testImport(title: string, { schema, files, flags = [], values }: Import): void {
  test(`import ${title}`, async ({ site }) => {
    const { cli } = await bundle()
    const rules = schema
      ? rulesIn(site.folder, `z.object({ id: z.number(), v: ${schema} })`)
      : ['--key', 'id', '--typed']
    let result: unknown
    for (const file of files) result = await importInto(site.folder, file, [...rules, ...flags], args => run(cli, args))
    expect(result).toMatchObject({ status: 0, values })
  })
}

const birthdays = ['1970-02-14', '1955-02-14', '2001-02-14']

testImport('reads milliseconds around 1970', {
  schema: 'z.coerce.date()',
  files: [jsonOf(birthdays.map(Date.parse))],
  values: birthdays,
})

testImport('reads milliseconds with --type', {
  schema: 'z.union([z.number(), z.string()]).pipe(z.coerce.date())',
  files: [jsonOf(birthdays.map(Date.parse))],
  flags: ['--type', 'v=date'],
  values: birthdays,
})

testImport('stores a valid value whose result is the fallback', {
  schema: "z.string().transform(text => text.slice(0, 2)).catch('en').optional()",
  files: [csvOf(['de-DE', 'en-GB'])],
  values: ['de', 'en'],
})

testImport('lets the schema strip and convert nested values', {
  schema: `z.object({ paid: z.preprocess(text => text === 'paid', z.boolean()), on: z.coerce.boolean(),
    mask: z.coerce.number(), month: z.coerce.date() })`,
  files: [jsonOf([{ paid: 'open', on: -1, mask: '0x10', month: '2026-02', extra: 'x' }])],
  values: [{ paid: false, on: true, mask: 16, month: '2026-02-01' }],
})

testImport('reads American days before a transform', {
  schema: 'z.string().transform(text => new Date(text).toISOString().slice(0, 10))',
  files: [csvOf(['01/02/2026 12:00 GMT', '02/13/2026 12:00 GMT'])],
  values: ['2026-01-02', '2026-02-13'],
})

testImport('reads decimal commas, and exponents among stored numbers', {
  files: [csvOf(['70', '82', '65,5']), csvOf(['1e3', '2e5'])],
  values: [1000, 200_000, 65.5],
})

testImport('reads both decimal marks where --type demands numbers', {
  files: [csvOf(['1.5', '2,5'])],
  flags: ['--type', 'v=number'],
  values: [1.5, 2.5],
})
