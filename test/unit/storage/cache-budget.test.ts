/** Buffer pools that share one budget. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool, framesMin } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import { CacheBudget } from '../../../src/engine/storage/buffer-pool/cache-budget.ts'
import { apply, drive, hex } from './btree-kit.ts'
import { MemorySource } from './memory-source.ts'

const pageBytes = 512

function poolIn(budget: CacheBudget) {
  const source = new MemorySource(pageBytes)
  const pool = new BufferPool({ source, frames: 4096, budget })
  const fill = (pages: number): number[] => Array.from({ length: pages }, () => pool.create(source.allocate()))
  return { source, pool, fill }
}

it('one busy pool gets what the others leave, two get similar shares, and closing frees a share', () => {
  const budget = new CacheBudget(300 * pageBytes)
  const [first, second] = [poolIn(budget), poolIn(budget)]
  const capacities = () => [first.pool.capacity, second.pool.capacity]
  first.fill(1000)
  expect(capacities()).toEqual([256, 8])
  for (let turn = 0; turn < 5; turn++) for (const { fill } of [second, first]) fill(1000)
  expect(capacities()).toEqual([128, 128])
  expect(budget.usedBytes).toBe(256 * pageBytes)
  first.pool.close()
  second.fill(1000)
  expect([second.pool.capacity, budget.usedBytes]).toEqual([256, 256 * pageBytes])
  second.pool.close()
  expect(budget.usedBytes).toBe(0)
})

it('pinned frames are neither taken away nor refused', () => {
  const budget = new CacheBudget(32 * pageBytes)
  const [first, second] = [poolIn(budget), poolIn(budget)]
  const pinned = Array.from({ length: 100 }, () => {
    const [frame] = first.fill(1)
    first.pool.pin(frame!)
    return frame!
  })
  second.fill(100)
  expect([first.pool.capacity, second.pool.capacity]).toEqual([128, framesMin])
  for (const frame of pinned) first.pool.unpin(frame)
  second.fill(100)
  expect(first.pool.capacity).toBeLessThanOrEqual(32)
})

it('trees keep their content while their pools grow and shrink', async () => {
  await fc.assert(
    fc.property(fc.nat(), fc.boolean(), (seed, eager) => {
      const random = seededRandom(seed)
      const budget = new CacheBudget(160 * pageBytes)
      const trees = Array.from({ length: 4 }, () => {
        const { source, pool } = poolIn(budget)
        source.eager = eager
        return { source, pool, tree: new BTree({ pool, source, root: undefined }), model: new Map<number, string>() }
      })
      // Long keys and long values are in chains, whose pages are taken in the middle of a search.
      const keyOf = (n: number): Uint8Array => new TextEncoder().encode(`${n}`.padStart(n % 3 === 0 ? 300 : 5))
      let shrunk = 0
      for (let step = 0; step < 240; step++) {
        const { source, pool, tree, model } = trees[step < 80 ? 0 : random.below(4)]!
        const before = trees[0]!.pool.capacity
        const n = random.below(200)
        const value = new Uint8Array(random.pick([10, 100, 2000])).fill(step)
        apply(tree, pool, source, [{ key: keyOf(n), value }])
        model.set(n, hex(value))
        if (trees[0]!.pool.capacity < before) shrunk++
      }
      expect(shrunk).toBeGreaterThan(0)
      for (const { source, pool, tree, model } of trees)
        for (const [n, value] of model) expect(hex(drive(tree, pool, source, () => tree.get(keyOf(n)))!)).toBe(value)
      expect(budget.usedBytes).toBe(trees.reduce((sum, { pool }) => sum + pool.arena.length, 0))
    }),
    { numRuns: 8 },
  )
})
