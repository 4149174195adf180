/** Errors for the values in a query or a total say what is wrong with them. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { anyOf } from '../../../src/app/collections/query/any-of.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const sales = collection({
  schema: z.object({ id: z.number(), at: z.date(), name: z.string() }),
  key: 'id',
  indexes: { byTime: ['at'] },
  totals: { n: { by: ['name', 'at'] }, all: {} },
})

async function opened() {
  const core = await openLoneCore()
  onTestFinished(() => core.close())
  return createDatabase(core, undefined, { collections: collectionLayer({ sales }) }).collections.sales
}

test('a total counts the values that it wants and gets', async () => {
  const list = await opened()
  await expect(list.total('n', ['x'] as never)).rejects.toThrow('name and at: the list must have the length 2, not 1')
  await expect(list.total('all', ['x'] as never)).rejects.toThrow('no values: the list must have the length 0, not 1')
  await expect(list.total('n', 'x' as never)).rejects.toThrow('takes a list with a value for name and at, not "x"')
})

test('an invalid Date is called so', async () => {
  const list = await opened()
  const at = new Date('')
  await expect(list.count({ where: { at: { gte: at } } })).rejects.toThrow('where.at.gte is an invalid Date')
  await expect(list.count({ index: 'byTime', gte: at })).rejects.toThrow('gte is an invalid Date')
  await expect(list.total('n', ['x', at])).rejects.toThrow('at is an invalid Date')
})

test('anyOf takes no text for a list of its letters', () => {
  expect(() => anyOf('todo' as never)).toThrow('anyOf takes one array or set of values')
})

test('after takes no id for a document', async () => {
  const list = await opened()
  await expect(list.find({ after: 7 as never })).rejects.toThrow('after takes the last document that is shown, not 7')
})
