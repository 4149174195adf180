import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Fields } from '../../../src/app/collections/format/layout.ts'
import { Order } from '../../../src/app/collections/query/order.ts'
import type { QueryPlan } from '../../../src/app/collections/query/plan.ts'
import { TopMatches } from '../../../src/app/collections/query/top-k.ts'
import { compareBytes } from '../../../src/base/bytes.ts'

const texts = ['', '1', 'a', 'a\0', 'é', '\uffff', '😀', '\ud83d', '\udc00']
const numbers = [0, -0, -1, 2, 10, Number.NaN, Number.NEGATIVE_INFINITY, new Date(2), 3n]
const value = fc.constantFrom<unknown>(...texts, ...numbers, null, true, {}, [], [2], [10, -1])

test('values that are compared without their encoding have the same order', async () => {
  const rows = fc.array(fc.record({ a: value, b: value }), { maxLength: 40, size: 'max' })
  const columns = fc.tuple(...['a', 'b'].map(field => fc.boolean().map(isDescending => ({ field, isDescending }))))
  await fc.assert(
    fc.property(rows, columns, fc.integer({ min: 1, max: 40 }), (rows, columns, limit) => {
      const documents = rows.map((row, id) => ({ ...row, id }))
      const order = new Order(columns, 'id', false)
      const top = new TopMatches(limit, { order, reverse: order.isDescending } as QueryPlan)
      for (const document of documents) top.take({ document, place: undefined })
      const found: Fields[] = []
      top.passOn(({ document }) => found.push(document) > 0)
      documents.sort((a, b) => compareBytes(order.placeOf(a), order.placeOf(b)))
      expect(found).toEqual((order.isDescending ? documents.reverse() : documents).slice(0, limit))
    }),
  )
})
