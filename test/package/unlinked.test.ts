/** How the build links the two files of the worker. */
import { expect, it } from 'vitest'
import { unlinked } from '../../scripts/unlinked.ts'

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
