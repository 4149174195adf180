/** D10: what the draft of an update takes from its author's schema. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { outputOf } from '../../../src/app/collections/drafted/output.ts'
import type { Fields } from '../../../src/app/collections/format/layout.ts'
import { definitionsOf } from '../../../src/app/collections/layer.ts'

const output = (schema: StandardSchemaV1, change: Fields, seen?: Fields) =>
  outputOf(definitionsOf({ rows: { schema, key: 'id' } })[0]!, 'a', change, () => seen)
const row = z.object({ id: z.string(), n: z.number(), text: z.string().trim() })

it.each([
  ['zod', row, undefined],
  ['zod with a transform', row.transform(one => one), undefined],
  ['Valibot', v.object({ id: v.string(), n: v.number(), text: v.pipe(v.string(), v.trim()) }), undefined],
  ['zod behind a function', z.preprocess(one => one, row), { n: 1 }],
  ['ArkType', type({ id: 'string', n: 'number', text: 'string.trim' }), { n: 1 }],
])('takes the output of %s', (_, schema, seen) => {
  expect(output(schema, { text: ' tea ' }, seen)).toEqual({ text: 'tea' })
})

it('leaves out what the run would transform again, or has to wait for', () => {
  const schema = row.extend({ n: z.number().transform(n => n * 100), late: z.string().transform(async () => '') })
  expect(output(schema, { n: 1, late: 'x', text: ' tea' })).toEqual({ text: 'tea' })
})

it('keeps the fields of a newer schema beside new defaults', () => {
  const schema = row.extend({ list: z.array(z.object({ done: z.boolean().default(false) })) })
  expect(output(schema, { list: [{ due: 1 }] })).toEqual({ list: [{ due: 1, done: false }] })
})
