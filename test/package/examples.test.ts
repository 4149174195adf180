/**
 * Runs every example in README.md and docs/ for Node or a shell against the build in dist/.
 * test/browser/examples/examples.spec.ts runs those for tabs.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { examplesIn, missing, promised, readExamples, readManual, root } from '../manual/markdown.ts'
import { testManual, usesPackage } from './manual-suite.ts'

testManual(readManual())

/** The missing scripts, binaries and files of this checkout that a shell block names. */
function unknownIn(text: string): string[] {
  const { scripts: known } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly scripts: Readonly<Record<string, string>>
  }
  const all = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map(match => match[1] ?? '')
  return [
    ...all(/\bnpm (?:run )?(?!(?:ci|init|install|pack|pkg|version)\b)([\w-]+)/g).filter(
      name => known[name] === undefined,
    ),
    ...all(/\bnpx ([\w-]+)/g).filter(name => !existsSync(join(root, 'node_modules/.bin', name))),
    ...all(/\s(test\/[\w./-]+)/g).filter(path => !existsSync(join(root, path))),
  ]
}

describe('commands for work on this checkout', () => {
  for (const { place, text } of readExamples('sh', 'sh serves').filter(one => !usesPackage(one)))
    it(`${place} names what exists`, () => expect(unknownIn(text)).toEqual([]))
})

describe('the reading of examples', () => {
  it('refuses a block that nothing would run', () => {
    expect(() => examplesIn('a.md', '```python\nprint(1)\n```')).toThrow('a.md:1')
    expect(() => examplesIn('a.md', 'text\n```ts\n')).toThrow('a.md:2')
  })

  it('joins the blocks of a page, for Node without the components', () => {
    const page = ['ts page\na', 'tsx page\nb', 'ts\nc', 'ts page\nd'].map(block => `\`\`\`${block}\n\`\`\``)
    expect(examplesIn('a.md', page.join('\n'))).toEqual([
      { place: 'a.md:7', kind: 'ts', text: 'c' },
      { place: 'a.md:1', kind: 'ts page', text: 'a\n\nd' },
      { place: 'a.md:1', kind: 'tsx page', text: 'a\n\nb\n\nd' },
    ])
  })

  it('keeps named programs apart', () => {
    const page = ['ts page one\na', 'ts page\nb', 'ts page one\nc'].map(block => `\`\`\`${block}\n\`\`\``)
    expect(examplesIn('a.md', page.join('\n'))).toEqual([
      { place: 'a.md:1', kind: 'ts page', text: 'a\n\nc', name: 'one' },
      { place: 'a.md:4', kind: 'ts page', text: 'b' },
    ])
  })

  it('finds what a shell block names in vain', () => {
    expect(unknownIn('npm test\nnpm run build\nnpx vitest run test/package')).toEqual([])
    expect(unknownIn('npm run gone\nnpx gone-too run test/gone')).toEqual(['gone', 'gone-too', 'test/gone'])
  })

  it('finds what is promised and not printed', () => {
    const text = 'console.log(1) // 1\nconsole.log(f(2)) // two\nconsole.log(3)'
    expect(promised(text)).toEqual(['1', 'two'])
    expect(missing(['1', 'two'], ['0', '1', 'two'])).toEqual([])
    expect(missing(['1', 'two'], ['two', '1'])).toEqual(['two'])
  })
})
