/**
 * Vitest loads this before each test file. Its own comparison visits the bytes of an array as
 * properties, one by one, which takes seconds for a megabyte.
 */
import { expect } from 'vitest'

/** Undefined leaves all else to Vitest, also a Buffer that is compared with a Uint8Array. */
function areSameBytes(a: unknown, b: unknown): boolean | undefined {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.constructor !== b.constructor) return undefined
  return Buffer.compare(a, b) === 0
}

const isAdded = Symbol.for('harmonydb.byteEquality')
const known = globalThis as { [isAdded]?: true }
// Test files share a process.
if (known[isAdded] === undefined) expect.addEqualityTesters([areSameBytes])
known[isAdded] = true
