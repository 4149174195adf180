/**
 * Budgets for what a browser loads, in KiB after gzip. A part above its budget fails, and the
 * message names the modules that have grown since `sizes.json` was written. If the growth is worth
 * it, raise the budget in `size-budgets.ts`, and write that file again:
 *
 *   node test/package/note-sizes.mjs
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { transformSync } from 'esbuild'
import { expect, it } from 'vitest'
import { isOfRooms } from '../tidy/seam.ts'
import { filesOf, grown, type Part, sizeOf, workerPart } from './built-files.ts'
import { root } from './packing.ts'
import { all, localPage, notes, parts } from './size-budgets.ts'

const noted = JSON.parse(readFileSync(notes, 'utf8')) as Record<string, Part['modules']>

for (const [name, { budgetKiB, part }] of Object.entries(parts)) {
  it(`${name}: at most ${budgetKiB} KiB`, () => {
    const { gzipKiB, modules } = part
    const message = `${gzipKiB.toFixed(1)} KiB, and the budget is ${budgetKiB}\n${grown(modules, noted[name])}`
    expect(gzipKiB, message).toBeLessThanOrEqual(budgetKiB)
  })
}

it('a page that uses only keys and values loads nothing of what is above them', () => {
  const { modules } = sizeOf(all)
  const above =
    /^src\/(app\/(collections\/(?!define|migrations\/define|operators|query\/any-of)|live|drafts)|hosting\/sync)/
  expect(Object.keys(modules).filter(module => above.test(module))).toEqual([])
})

it('a page without guest links loads at most 2 kB of their code', () => {
  const modules = Object.keys(sizeOf(all).modules).filter(module =>
    /guest-link|hosting\/|door|rows\/follow/.test(module),
  )
  const expected = ['src/app/assembly/guest-links.ts', 'src/base/guest-link-text.ts', 'src/kv/rows/follow.ts']
  expect(modules.sort()).toEqual(expected)
  const code = modules.map(
    module => transformSync(readFileSync(join(root, module)), { loader: 'ts', minify: true }).code,
  )
  expect(gzipSync(code.join('')).length).toBeLessThanOrEqual(2000)
})

it('an owner of guest links loads neither drafts nor the Unicode tables by itself', () => {
  const modules = Object.keys(sizeOf(filesOf('platform/browser/page/link-owner.ts')).modules)
  expect(modules.filter(module => /drafts\/driver\.ts$|words\/tables\.ts$/.test(module))).toEqual([])
})

it('collections do not load the Unicode tables by themselves', () => {
  const { modules } = sizeOf(filesOf('src/app/collections/make-layer.ts'))
  expect(Object.keys(modules)).not.toContain('src/app/collections/words/tables.ts')
})

it('a page that opens a database loads no code of the store, of Raft or of the mesh', () => {
  const { modules } = sizeOf(all)
  expect(Object.keys(modules).filter(module => /^src\/engine\/(recovery|raft|mesh)\//.test(module))).toEqual([])
})

it('a page lists and deletes databases without the code of their files', () => {
  const { modules } = sizeOf(filesOf('platform/browser/page/stored-databases.ts'))
  expect(Object.keys(modules).filter(module => /\/(log|page)-file\.ts$/.test(module))).toEqual([])
})

it("the drafts of a peer do not load a guest's screen", () => {
  const { modules } = sizeOf(filesOf('platform/browser/page/drafts.ts'))
  expect(Object.keys(modules).filter(module => /\/screen\/(known-|guest-|loader)/.test(module))).toEqual([])
})

it('a local page loads a few files, which have no code of rooms', () => {
  expect(localPage.size).toBeLessThanOrEqual(7)
  expect(Object.keys(sizeOf(localPage).modules).filter(isOfRooms)).toEqual([])
})

it("the store's worker has no code of rooms", () => {
  expect(Object.keys(workerPart('store').modules).filter(isOfRooms)).toEqual([])
})
