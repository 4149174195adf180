/** Batches with runs of new keys, beside the same changes made one at a time. */

import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { TreeVerification } from '../../../src/engine/storage/btree/verify.ts'
import { BTree, type BTreeSnapshot } from '../../../src/engine/storage/btree.ts'
import type { Change } from '../../../src/engine/storage/engine.ts'
import { Superseded } from '../../../src/engine/storage/mvcc/superseded.ts'
import { apply, drive, hex, poolOf, unhex } from './btree-kit.ts'
import { MemorySource } from './memory-source.ts'

function world(pageBytes: number, frames: number, eager: boolean) {
  const source = Object.assign(new MemorySource(pageBytes), { eager })
  const pool = poolOf(source, frames)
  const superseded = new Superseded()
  const tree = new BTree({ pool, source, root: undefined, superseded })
  const read = <T>(operation: () => T): T => drive(tree, pool, source, operation)
  const write = (changes: readonly Change[]) => apply(tree, pool, source, changes)
  return { tree, pool, superseded, read, write }
}

const keyOf = (n: number, head = ''): Uint8Array => unhex(head + (n & 0xfff).toString(16).padStart(4, '0'))

/** Keys that ascend, descend, repeat or jump, with some removals, long keys and long values. */
function runOf(random: SeededRandom, at: number): Change[] {
  const head = 'ab'.repeat(random.pick([0, 0, 0, 40, 102, 103]))
  const [first, step] = [random.below(300), random.pick([1, 1, 2, 7, -1, -3, 0, 1237])]
  const removals = random.pick([0, 0, 0.05, 0.9])
  return Array.from({ length: random.below(120) }, (_, i) => {
    const value = new Uint8Array(random.below(random.chance(0.03) ? 1500 : 20)).fill(at)
    return { key: keyOf(first + i * step, head), value: random.chance(removals) ? undefined : value, at }
  })
}

function outcomeOf(batches: readonly Change[][], isSingly: boolean, frames: number, eager: boolean) {
  const { tree, superseded, read, write } = world(512, frames, eager)
  const states: (BTree | BTreeSnapshot)[] = [tree]
  const sum = { keys: 0, bytes: 0 }
  for (const [i, changes] of batches.entries()) {
    if (i % 4 === 3) states.push(tree.snapshot())
    for (const { keys, bytes } of isSingly ? changes.map(change => write([change])) : [write(changes)]) {
      sum.keys += keys
      sum.bytes += bytes
    }
  }
  const verification = new TreeVerification(tree.core)
  const report = read(() => verification.run())
  expect(report).toMatchObject({ problems: [], ...sum })
  const values = states.map(state => batches.flat().map(({ key }) => read(() => state.get(key))?.join()))
  const { rows } = superseded
  return { sum, values, pages: report.pages.size, history: hex(rows.buffer.subarray(0, rows.rowBytes)) }
}

it('leaves the same tree, snapshots and history as single changes', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.constantFrom(32, 1024), fc.boolean(), (seed, frames, eager) => {
      const random = seededRandom(seed)
      const batches = Array.from({ length: 10 }, (_, i) => [...runOf(random, i + 1), ...runOf(random, i + 1)])
      expect(outcomeOf(batches, false, frames, eager)).toEqual(outcomeOf(batches, true, frames, eager))
    }),
    { numRuns: 20 },
  )
})

it('a sorted run in the middle of the tree looks up fewer pages than it has keys', () => {
  const { pool, write } = world(4096, 256, true)
  const run = (head: string) => Array.from({ length: 2000 }, (_, i) => ({ key: keyOf(i, head), value: keyOf(i) }))
  write([...run('01'), ...run('03')])
  const before = pool.status().hits
  expect(write(run('02')).keys).toBe(2000)
  expect(pool.status().hits - before).toBeLessThan(200)
})
