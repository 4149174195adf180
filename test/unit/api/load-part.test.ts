/** A browser that remembers a failed module gets the same file under another address. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'

interface Part {
  readonly state: object
}

function failing(): { readonly file: string; readonly load: () => Promise<Part> } {
  const directory = mkdtempSync(join(tmpdir(), 'harmonydb-part-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'part.mjs')
  const message = `Failed to fetch dynamically imported module: ${pathToFileURL(file)}`
  return { file, load: () => Promise.reject(new TypeError(message)) }
}

test('callers share one copy of a module that was loaded again', async () => {
  const { file, load } = failing()
  writeFileSync(file, 'export const state = {}')
  const [first, second] = await Promise.all([loadPart(load, 'state'), loadPart(load, 'state')])
  expect(second.state).toBe(first.state)
  expect((await loadPart(load, 'state')).state).toBe(first.state)
})

test('a module that cannot be loaded now can be loaded later', async () => {
  const { file, load } = failing()
  await expect(loadPart(load, 'state')).rejects.toMatchObject({ code: 'TIMEOUT' })
  writeFileSync(file, 'export const state = {}')
  expect((await loadPart(load, 'state')).state).toEqual({})
})
