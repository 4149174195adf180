/** What the minifier must shorten in the code for browsers, and what it must keep. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { minifySync } from 'rolldown/utils'
import { expect, it } from 'vitest'
import { withNames } from '../../scripts/minified.ts'
import { root } from './packing.ts'

it('shortens parameters, and keeps the names that a stack trace can show', () => {
  const source = `export function outer(longParameter, byDefault = () => {}) {
    function declared() {}
    class Local {}
    const arrow = () => longParameter
    return [outer, byDefault, declared, Local, arrow, arrow]
  }`
  const { code } = minifySync('part.js', source, { ...withNames, module: true })
  expect(code).not.toContain('longParameter')
  const outer = new Function(`${code.replace('export', '')}; return outer`)() as () => { name: string }[]
  expect(outer().map(({ name }) => name)).toEqual(['outer', 'byDefault', 'declared', 'Local', 'arrow', 'arrow'])
})

it('each dynamic import has a path in quotes, or the comments that keep bundlers off it', () => {
  const folder = join(root, 'dist/browser')
  const code = readdirSync(folder)
    .filter(name => name.endsWith('.js'))
    .map(name => readFileSync(join(folder, name), 'utf8'))
    .join('')
  expect(code).toContain('import(/*webpackIgnore:true*//*@vite-ignore*/`${')
  expect(code.match(/\bimport\(`.{20}/g)).toBeNull()
})
