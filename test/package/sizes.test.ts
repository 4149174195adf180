/**
 * Budgets for what a browser loads, in KiB after gzip. A part above its budget fails, and the
 * message names the modules that have grown since `sizes.json` was written. If the growth is worth
 * it, raise the budget and write that file again:
 *
 *   NOTE_SIZES=1 npx vitest run --project package sizes
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { filesOf, grown, type Part, sizeOf, workerPart } from './built-files.ts'

const notes = new URL('sizes.json', import.meta.url)
const noted = JSON.parse(readFileSync(notes, 'utf8')) as Record<string, Part['modules']>

const imported = filesOf('platform/browser/page/entry.ts')
const opened = filesOf('platform/browser/page/open.ts')
const all = new Set([...imported, ...opened])

const parts: Readonly<Record<string, { readonly budgetKiB: number; readonly part: Part }>> = {
  'a page that imports the package': { budgetKiB: 6, part: sizeOf(imported) },
  'a page that opens a database': { budgetKiB: 94, part: sizeOf(opened, imported) },
  'the worker': { budgetKiB: 340, part: workerPart() },
  collections: { budgetKiB: 99, part: sizeOf(filesOf('src/collections/layer.ts'), all) },
  'the Unicode tables': { budgetKiB: 18, part: sizeOf(filesOf('src/collections/words/text-rules.ts'), all) },
  'live queries': { budgetKiB: 10, part: sizeOf(filesOf('src/live/live-page.ts'), all) },
  drafts: { budgetKiB: 60, part: sizeOf(filesOf('platform/browser/page/drafts.ts'), all) },
  'encryption of drafts': {
    budgetKiB: 10,
    part: sizeOf(filesOf('platform/browser/page/encryption.ts'), all),
  },
  guests: { budgetKiB: 57, part: sizeOf(filesOf('platform/browser/page/guest.ts'), all) },
}

for (const [name, { budgetKiB, part }] of Object.entries(parts)) {
  it(`${name}: at most ${budgetKiB} KiB`, () => {
    const { gzipKiB, modules } = part
    const message = `${gzipKiB.toFixed(1)} KiB, and the budget is ${budgetKiB}\n${grown(modules, noted[name])}`
    expect(gzipKiB, message).toBeLessThanOrEqual(budgetKiB)
  })
}

it('a page that uses only keys and values loads nothing of what is above them', () => {
  const { modules } = sizeOf(all)
  const above = /^src\/(collections\/(?!define|operators|query\/any-of)|live|drafts|sync)/
  expect(Object.keys(modules).filter(module => above.test(module))).toEqual([])
})

it('collections do not load the Unicode tables by themselves', () => {
  expect(Object.keys(parts['collections']!.part.modules)).not.toContain('src/collections/words/tables.ts')
})

it('a page that opens a database loads no code of the store, of Raft or of the mesh', () => {
  const { modules } = sizeOf(all)
  expect(Object.keys(modules).filter(module => /^src\/(peer-files|raft|mesh)\//.test(module))).toEqual([])
})

it.runIf(process.env.NOTE_SIZES === '1')('notes the sizes', () => {
  const sizes = Object.entries(parts).map(([name, { part }]) => [name, part.modules])
  writeFileSync(notes, `${JSON.stringify(Object.fromEntries(sizes), undefined, 2)}\n`)
})
