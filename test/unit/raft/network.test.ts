import { expect, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { runHandOvers, runNetwork, runPairs } from './network-run.ts'

const seeds = seedsOf(200, 4000)
/**
 * These once failed: 1441 installed a snapshot of a later term and kept its own term, and 7556 sent
 * vote requests that described an outdated log.
 */
const pinned = [1441, 7556]

test(`a hostile network causes no violation, and a healed one makes progress (${seeds.length} seeds)`, {
  timeout: 300_000 + 200 * seeds.length,
}, () => {
  let committed = 0
  let reads = 0
  let installed = 0
  for (const seed of seeds) {
    const model = runNetwork(seed)
    committed += model.committed.length
    reads += model.readsAnswered
    installed += model.installed
  }
  // Checks that the network lets enough through. A single seed may be a quiet one.
  if (seeds.length === 1) return
  expect(committed).toBeGreaterThan(seeds.length * 10)
  expect(reads).toBeGreaterThan(seeds.length * 2)
  expect(installed).toBeGreaterThan(seeds.length / 4)
})

const fewer = seedsOf(60, 2000)

test(`pitfall 1: nor does a leader that takes a promotion back (${fewer.length} seeds)`, {
  timeout: 300_000 + 200 * fewer.length,
}, () => {
  let takenBack = 0
  for (const seed of fewer) takenBack += runHandOvers(seed).takenBack
  if (fewer.length > 1) expect(takenBack).toBeGreaterThan(fewer.length)
})

test(`nor do the reads of a follower that is cut off with its leader (${fewer.length} seeds)`, {
  timeout: 300_000 + 200 * fewer.length,
}, () => {
  let reads = 0
  for (const seed of fewer) reads += runPairs(seed).readsAnswered
  if (fewer.length > 1) expect(reads).toBeGreaterThan(fewer.length * 2)
})

test.each(pinned)('seed %i once failed', seed => {
  runNetwork(seed)
})
