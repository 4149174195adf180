/** The note of a document's collection is invisible, also if a bundler lowers private fields. */
import { deepStrictEqual } from 'node:assert'
import { build } from 'esbuild'
import { expect, test } from 'vitest'
import { reactive, toRaw } from 'vue'
import type * as results from '../../../src/kv/database/live/equal-results.ts'

test.each(['es2017', 'es2022'])('any document takes a note, in a build for %s', async target => {
  const { outputFiles } = await build({
    entryPoints: ['src/kv/database/live/equal-results.ts'],
    bundle: true,
    minify: true,
    write: false,
    globalName: 'built',
    logLevel: 'error',
    target,
  })
  const { noteCollection, collectionOf }: typeof results = new Function(`${outputFiles[0]!.text};return built`)()
  const [first, second] = [{ name: 'a' }, { name: 'b' }] as results.EditedCollection[]
  const forms: ((one: object) => object)[] = [one => one, Object.freeze, Object.seal, Object.preventExtensions]
  for (const form of forms) {
    const document = form({ id: 1 })
    expect(collectionOf(document)).toBeUndefined()
    expect(collectionOf(noteCollection(document, first))).toBe(first)
    deepStrictEqual(document, { id: 1 })
    expect(Reflect.ownKeys(document)).toEqual(['id'])
    expect(collectionOf({ ...document })).toBeUndefined()
    expect(collectionOf(structuredClone(document))).toBeUndefined()
    expect(collectionOf(noteCollection(Object.freeze(document), second))).toBe(second)
  }
  const proxy = reactive(noteCollection({ id: 1 }, first))
  proxy.id++
  expect([proxy.id, collectionOf(proxy), collectionOf(toRaw(proxy))]).toEqual([2, undefined, first])
})
