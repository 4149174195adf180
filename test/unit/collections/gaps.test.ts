/** Which lookups have a condition without a value. */
import { expect, test } from 'vitest'
import { gapIn } from '../../../src/app/collections/query/gaps.ts'

const places: Record<string, (value: unknown) => object> = {
  'where.a': a => ({ where: { b: 1, a } }),
  'where.id': id => ({ where: { id } }),
  'where.a.lt': lt => ({ where: { a: { gt: 1, lt } } }),
  'where.a.not': not => ({ where: { a: { not } } }),
  'where.id.not.eq': eq => ({ where: { id: { not: { eq } } } }),
  'where.a.anyOf': anyOf => ({ where: { a: { anyOf } } }),
  'where.a.not.anyOf[1]': one => ({ where: { a: { not: { anyOf: [1, one] } } } }),
  'where.or': or => ({ where: { or } }),
  'where.or[1]': branch => ({ where: { or: [{ a: 1 }, branch] } }),
  'where.or[0].or[0].a.not.anyOf[0]': one => ({ where: { or: [{ or: [{ a: { not: { anyOf: [one] } } }] }] } }),
  eq: eq => ({ index: 'i', eq }),
  'eq[1]': one => ({ index: 'i', eq: [1, one] }),
  'eq[0].anyOf[0]': one => ({ index: 'i', eq: [{ anyOf: [one] }] }),
  'start[1]': part => ({ start: ['a', part] }),
}
for (const name of ['gt', 'gte', 'lt', 'lte', 'startsWith', 'match', 'filter', 'prefix', 'start', 'end'])
  places[name] = value => ({ [name]: value })

test.each(Object.entries(places))('%s needs a value', (at, queryOf) => {
  expect(gapIn({ query: queryOf(undefined) }, 'id')).toBe(`${at} is undefined`)
  expect(gapIn({ query: queryOf({}) }, 'id')).toBe(`${at} is {}`)
  for (const value of [null, '', 0, false, new Date(0), new Uint8Array()])
    expect(gapIn({ query: queryOf(value) }, 'id')).toBeUndefined()
})

test('where, a hole in a list and the values of a total need a value', () => {
  expect(gapIn({ query: { where: undefined } }, 'id')).toBe('where is undefined')
  expect(gapIn({ query: { eq: new Array(1) } }, 'id')).toBe('eq[0] is undefined')
  expect(gapIn({ total: 't', values: [1, undefined] }, 'id')).toBe('values[1] is undefined')
  expect(gapIn({ total: 't', values: undefined }, 'id')).toBeUndefined()
})

test('an unknown name needs a value, too', () => {
  expect(gapIn({ query: { owner: undefined } }, 'id')).toBe('owner is undefined')
  expect(gapIn({ query: { index: 'i', equals: undefined, where: {} } }, 'id')).toBe('equals is undefined')
  expect(gapIn({ query: { owner: 'ada' } }, 'id')).toBeUndefined()
})

test('whole reads and paging need none', () => {
  const paging = ['index', 'orderBy', 'alphabetical', 'reverse', 'offset', 'limit', 'after', 'include']
  const unset = Object.fromEntries(paging.map(name => [name, undefined]))
  for (const query of [undefined, {}, { where: {} }, { eq: [] }, { where: { or: [] } }, unset, { include: {} }])
    expect(gapIn({ query }, 'id')).toBeUndefined()
})

test('only a read may exclude an undefined id', () => {
  const query = { where: { or: [{ id: { not: undefined } }] } }
  expect(gapIn({ query }, 'id')).toBeUndefined()
  expect(gapIn({ query }, 'slug')).toBe('where.or[0].id.not is undefined')
  expect(gapIn({ query, isWrite: true }, 'id')).toBe('where.or[0].id.not is undefined')
  expect(gapIn({ query: { where: { id: { not: undefined, gt: undefined } } } }, 'id')).toBe('where.id.gt is undefined')
})
