/** A property of fast-check is checked asynchronously, so a test that does not await it passes. */
import { globSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { root } from './tree.ts'

/** A call that begins a statement. The line before an arrow function's body ends in `=>`. */
const floating = /(?<!=>)\n *(void )?fc\.assert\(/

it('each property is awaited, or returned', () => {
  const paths = globSync('test/**/*.ts', { cwd: root, exclude: ['**/node_modules'] })
  const texts = paths.map(path => [path, readFileSync(`${root}${path}`, 'utf8')] as const)
  expect(texts.filter(([, text]) => text.includes('await fc.assert(')).length).toBeGreaterThan(30)
  expect(texts.filter(([, text]) => floating.test(text)).map(([path]) => path)).toEqual([])
})
