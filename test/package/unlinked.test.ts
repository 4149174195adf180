/** How the build links the two files of the worker. */
import { expect, it } from 'vitest'
import { partedByUse, unlinked } from '../../scripts/unlinked.ts'

it('finds the local names of imports and exports, and leaves the rest', () => {
  const code = `import { a as first } from './store.js';let own = first;export { own as b };`
  expect(unlinked(code)).toEqual({
    body: 'let own = first;',
    imports: new Map([['a', 'first']]),
    exports: new Map([['b', 'own']]),
  })
})

it.each(['count = 1', 'count ??= 1', 'count++', '[, ...count] = []', '({ a: count = 1 } = {})', 'for (count of []);'])(
  'refuses an export that is assigned later: %s',
  assignment => {
    const code = `let count, other; function later() { ${assignment} };`
    expect(() => unlinked(`${code} export { count }`)).toThrow('count must not be assigned')
    expect(() => unlinked(`${code} export { other, later }`)).not.toThrow()
  },
)

it('sets apart the functions that nothing in the module needs, unless they touch its state', () => {
  const { own, spare } = partedByUse(`
    let count = 0
    const limit = 3, table = build()
    function build() { return helper(limit) }
    const helper = value => ({}).shadowed
    function next() { return ++count }
    function shadowed(count) { return unused(count, table) }
    const unused = () => {}`)
  expect([own, spare].map(part => part.flatMap(({ declares }) => declares))).toEqual([
    ['count', 'limit', 'table', 'build', 'helper', 'next'],
    ['shadowed', 'unused'],
  ])
})
