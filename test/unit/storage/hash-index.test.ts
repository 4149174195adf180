/** When the hash index is used, and when lookups skip it. */
import { expect, test } from 'vitest'
import { HashIndex } from '../../../src/engine/storage/btree/hash-index.ts'
import type { PageId } from '../../../src/engine/storage/buffer-pool/page-source.ts'

const leaf = 7 as PageId

/** Looks up these keys in turn, as a reader that finds them all in the tree. Returns the hits. */
function lookUp(index: HashIndex, count: number, keyOf: (i: number) => number): number {
  let hits = 0
  for (let i = 0; i < count; i++) {
    const key = new Uint8Array(Uint32Array.of(keyOf(i)).buffer)
    if (index.find(key, index.shape) === leaf) hits++
    else index.found(leaf, 0, index.shape)
  }
  return hits
}

test('keys that are read again are found, until the tree changes its shape', () => {
  const index = new HashIndex(1024)
  expect(lookUp(index, 1000, i => i % 10)).toBe(990)
  index.reshape()
  expect(lookUp(index, 1000, i => i % 10)).toBe(990)
})

test('while few lookups hit, most skip the index, and it returns when keys repeat', () => {
  const index = new HashIndex(1024)
  lookUp(index, 50_000, i => i)
  expect(lookUp(index, 1000, i => i % 10)).toBeLessThan(500)
  expect(lookUp(index, 10_000, i => i % 10)).toBeGreaterThan(5000)
  expect(lookUp(index, 1000, i => i % 10)).toBe(1000)
})
