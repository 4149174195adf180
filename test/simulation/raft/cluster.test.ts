/**
 * Whole clusters under faults. By default 34 seeds, in two halves that vitest distributes over its
 * processes (the other half is in `cluster-second.test.ts`). `SEEDS=2000 npx vitest run --project
 * simulation` runs more, and `SEED=17` replays one with its trace on standard output.
 */
import { expect, it } from 'vitest'
import { drawPatientShare, drawPlan } from '../../../tools/runs/plan.ts'
import { runCluster, runPlan } from '../../../tools/runs/run.ts'
import { runClusters } from './cluster-seeds.ts'

const hashes = runClusters(0)

it('a write without a time limit waits for a space that starts here without a quorum', () => {
  expect(runPlan({ ...drawPlan(53), patientShare: drawPatientShare(53) }).violations).toEqual([])
})

it('a simulated cluster repeats exactly from its seed', () => {
  // The tests above have run both seeds, unless others were asked for.
  const [one, other] = [7, 13].map(seed => hashes.get(seed) ?? runCluster(seed).hash)
  expect(runCluster(7).hash).toBe(one)
  expect(other).not.toBe(one)
})
