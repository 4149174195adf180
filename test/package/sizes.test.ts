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
const before = new Set([...imported, ...opened])
/** Loaded right after opening. */
const later = filesOf('platform/browser/page/later-parts.ts')
const all = new Set([...before, ...later])

/** Two scripts that the build puts into modules. */
const firstScript = workerPart('platform/browser/page/inlined-worker.ts', 'first')
const restOfWorker = workerPart('platform/browser/page/rest-of-worker.ts', 'rest')

const parts: Readonly<Record<string, { readonly budgetKiB: number; readonly part: Part }>> = {
  'a page that imports the package': { budgetKiB: 3, part: sizeOf(imported) },
  'a page that opens a database': { budgetKiB: 31, part: sizeOf(opened, imported) },
  'transactions and calls for rooms': {
    budgetKiB: 14,
    part: sizeOf(later, before),
  },
  'the worker that opens it': { budgetKiB: 115, part: firstScript },
  'the rest of the worker': { budgetKiB: 82, part: restOfWorker },
  collections: { budgetKiB: 30, part: sizeOf(filesOf('src/collections/layer.ts'), all) },
  'live queries': { budgetKiB: 6, part: sizeOf(filesOf('src/live/live-page.ts'), all) },
  drafts: { budgetKiB: 14, part: sizeOf(filesOf('platform/browser/page/drafts.ts'), all) },
  'encryption of drafts, or on the page': {
    budgetKiB: 8,
    part: sizeOf(filesOf('platform/browser/page/encryption.ts'), all),
  },
  'encryption in the worker': {
    budgetKiB: 8,
    part: sizeOf(filesOf('platform/browser/page/encryption-of-worker.ts'), all),
  },
  guests: { budgetKiB: 23, part: sizeOf(filesOf('platform/browser/page/guest.ts'), all) },
}

/** What `open` loads before it resolves. */
const together: readonly (readonly [title: string, budgetKiB: number, parts: readonly Part[]])[] = [
  ['a database that is alone', 145, [sizeOf(opened, imported), firstScript]],
  ['a database with `cluster`', 240, [sizeOf(all, imported), firstScript, restOfWorker]],
]

for (const [title, budgetKiB, loaded] of together) {
  it(`${title} opens with at most ${budgetKiB} KiB`, () => {
    expect(loaded.reduce((sum, { gzipKiB }) => sum + gzipKiB, 0)).toBeLessThanOrEqual(budgetKiB)
  })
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
  const above = /^src\/(collections\/(?!define)|live|drafts|guests)/
  expect(Object.keys(modules).filter(module => above.test(module))).toEqual([])
})

it.runIf(process.env.NOTE_SIZES === '1')('notes the sizes', () => {
  const sizes = Object.entries(parts).map(([name, { part }]) => [name, part.modules])
  writeFileSync(notes, `${JSON.stringify(Object.fromEntries(sizes), undefined, 2)}\n`)
})
