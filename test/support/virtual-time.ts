/** Waits in the time of a simulated cluster. */
import type { SimulatedCluster } from '../../platform/simulation/entry.ts'

/** Does not drive the cluster, so it suits code inside `cluster.run`. */
export const sleepIn = ({ world }: SimulatedCluster, ms: number): Promise<void> =>
  new Promise(resolve => void world.after(ms, 'pause', resolve))

export async function advanceUntil(
  cluster: SimulatedCluster,
  holds: () => boolean,
  limitMs = 60_000,
  stepMs = 1,
): Promise<void> {
  for (const endMs = cluster.nowMs + limitMs; !holds(); await cluster.advance(stepMs))
    if (cluster.nowMs > endMs) throw new Error(`${holds} does not come to hold`)
}
