/** Builds consensus with a deliberate bug, and runs seeds until one finds it. */
import type * as Runs from '../../../tools/runs/run.ts'
import { bundle } from '../../support/mutated-bundle.ts'
import type * as Network from '../../unit/raft/network-run.ts'
import { firstBroken } from '../seeds.ts'
import type { NamedMutation } from './mutations.ts'

export const seedsMax = 500

export async function inConsensus(mutation: NamedMutation): ReturnType<typeof firstBroken> {
  const runs = (await import(await bundle('test/unit/raft/network-run.ts', mutation))) as typeof Network
  const run = (seed: number): string[] => {
    runs[mutation.inModel ?? 'runNetwork'](seed)
    return []
  }
  return firstBroken(seedsMax, run, mutation.seed)
}

export async function inClusters(mutation: NamedMutation): ReturnType<typeof firstBroken> {
  const { runCluster } = (await import(await bundle('tools/runs/run.ts', mutation))) as typeof Runs
  return firstBroken(seedsMax, seed => runCluster(seed).violations, mutation.seed)
}
