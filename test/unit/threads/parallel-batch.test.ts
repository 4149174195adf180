/**
 * Compares batches that several writers apply with a model. The helpers run in this thread;
 * `test/node/threads/pool-writers.test.ts` uses real threads.
 */

import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { TreeVerification } from '../../../src/engine/storage/btree/verify.ts'
import { BTree } from '../../../src/engine/storage/btree.ts'
import { BufferPool } from '../../../src/engine/storage/buffer-pool/buffer-pool.ts'
import type { Change } from '../../../src/engine/storage/engine.ts'
import { helpToWrite, ParallelWriter, type WriteHelpers } from '../../../src/engine/storage/threads/parallel-batch.ts'
import {
  type SharedSection,
  sectionMemory,
  sectionPoisoned,
  sectionStateWord,
} from '../../../src/engine/storage/threads/shared-section.ts'
import { casesOf } from '../../support/seeds.ts'
import { entriesOf, hex } from '../storage/btree-kit.ts'
import { MemorySource } from '../storage/memory-source.ts'

const text = new TextEncoder()

function bed(frames: number) {
  const source = new MemorySource(512)
  const pool = new BufferPool({ source, frames, shared: true })
  const tree = new BTree({ pool, source, root: undefined })
  const { shared } = pool
  if (shared === undefined) throw new Error('there is no shared memory here')
  return { source, pool, tree, shared }
}

/** Keys repeat, and some are long; some batches are sorted. */
function someChanges(random: SeededRandom, count: number, range: number): Change[] {
  const changes = Array.from({ length: count }, (): Change => {
    const i = random.below(range)
    const key = text.encode(i % 13 === 0 ? 'long/'.repeat(60) + i : `${i}`)
    if (random.chance(0.3)) return { key, value: undefined }
    return { key, value: new Uint8Array(random.chance(0.05) ? random.below(3000) : random.below(60)).fill(i) }
  })
  if (random.chance(0.6)) return changes
  const byKey = new Map(changes.map(change => [hex(change.key), change]))
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, change]) => change)
}

describe('a batch that several threads apply', () => {
  it('has the same result as on one thread, however the work is divided', async () => {
    let helped = 0
    const property = fc.property(fc.integer(), fc.constantFrom(60, 300, 2000), (seed, frames) => {
      const random = seededRandom(seed)
      const { source, tree, shared } = bed(frames)
      const model = new Map<string, string>()
      const helpers: WriteHelpers = {
        threads: 1,
        offer: order => (random.chance(0.5) ? helpToWrite(shared, order) : undefined),
        close() {},
      }
      const together = new ParallelWriter(shared, helpers, 20)
      let [keys, bytes] = [0, 0]
      for (let round = 1; round <= 8; round++) {
        const changes = someChanges(random, 1 + random.below(900), 1500)
        const delta = tree.batch(changes, round, together).run()
        keys += delta.keys
        bytes += delta.bytes
        for (const { key, value } of changes) {
          if (value === undefined) model.delete(hex(key))
          else model.set(hex(key), hex(value))
        }
        const report = new TreeVerification(tree.core).run()
        expect(report.problems).toEqual([])
        // As texts, because hundreds of entries take longer to compare than to write.
        expect([...report.pages].sort().join()).toBe([...source.allocated].sort().join())
        const expected = [...model].sort(([a], [b]) => (a < b ? -1 : 1))
        expect(entriesOf(tree).join('\n')).toBe(expected.join('\n'))
        expect(keys).toBe(model.size)
        expect(bytes).toBe([...model].reduce((sum, [key, value]) => sum + (key.length + value.length) / 2, 0))
      }
      helped += together.status.changes
    })
    await fc.assert(property, { numRuns: casesOf(25, 2000) })
    expect(helped).toBeGreaterThan(1000)
  })

  it('fails if a helper fails during a change', () => {
    const { tree, shared } = bed(500)
    const fail = (section: SharedSection): void => {
      Atomics.store(sectionMemory(shared, section).control, sectionStateWord, sectionPoisoned)
    }
    const helpers: WriteHelpers = { threads: 1, offer: order => fail(order.section), close() {} }
    const batch = tree.batch(someChanges(seededRandom(1), 500, 500), 1, new ParallelWriter(shared, helpers, 20))
    let thrown: unknown
    try {
      batch.run()
    } catch (error) {
      thrown = error
    }
    expect(isHarmonyError(thrown, 'STORAGE_LOST')).toBe(true)
    expect(batch.midway).toBe(true)
  })
})
